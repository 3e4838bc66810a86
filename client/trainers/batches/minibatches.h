#pragma once

#include <ATen/core/Tensor.h>

#include <algorithm>
#include <cstdint>
#include <future>
#include <vector>

#include "client/trainers/batches/batch_room.h"
#include "core/rng.h"
#include "datasets/dataset.h"

namespace gossamer {

// The batches of one client's local work: epoch after epoch over its examples, each in an order of its own,
// the last batch of an epoch as small as what is left. A batch of more than a micro-batch comes in
// parts, so that memory is bounded whatever client.batch_size is. For a model that cannot train on one
// example no part has just one: a last batch of one belongs to the batch before it. Memory is kept between
// clients. Not thread-safe.
class Minibatches {
 public:
  static constexpr std::int64_t kMicroBatch = 1000;

  // A part of a batch, views into memory that the next call overwrites: features [examples, shape...],
  // labels [examples * labels].
  struct Part {
    at::Tensor features, labels;
    std::int64_t examples = 0;
    std::int64_t batch_examples = 0;   // of the whole batch
    bool first = false, last = false;  // of the batch
    // The examples, less the share of their labels that is ignored: the part's weight in a mean over labels.
    float counted = 0;
  };

  // `batch_size` 0 takes all examples. `smallest_part`: 1, or 2 for a model that cannot train on one example.
  // Requires at least so many examples, and as large a batch_size.
  void start(std::shared_ptr<const ExampleSet> examples, std::int64_t batch_size, Rng rng,
             std::int64_t smallest_part = 1, std::int64_t micro_batch = kMicroBatch);
  // After start(): the batches of an epoch end at these ascending positions, and none follows the last
  // unless that ends the epoch. batches_per_epoch() and size_of() know nothing of them.
  void end_batches_at(std::vector<std::int64_t> ends, std::int64_t smallest_part);
  // After start(): so many batches will follow. If they are read on demand, and that takes long enough, a
  // thread gathers each part while the one before it is used.
  void prefetch(std::int64_t batches) noexcept { expected_ = batches; }
  // Drops the part that was gathered ahead. Call it before a copy is made.
  void end_prefetch() {
    ahead_ = {};
    expected_ = 0;
  }
  // Whether smallest_part makes a difference for so many examples.
  static bool leaves_one(std::int64_t examples, std::int64_t batch_size,
                         std::int64_t micro_batch = kMicroBatch) noexcept;
  std::int64_t batches_per_epoch() const noexcept {
    const std::int64_t whole = size_ / batch_size_;
    return size_ - whole * batch_size_ < smallest_part_ ? whole : whole + 1;
  }
  // How many examples the i-th batch of an epoch has. Requires i < batches_per_epoch().
  std::int64_t size_of(std::int64_t i) const noexcept { return end_after(i * batch_size_) - i * batch_size_; }
  // Whether next() returns a whole batch.
  bool next_is_whole() const noexcept { return position_ == batch_end_ && longest_ <= micro_batch_; }
  const Part& next();

 private:
  // Where the batch that begins at `begin` ends.
  std::int64_t end_after(std::int64_t begin) const noexcept {
    if (!ends_.empty()) return *std::ranges::upper_bound(ends_, begin);
    const std::int64_t end = begin + batch_size_;
    return size_ - end < smallest_part_ ? size_ : end;
  }
  std::span<const std::int64_t> upcoming();
  void gather_ahead();
  void begin_epoch();
  void draw(std::int64_t end);

  std::shared_ptr<const ExampleSet> examples_;
  Rng rng_{0, Purpose::shuffle};
  std::int64_t size_ = 0;
  std::int64_t batch_size_ = 1;
  std::int64_t smallest_part_ = 1;
  std::int64_t micro_batch_ = kMicroBatch;
  std::int64_t longest_ = 1;    // batch
  std::int64_t position_ = 0;   // in the epoch: examples given out
  std::int64_t batch_end_ = 0;  // of the batch that is being given out
  bool shuffled_ = false;
  std::vector<std::int64_t> ends_;  // empty: by batch_size_

  // A permutation of 0 .. size_ - 1. Positions before drawn_ are shuffled (Fisher and Yates, only as far as
  // is needed); swaps_ holds the partners of those, so that a short piece of work can be undone without
  // touching the rest.
  std::vector<std::int64_t> order_;
  std::vector<std::int64_t> swaps_;
  std::int64_t drawn_ = 0;
  bool whole_epoch_ = false;  // more than swaps_ remembers was shuffled

  BatchRoom room_;  // for the largest part so far
  Part part_;

  std::int64_t expected_ = 0;  // batches that are yet to end
  BatchRoom spare_;
  // spare_ with the next part, and whether that was slow. Waits for its thread when it is dropped.
  std::shared_future<std::pair<BatchRoom, bool>> ahead_;
};

}  // namespace gossamer
