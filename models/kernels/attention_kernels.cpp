#include "models/kernels/attention_kernels.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <vector>

#include "core/buffers.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/attention_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include <hwy/contrib/math/math-inl.h>

#include "compression/lanes-inl.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {

inline constexpr std::size_t kRowLanes = hn::MaxLanes(Floats());
inline constexpr float kHiddenScore = -std::numeric_limits<float>::infinity();

// Loads up to `count` floats; the other lanes get `filler`.
HWY_INLINE FloatVector load_partial(const float* from, std::size_t count, float filler = 0) {
  if (HWY_LIKELY(count >= kRowLanes)) return hn::LoadU(Floats(), from);
  float lanes[kRowLanes];
  for (std::size_t i = 0; i < kRowLanes; ++i) lanes[i] = i < count ? from[i] : filler;
  return hn::LoadU(Floats(), lanes);
}

HWY_INLINE void store_partial(FloatVector values, std::size_t count, float* to) {
  if (HWY_LIKELY(count >= kRowLanes)) return hn::StoreU(values, Floats(), to);
  float lanes[kRowLanes];
  hn::StoreU(values, Floats(), lanes);
  for (std::size_t i = 0; i < count; ++i) to[i] = lanes[i];
}

void apply_dropout_in_chunks(const DropoutMask& mask, const float* x, std::size_t count, float* y) {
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
      store_partial(hn::Mul(load_partial(x + done + i, part - i), hn::IfThenZeroElse(dropped, scale)),
                    part - i, y + done + i);
    }
    done += part;
  }
}

// exp(x) for x <= 0, without subnormal results, which are slow.
HWY_INLINE FloatVector exp_of_nonpositive(FloatVector x) {
  const Floats d;
  const auto least = hn::Set(d, -80.0F);
  const auto power = hn::IfThenZeroElse(hn::Lt(x, least), hn::Exp(d, hn::Max(x, least)));
  return hn::IfThenElse(hn::Eq(x, x), power, x);
}

// Replaces a row of scores by the softmax of scores + addend. `addend` may be null.
void softmax_row(float* scores, std::size_t length, const float* addend) {
  const Floats d;
  if (addend != nullptr) {
    for (std::size_t i = 0; i < length; ++i) scores[i] += addend[i];
  }
  auto highest = hn::Set(d, kHiddenScore), sums = hn::Zero(d);
  for (std::size_t i = 0; i < length; i += kRowLanes)
    highest = hn::Max(highest, load_partial(scores + i, length - i, kHiddenScore));
  highest = hn::MaxOfLanes(d, highest);
  if (hn::GetLane(highest) == kHiddenScore) highest = hn::Zero(d);
  for (std::size_t i = 0; i < length; i += kRowLanes) {
    const auto power =
        exp_of_nonpositive(hn::Sub(load_partial(scores + i, length - i, kHiddenScore), highest));
    sums = hn::Add(sums, power);
    store_partial(power, length - i, scores + i);
  }
  const float sum = hn::GetLane(hn::SumOfLanes(d, sums)), factor = sum == 0 ? 0 : 1 / sum;
  for (std::size_t i = 0; i < length; ++i) scores[i] *= factor;
}

// Turns `gradient`, that of the weights after dropout (`kept`), into the gradient of the scores.
void softmax_row_back(const float* weights, const float* kept, std::size_t length, float* gradient) {
  const Floats d;
  auto sums = hn::Zero(d);
  for (std::size_t i = 0; i < length; i += kRowLanes)
    sums = hn::MulAdd(load_partial(kept + i, length - i), load_partial(gradient + i, length - i), sums);
  const float sum = hn::GetLane(hn::SumOfLanes(d, sums));
  for (std::size_t i = 0; i < length; ++i) gradient[i] = kept[i] * gradient[i] - weights[i] * sum;
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(apply_dropout_in_chunks);
HWY_EXPORT(softmax_row);
HWY_EXPORT(softmax_row_back);

namespace {

// Keys per band. Causal attention takes the keys in bands, and skips the queries before a band's first key:
// their attention weights for that band stay unwritten.
constexpr std::size_t kBandKeys = 64;

struct KeyBand {
  std::size_t first;  // the band's first key, and its first query
  std::size_t keys, queries;

  template <class Float>
  MatrixLines<Float> rows(MatrixLines<Float> all) const {
    return {all[first], all.step};
  }
  template <class Float>
  MatrixLines<Float> score_block(Float* scores, std::size_t step) const {
    return {scores + first * step + first, step};
  }
  float keep() const { return first == 0 ? 0 : 1; }
};

std::vector<KeyBand> key_bands(const AttentionHead& head) {
  const std::size_t width = head.is_causal ? kBandKeys : head.keys;
  std::vector<KeyBand> bands;
  for (std::size_t first = 0; first < head.keys; first += width)
    bands.push_back({first, std::min(width, head.keys - first), head.queries - first});
  return bands;
}

std::size_t banded_key_count(const AttentionHead& head, std::size_t query) {
  return head.is_causal ? std::min(head.keys, (query / kBandKeys + 1) * kBandKeys) : head.keys;
}

// Returns the attention weights after dropout, which may be stored in `room`.
const float* weights_after_dropout(const AttentionHead& head, FloatBuffer& room) {
  if (head.dropout.probability == 0) return head.weights;
  room.resize(head.queries * head.keys);
  apply_dropout_mask(head.dropout, head.weights, room.size(), room.data());
  return room.data();
}

}  // namespace

void apply_dropout_mask(const DropoutMask& mask, const float* x, std::size_t count, float* y) {
  HWY_DYNAMIC_DISPATCH(apply_dropout_in_chunks)(mask, x, count, y);
}

void attend(const AttentionHead& head, MatrixLines<const float> addend, MatrixLines<float> y) {
  const std::vector<KeyBand> bands = key_bands(head);
  for (const KeyBand& band : bands) {
    const ProductFactor queries{band.rows(head.query)}, keys{band.rows(head.key), true};
    const auto scores = band.score_block(head.weights, head.keys);
    multiply_matrices({band.queries, band.keys, head.width, queries, keys, scores, 0, head.scale});
  }
  for (std::size_t query = 0; query < head.queries; ++query) {
    float* const row = head.weights + query * head.keys;
    const std::size_t length = banded_key_count(head, query);
    if (head.is_causal) std::fill(row + query + 1, row + length, -std::numeric_limits<float>::infinity());
    // Zeroes the row's unwritten end, since dropout reads the whole row.
    if (head.dropout.probability > 0) std::fill(row + length, row + head.keys, 0.0F);
    HWY_DYNAMIC_DISPATCH(softmax_row)(row, length, addend.values == nullptr ? nullptr : addend[query]);
  }
  FloatBuffer room;
  const float* const kept = weights_after_dropout(head, room);
  for (const KeyBand& band : bands) {
    const ProductFactor weights{band.score_block(kept, head.keys)}, values{band.rows(head.value)};
    multiply_matrices(
        {band.queries, head.value_width, band.keys, weights, values, band.rows(y), band.keep()});
  }
}

void attend_back(const AttentionHead& head, MatrixLines<const float> grad_y,
                 const AttentionGradients& gradients) {
  const std::vector<KeyBand> bands = key_bands(head);
  FloatBuffer room, gradient(head.queries * head.keys);
  const float* const kept = weights_after_dropout(head, room);
  for (const KeyBand& band : bands) {
    const ProductFactor weights{band.score_block(kept, head.keys), true}, of_y{band.rows(grad_y)},
        values{band.rows(head.value), true};
    const auto of_values = band.rows(gradients.grad_value),
               of_weights = band.score_block(gradient.data(), head.keys);
    multiply_matrices({band.keys, head.value_width, band.queries, weights, of_y, of_values});
    multiply_matrices({band.queries, band.keys, head.value_width, of_y, values, of_weights});
  }
  const auto softmax_back = HWY_DYNAMIC_DISPATCH(softmax_row_back);
  for (std::size_t query = 0, at = 0; query < head.queries; ++query, at += head.keys)
    softmax_back(head.weights + at, kept + at, banded_key_count(head, query), gradient.data() + at);
  for (const KeyBand& band : bands) {
    const ProductFactor of_scores{band.score_block<const float>(gradient.data(), head.keys)},
        turned{of_scores.lines, true};
    const ProductFactor queries{band.rows(head.query)}, keys{band.rows(head.key)};
    const auto of_queries = band.rows(gradients.grad_query), of_keys = band.rows(gradients.grad_key);
    multiply_matrices(
        {band.queries, head.width, band.keys, of_scores, keys, of_queries, band.keep(), head.scale});
    multiply_matrices({band.keys, head.width, band.queries, turned, queries, of_keys, 0, head.scale});
  }
}

}  // namespace gossamer
#endif
