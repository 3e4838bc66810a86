#pragma once

#include <ATen/core/Tensor.h>

#include <deque>
#include <optional>
#include <vector>

#include "client/trainers/gradients/gradient_flow.h"
#include "gpu/libtorch/download.h"

namespace gossamer {

// Takes one step's gradients from a GPU to a GradientFlow, in buckets that travel while the GPU goes on.
class GradientDownloads {
 public:
  GradientDownloads(GradientFlow& flow, c10::Stream stream) : flow_(flow), stream_(stream) {}

  // Adds a tensor's gradient, which may be undefined, in the flow's order. `tensor` outlives the step.
  void add(const TensorSpec& tensor, const at::Tensor& gradient) { add({&tensor, false}, gradient); }
  // The same in the form of GradientFlow::factors().
  void add_factors(const TensorSpec& weight, const at::Tensor& factors) { add({&weight, true}, factors); }
  // Gives the flow the buckets that have arrived.
  void give_arrived();
  // Gives it all. The flow may wait for other threads.
  void give_all();

 private:
  struct Entry {
    const TensorSpec* tensor;
    bool has_factors;
    std::size_t size = 0;  // 0: there is no gradient
  };
  struct Bucket {
    std::vector<Entry> entries;
    std::optional<Download> download;  // not set if no entry has a gradient
  };
  void add(Entry entry, const at::Tensor& values);
  void start_bucket();

  GradientFlow& flow_;
  c10::Stream stream_;
  std::vector<Entry> entries_;  // the open bucket
  std::vector<at::Tensor> values_;
  std::size_t floats_ = 0;
  std::deque<Bucket> started_;
};

}  // namespace gossamer
