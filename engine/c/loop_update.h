#pragma once

#include "engine/c/role.h"

// Copies a request's model into the loop's tensors. Throws CallError.
namespace gossamer {

void load_model_of_request(RunTensors run, const LoopRequest& request, LoopTensors loop);

// Makes an update from the loop's tensors. It validates before it writes, so a refused answer can be retried.
class LoopUpdate {
 public:
  // Validates the tensors. The arguments must outlive this. `may_be_narrow`: the run has_narrow_updates().
  LoopUpdate(RunTensors run, LoopRequest& request, LoopTensors loop, bool may_be_narrow);

  // Writes the update, in the memory of the request's model unless that is shared. Returns whether a
  // parameter has changed. Call it once.
  bool write(Update& update);

 private:
  bool write_narrow(Update& update);
  void subtract_in_place();

  RunTensors run_;
  LoopRequest& request_;
  bool may_be_narrow_;
  std::vector<std::span<std::byte>> trained_;
  FloatBuffer difference_;  // trained minus loaded values, if the validation had to compute them
};

}  // namespace gossamer
