#include "client/trainers/batches/minibatches.h"

#include <torch/torch.h>

#include <algorithm>
#include <chrono>
#include <numeric>
#include <stdexcept>
#include <system_error>
#include <utility>

namespace gossamer {
namespace {

// Gathers, and returns whether that took clearly longer than the start of a thread does.
bool gathers_slowly(BatchRoom& room, const ExampleSet& examples, std::span<const std::int64_t> indices) {
  const auto start = std::chrono::steady_clock::now();
  room.gather(examples, indices);
  return std::chrono::steady_clock::now() - start > std::chrono::microseconds(250);
}

}  // namespace

bool Minibatches::leaves_one(std::int64_t examples, std::int64_t batch_size,
                             std::int64_t micro_batch) noexcept {
  const std::int64_t batch = batch_size == 0 ? examples : std::min(batch_size, examples);
  return batch == 1 || batch % micro_batch == 1 || examples % batch % micro_batch == 1;
}

void Minibatches::start(std::shared_ptr<const ExampleSet> examples, std::int64_t batch_size, Rng rng,
                        std::int64_t smallest_part, std::int64_t micro_batch) {
  if (examples->size() < smallest_part || (batch_size > 0 && batch_size < smallest_part))
    throw std::logic_error("minibatches of a client with too few examples");
  end_prefetch();
  // Back to the identity, so that the order depends on this client's stream alone.
  if (!whole_epoch_ && size_ == examples->size()) {
    for (std::int64_t i = drawn_ - 1; i >= 0; --i) std::swap(order_[i], order_[swaps_[i]]);
  } else {
    order_.resize(examples->size());
    std::iota(order_.begin(), order_.end(), 0);
  }
  examples_ = std::move(examples);
  rng_ = rng;
  size_ = examples_->size();
  batch_size_ = batch_size == 0 ? size_ : std::min(batch_size, size_);
  smallest_part_ = smallest_part;
  micro_batch_ = micro_batch;
  ends_.clear();
  longest_ = std::max(batch_size_, size_of(batches_per_epoch() - 1));
  // The order of the examples of one and the same batch makes no difference.
  shuffled_ = batches_per_epoch() > 1;
  position_ = batch_end_ = drawn_ = 0;
  whole_epoch_ = false;
  swaps_.clear();
}

void Minibatches::end_batches_at(std::vector<std::int64_t> ends, std::int64_t smallest_part) {
  ends_ = std::move(ends);
  smallest_part_ = smallest_part;
  shuffled_ = true;
  longest_ = ends_.front();
  for (std::size_t i = 1; i < ends_.size(); ++i) longest_ = std::max(longest_, ends_[i] - ends_[i - 1]);
}

// The examples of the next part.
std::span<const std::int64_t> Minibatches::upcoming() {
  if (position_ == size_) begin_epoch();
  const std::int64_t rest = (position_ == batch_end_ ? end_after(position_) : batch_end_) - position_;
  std::int64_t count = std::min(rest, micro_batch_);
  if (count < rest && rest - count < smallest_part_) count += count > smallest_part_ ? -1 : 1;
  if (shuffled_) draw(position_ + count);
  return {order_.data() + position_, static_cast<std::size_t>(count)};
}

const Minibatches::Part& Minibatches::next() {
  const std::span<const std::int64_t> indices = upcoming();
  part_.first = position_ == batch_end_;
  if (part_.first) {
    batch_end_ = end_after(position_);
    part_.batch_examples = batch_end_ - position_;
  }
  part_.examples = std::ssize(indices);
  bool is_slow = false;
  if (ahead_.valid()) {
    auto [filled, was_slow] = std::exchange(ahead_, {}).get();
    spare_ = std::exchange(room_, std::move(filled));
    is_slow = was_slow;
  } else {
    room_.allocate(examples_->shape(), part_.examples);
    is_slow = gathers_slowly(room_, *examples_, indices);
  }
  part_.features = room_.features();
  part_.labels = room_.labels();
  part_.counted = static_cast<float>(part_.examples);
  if (const ExampleShape& shape = examples_->shape(); shape.may_ignore_labels()) {
    const std::span labels(part_.labels.data_ptr<std::int64_t>(), static_cast<std::size_t>(part_.labels.numel()));
    const auto counted = std::ssize(labels) - std::ranges::count(labels, kIgnoredLabel);
    part_.counted = static_cast<float>(static_cast<double>(counted) / static_cast<double>(shape.labels));
  }
  position_ += part_.examples;
  part_.last = position_ == batch_end_;
  if (part_.last) --expected_;
  if (expected_ > 0 && is_slow && examples_->is_on_demand()) gather_ahead();
  return part_;
}

void Minibatches::gather_ahead() {
  const std::span<const std::int64_t> next = upcoming();
  spare_.allocate(examples_->shape(), std::ssize(next));
  try {
    // Not the default policy: without a thread, libstdc++ would defer a function that it has moved from.
    ahead_ = std::async(std::launch::async, [room = spare_, examples = examples_,
                                             indices = std::vector(next.begin(), next.end())]() mutable {
      const bool is_slow = gathers_slowly(room, *examples, indices);
      return std::pair(std::move(room), is_slow);
    });
  } catch (const std::system_error&) {
    expected_ = 0;  // next() does the work
  }
}

void Minibatches::begin_epoch() {
  position_ = batch_end_ = drawn_ = 0;
  whole_epoch_ = shuffled_;
}

void Minibatches::draw(std::int64_t end) {
  for (; drawn_ < end; ++drawn_) {
    const auto left = static_cast<std::uint64_t>(size_ - drawn_);
    const std::int64_t partner = drawn_ + static_cast<std::int64_t>(rng_.below(left));
    std::swap(order_[drawn_], order_[partner]);
    if (!whole_epoch_) swaps_.push_back(partner);
  }
}

}  // namespace gossamer
