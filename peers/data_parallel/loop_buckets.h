#pragma once

#include <deque>
#include <optional>

#include "peers/data_parallel/loop_replica.h"
#include "peers/elastic/elastic_all_reduce.h"

namespace gossamer {

// A peer's model as a LoopReplica per bucket, and the inputs of its steps. A step has all buckets of
// gradients, or with local steps one fragment of the model. Faults of the caller throw LoopError.
class LoopBuckets {
 public:
  using Data = LoopReplica::Data;
  using Input = ElasticAllReduce::Input;
  using Sums = std::span<const std::span<const float>>;  // one per input of a step

  // Equal for all buckets of a step.
  struct Share {
    float weight = 1;
    float scale = 1;  // the loss, and so each gradient, was multiplied by it
    double loss = 0;
    bool is_overlapped = false;  // local steps go on until the sum is applied
  };
  struct Summary {
    std::vector<std::uint8_t> has_gradient;  // per declared tensor
    std::vector<std::uint8_t> ranks;         // 0: absent, 1: with the weight 0, 2: with more
    std::span<const std::byte> bytes;        // those that the lowest member passed to end()
    bool is_void = false;
  };

  // Without `bucket_bytes` there is one bucket, which may have buffers and refuses values that are not
  // finite. Throws ConfigError if there are more fragments than tensors.
  LoopBuckets(const Options& options, bool is_local, const LoopReplica::Model& model,
              std::optional<std::size_t> bucket_bytes);

  bool is_whole() const noexcept { return is_whole_; }
  // Per declared tensor; -1 for a frozen one.
  const std::vector<std::int32_t>& bucket_of() const noexcept { return bucket_of_; }
  std::vector<const ParameterLayout*> layouts() const;
  std::string terms() const;
  std::uint64_t checksum_of_parameters(Data model) const {
    return replicas_[0].checksum_of_parameters(model);
  }

  // Unless is_whole(), the input reads the gradients later, on any thread.
  Input add(std::size_t bucket, Data model, Data gradients, const Share& share);
  // The last inputs of the step. If it is void at any peer, residuals stay as they were.
  std::vector<Input> end(std::span<const std::byte> bytes, bool is_void);
  Summary summary(Sums sums) const;
  // Ends the step. A void one changes nothing.
  void apply(Sums sums, Data model, Data gradients);

  // As LoopReplica's. adopt() drops the step.
  FloatBuffer pack(Data model, std::span<const std::byte> of_loop) const;
  std::span<const std::byte> loop_bytes_in(std::span<const float> state) const;
  void adopt(std::span<const float> state, Data model);
  FloatBuffer moments() const;
  void restore(std::span<const float> moments);

 private:
  bool is_likely_skipped() const;
  std::vector<std::span<const float>> parts_of(std::span<const float> state) const;

  const bool is_local_, is_whole_;
  const std::size_t self_, population_;
  std::vector<std::int32_t> bucket_of_;
  std::deque<LoopReplica> replicas_;
  std::vector<std::size_t> added_;  // in this step
  Share share_;
  // Within a step only the inputs use these three.
  bool has_finite_ = false;
  // 0 or 1 per declared tensor: here and now; at any peer since the last step without an overflow.
  std::vector<float> overflows_, known_overflows_;
  FloatBuffer bytes_;
  std::size_t byte_count_ = 0;
};

}  // namespace gossamer
