#pragma once

#include "engine/c/role.h"

// Validates a gossamer_result and converts it to the engine's types. An invalid result throws CallError.
namespace gossamer {

// Returns a copy of the caller's result, which may be of an earlier minor version, with all current fields.
gossamer_result result_in_current_version(const gossamer_result* given);

// Converts the result of a loaded GOSSAMER_TRAIN or _EVALUATE. An update may take the request's model memory.
LoopAnswer answer_from_result(const LoopRole& role, LoopRequest& request, const gossamer_result& result);

// Warns once if the loop has changed no parameter in a whole round, which nothing else would show.
class ZeroUpdateWarner {
 public:
  void add(const LoopRequest& request, bool has_change);
  // Call this after each round of a simulation, or after each update of a site.
  void end_round();

 private:
  Round round_ = 0;  // the round of the last all-zero update; 0 if there is none
  bool has_change_ = false;
  bool has_warned_ = false;
};

}  // namespace gossamer
