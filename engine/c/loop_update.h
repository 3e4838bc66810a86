#pragma once

#include "engine/c/role.h"

// A request's model goes into the loop's tensors, and these into an update. Throws CallError.
namespace gossamer {

void load_request(RunTensors run, const LoopRequest& request, LoopTensors loop);

// Takes two steps, so that the request stays as it is after any fault, and the loop can answer again.
class LoopUpdate {
 public:
  // Checks the tensors. All arguments outlive it. `may_be_narrow`: the run has_narrow_updates().
  LoopUpdate(RunTensors run, LoopRequest& request, LoopTensors loop, bool may_be_narrow);

  // Once. Takes the memory of the request's model, unless others hold it too. Returns whether a parameter has
  // changed.
  bool write(Update& update);

 private:
  bool write_narrow(Update& update);
  void subtract_in_place();

  RunTensors run_;
  LoopRequest& request_;
  bool may_be_narrow_;
  std::vector<std::span<std::byte>> trained_;
  FloatBuffer difference_;  // if the check had to compute it
};

}  // namespace gossamer
