#include "client/models/kernels/attention_kernels.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "core/buffers.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "client/models/kernels/attention_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include <hwy/contrib/math/math-inl.h>

#include "compression/lanes-inl.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {

inline constexpr std::size_t kRowLanes = hn::MaxLanes(Floats());
inline constexpr float kHiddenScore = -std::numeric_limits<float>::infinity();

// Up to `count` floats; the other lanes get `filler`.
HWY_INLINE FloatVector load_some(const float* from, std::size_t count, float filler = 0) {
  if (HWY_LIKELY(count >= kRowLanes)) return hn::LoadU(Floats(), from);
  float lanes[kRowLanes];
  for (std::size_t i = 0; i < kRowLanes; ++i) lanes[i] = i < count ? from[i] : filler;
  return hn::LoadU(Floats(), lanes);
}

HWY_INLINE void store_some(FloatVector values, std::size_t count, float* to) {
  if (HWY_LIKELY(count >= kRowLanes)) return hn::StoreU(values, Floats(), to);
  float lanes[kRowLanes];
  hn::StoreU(values, Floats(), lanes);
  for (std::size_t i = 0; i < count; ++i) to[i] = lanes[i];
}

void drop_chunks(const DropoutMask& mask, const float* x, std::size_t count, float* y) {
  const auto least = hn::Set(Integers(), static_cast<std::int32_t>(std::lround(mask.probability * 65536)));
  const auto scale =
      hn::Set(Floats(), mask.probability < 1 ? static_cast<float>(1 / (1 - mask.probability)) : 0);
  alignas(64) std::uint16_t bits[kRandomChunk + kRowLanes] = {};
  for (std::size_t done = 0; done < count;) {
    const std::size_t index = mask.first + done, skipped = index % kRandomChunk;
    const std::size_t part = std::min(kRandomChunk - skipped, count - done);
    random_chunk(mask.key, index / kRandomChunk, bits);
    for (std::size_t i = 0; i < part; i += kRowLanes) {
      const auto dropped = hn::RebindMask(Floats(), hn::Lt(random_integers(bits + skipped + i), least));
      store_some(hn::Mul(load_some(x + done + i, part - i), hn::IfThenZeroElse(dropped, scale)), part - i,
                 y + done + i);
    }
    done += part;
  }
}

// exp(x) for x <= 0, without subnormal results, which are slow.
HWY_INLINE FloatVector falling_power(FloatVector x) {
  const Floats d;
  const auto least = hn::Set(d, -80.0F);
  const auto power = hn::IfThenZeroElse(hn::Lt(x, least), hn::Exp(d, hn::Max(x, least)));
  return hn::IfThenElse(hn::Eq(x, x), power, x);
}

void softmax_rows(float* scores, std::size_t rows, std::size_t length, MatrixLines<const float> addend) {
  const Floats d;
  for (std::size_t row = 0; row < rows; ++row, scores += length) {
    if (addend.values != nullptr) {
      const float* const from = addend[row];
      for (std::size_t i = 0; i < length; ++i) scores[i] += from[i];
    }
    auto highest = hn::Set(d, kHiddenScore), sums = hn::Zero(d);
    for (std::size_t i = 0; i < length; i += kRowLanes)
      highest = hn::Max(highest, load_some(scores + i, length - i, kHiddenScore));
    highest = hn::MaxOfLanes(d, highest);
    if (hn::GetLane(highest) == kHiddenScore) highest = hn::Zero(d);
    for (std::size_t i = 0; i < length; i += kRowLanes) {
      const auto power = falling_power(hn::Sub(load_some(scores + i, length - i, kHiddenScore), highest));
      sums = hn::Add(sums, power);
      store_some(power, length - i, scores + i);
    }
    const float sum = hn::GetLane(hn::SumOfLanes(d, sums)), factor = sum == 0 ? 0 : 1 / sum;
    for (std::size_t i = 0; i < length; ++i) scores[i] *= factor;
  }
}

// `gradient` is that of the weights behind dropout, `kept`, and becomes that of the scores.
void softmax_rows_back(const float* weights, const float* kept, std::size_t rows, std::size_t length,
                       float* gradient) {
  const Floats d;
  for (std::size_t row = 0; row < rows; ++row, weights += length, kept += length, gradient += length) {
    auto sums = hn::Zero(d);
    for (std::size_t i = 0; i < length; i += kRowLanes)
      sums = hn::MulAdd(load_some(kept + i, length - i), load_some(gradient + i, length - i), sums);
    const float sum = hn::GetLane(hn::SumOfLanes(d, sums));
    for (std::size_t i = 0; i < length; ++i) gradient[i] = kept[i] * gradient[i] - weights[i] * sum;
  }
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(drop_chunks);
HWY_EXPORT(softmax_rows);
HWY_EXPORT(softmax_rows_back);

namespace {

// Returns the weights behind dropout, which may lie in `room`.
const float* kept_weights(const AttentionHead& head, FloatBuffer& room) {
  if (head.dropout.probability == 0) return head.weights;
  room.resize(head.queries * head.keys);
  drop_values(head.dropout, head.weights, room.size(), room.data());
  return room.data();
}

}  // namespace

void drop_values(const DropoutMask& mask, const float* x, std::size_t count, float* y) {
  HWY_DYNAMIC_DISPATCH(drop_chunks)(mask, x, count, y);
}

void attend(const AttentionHead& head, MatrixLines<const float> addend, MatrixLines<float> y) {
  const MatrixLines<float> scores{head.weights, head.keys};
  multiply_matrices(
      {head.queries, head.keys, head.width, {head.query}, {head.key, true}, scores, 0, head.scale});
  HWY_DYNAMIC_DISPATCH(softmax_rows)(head.weights, head.queries, head.keys, addend);
  FloatBuffer room;
  const MatrixLines<const float> kept{kept_weights(head, room), head.keys};
  multiply_matrices({head.queries, head.value_width, head.keys, {kept}, {head.value}, y});
}

void attend_back(const AttentionHead& head, MatrixLines<const float> grad_y,
                 const AttentionGradients& gradients) {
  FloatBuffer room, gradient(head.queries * head.keys);
  const MatrixLines<const float> kept{kept_weights(head, room), head.keys},
      grad_scores{gradient.data(), head.keys};
  multiply_matrices(
      {head.keys, head.value_width, head.queries, {kept, true}, {grad_y}, gradients.grad_value});
  multiply_matrices({head.queries,
                     head.keys,
                     head.value_width,
                     {grad_y},
                     {head.value, true},
                     {gradient.data(), head.keys}});
  HWY_DYNAMIC_DISPATCH(softmax_rows_back)
  (head.weights, kept.values, head.queries, head.keys, gradient.data());
  multiply_matrices(
      {head.queries, head.width, head.keys, {grad_scores}, {head.key}, gradients.grad_query, 0, head.scale});
  multiply_matrices({head.keys,
                     head.width,
                     head.queries,
                     {grad_scores, true},
                     {head.query},
                     gradients.grad_key,
                     0,
                     head.scale});
}

}  // namespace gossamer
#endif
