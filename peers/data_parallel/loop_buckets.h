#pragma once

#include <deque>
#include <optional>

#include "peers/data_parallel/loop_replica.h"
#include "peers/elastic/elastic_all_reduce.h"

namespace gossamer {

// A peer's model, split into one LoopReplica per bucket, which builds each step's all-reduce inputs. A step
// has all gradient buckets, or with local steps one model fragment. Invalid calls throw LoopError.
class LoopBuckets {
 public:
  using Data = LoopReplica::Data;
  using Input = ElasticAllReduce::Input;
  using Sums = std::span<const std::span<const float>>;  // one sum per input of a step

  // This peer's contribution to a step: values that are equal for all its buckets.
  struct Share {
    float weight = 1;
    float scale = 1;  // the loss scale, by which each gradient was multiplied
    double loss = 0;
    bool is_overlapped = false;  // local steps go on until the sum is applied
  };
  struct Summary {
    std::vector<std::uint8_t> has_gradient;  // per declared tensor
    std::vector<std::uint8_t> ranks;         // per rank: 0 if absent, 1 if its weight is 0, otherwise 2
    std::span<const std::byte> bytes;        // the bytes that the lowest member passed to end()
    bool is_void = false;
  };

  // Splits the model. Without `bucket_bytes` there is one bucket, which may have buffers and refuses
  // non-finite values. Throws ConfigError if there are more fragments than tensors.
  LoopBuckets(const Options& options, bool is_local, const LoopReplica::Model& model,
              std::optional<std::size_t> bucket_bytes);

  bool is_whole() const noexcept { return is_whole_; }
  // Returns the bucket of each declared tensor; -1 for a frozen tensor.
  const std::vector<std::int32_t>& bucket_of() const noexcept { return bucket_of_; }
  std::vector<const ParameterLayout*> layouts() const;
  std::string terms() const;
  std::uint64_t checksum_of_parameters(Data model) const {
    return replicas_[0].checksum_of_parameters(model);
  }

  // Returns a bucket's all-reduce input. Unless is_whole(), it reads the gradients later, on any thread.
  Input add(std::size_t bucket, Data model, Data gradients, const Share& share);
  // Returns the step's last inputs. Any peer's `is_void` discards the step, and leaves all residuals
  // unchanged.
  std::vector<Input> end(std::span<const std::byte> bytes, bool is_void);
  Summary summary(Sums sums) const;
  // Applies the sums to the model or the gradients, and ends the step. A void step changes nothing.
  void apply(Sums sums, Data model, Data gradients);

  // Save and load the state like LoopReplica's functions of the same names. adopt() drops the current step.
  FloatBuffer pack(Data model, std::span<const std::byte> of_loop) const;
  std::span<const std::byte> loop_bytes_in_state(std::span<const float> state) const;
  void adopt(std::span<const float> state, Data model);
  FloatBuffer moments() const;
  void restore(std::span<const float> moments);

 private:
  bool is_step_likely_skipped() const;
  std::vector<std::span<const float>> split_state(std::span<const float> state) const;

  const bool is_local_, is_whole_;
  const std::size_t self_, population_;
  std::vector<std::int32_t> bucket_of_;
  std::deque<LoopReplica> replicas_;
  std::vector<std::size_t> added_;  // the buckets added in this step
  Share share_;
  // Whether this step has a finite gradient. During a step, only the inputs' read() callbacks, maybe on
  // another thread, access this flag and the overflow flags.
  bool has_finite_ = false;
  // Overflow flags per declared tensor: at this peer in this step; at any peer since the last clean step.
  std::vector<float> overflows_, known_overflows_;
  FloatBuffer bytes_;
  std::size_t byte_count_ = 0;
};

}  // namespace gossamer
