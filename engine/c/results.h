#pragma once

#include "engine/c/role.h"

// A gossamer_result, checked and turned into the engine's types. Its faults throw CallError.
namespace gossamer {

// The caller's result, which may be of an earlier minor version, with all fields of this one.
gossamer_result complete_result(const gossamer_result* given);

// To GOSSAMER_TRAIN or GOSSAMER_EVALUATE, whose model the loop has loaded. An update may take its memory.
LoopAnswer answer_of(const LoopRole& role, LoopRequest& request, const gossamer_result& result);

// Warns once if the loop has changed no parameter in a whole round, which nothing else would show.
class ZeroUpdates {
 public:
  void add(const LoopRequest& request, bool has_change);
  // After a round of a simulation, or each update of a site.
  void end_round();

 private:
  Round round_ = 0;  // of the last update of zeros; 0: there is none
  bool has_change_ = false;
  bool has_warned_ = false;
};

}  // namespace gossamer
