// EDEN (Vargaftik, Ben Basat, Portnoy, Mendelson, Ben-Itzhak, Mitzenmacher: "EDEN: communication-efficient
// and robust distributed mean estimation for federated learning", ICML 2022), in blocks of 256 values and
// with evenly spaced levels. A block is rotated at random, which makes its values nearly normal. Each is
// rounded to the nearest level, and one scale makes the decoded block nearly unbiased, so no residual is
// needed.
//
// If one value dominates a block, all signs give nearly the same rotated magnitudes, and so the same
// rounding errors. Such a block is rotated twice. docs/internals/wire_format.md has the payload.
#include <algorithm>
#include <atomic>
#include <bit>
#include <cmath>
#include <cstring>

#include "compression/methods.h"
#include "core/system/spare_cores.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "compression/eden.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include "compression/rotation-inl.h"

#ifndef GOSSAMER_COMPRESSION_EDEN
#define GOSSAMER_COMPRESSION_EDEN
namespace gossamer::eden {

constexpr std::size_t kBlock = 256;
constexpr std::size_t kRows = kBlock / 16;  // a row has 16 values, and a 16-bit word holds bits of one column
// A block's scale is a bfloat16, whose sign bit tells whether the block was rotated twice.
using Scale = std::uint16_t;
constexpr Scale kTwice = 0x8000;
constexpr std::size_t kGroup = 64;      // blocks whose signs come from one chunk of random bits
constexpr float kMostScale = 0x1p108F;  // so that no decoded value overflows

constexpr std::size_t code_bytes(int bits) { return kBlock * static_cast<std::size_t>(bits) / 8; }
constexpr std::size_t blocks_of(std::size_t floats) { return (floats + kBlock - 1) / kBlock; }

// Some groups of a tensor's blocks. `Byte` is const for a payload that is read.
template <class Byte>
struct Blocks {
  std::uint64_t key;
  std::size_t floats;  // in the whole tensor
  Byte* scales;        // the whole tensor's, and then its codes
  std::size_t first, end;

  Byte* codes(std::size_t block, int bits) const {
    return scales + blocks_of(floats) * sizeof(Scale) + block * code_bytes(bits);
  }
  std::size_t floats_in(std::size_t block) const { return std::min(kBlock, floats - block * kBlock); }
};

inline Scale scale_at(const std::uint8_t* scales, std::size_t block) {
  Scale scale = 0;
  std::memcpy(&scale, scales + block * sizeof scale, sizeof scale);
  return scale;
}
inline float magnitude_of(Scale scale) { return std::bit_cast<float>((scale & (kTwice - 1U)) << 16U); }

}  // namespace gossamer::eden
#endif

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {

using namespace eden;

// The distance between two levels that gives normal values of deviation 1 the least squared error.
template <int bits>
constexpr float kLevelStep = bits == 1   ? 1.596F
                             : bits == 2 ? 0.996F
                                         : 0.335F;
constexpr float kDominantShare = 0.125F;  // a normal block's largest square has about 0.035
// Blocks that go through each stage together, so that the processor overlaps their sums and divisions.
constexpr std::size_t kBatch = 2;

// Returns the 16-bit words for the columns of the vector from value `i` on.
HWY_INLINE WordVector column_words(const void* words, std::size_t i) {
  const hn::Rebind<std::uint16_t, Floats> halves;
  const hn::Repartition<std::uint8_t, decltype(halves)> bytes;
  const auto* const first = static_cast<const std::uint8_t*>(words) + 2 * (i % kSumLanes);
  return hn::PromoteTo(Words(), hn::BitCast(halves, hn::LoadU(bytes, first)));
}

// Random signs, as floats. A block's 256 begin one row after those of the block before, so that few must be
// drawn. The next 256 are for its second rotation.
class BlockSigns {
 public:
  HWY_INLINE BlockSigns(std::uint64_t key, std::size_t end) : key_(key), end_(end) {}

  // Call it for each block in turn, from the beginning of a group.
  HWY_INLINE const float* of(std::size_t block) {
    if (block % kGroup == 0) draw(block);
    return signs_ + block % kGroup * kSumLanes;
  }

 private:
  HWY_INLINE void draw(std::size_t block) {
    HWY_ALIGN std::uint16_t words[kRandomChunk];
    random_chunk(key_, block / kGroup, words);
    for (std::size_t row = 0; row < std::min(kGroup, end_ - block) + 2 * kRows; ++row) {
      for (std::size_t part = 0; part < kVectors; ++part) {
        const auto negative = load_mask(reinterpret_cast<const std::uint8_t*>(words + row), part);
        hn::Store(hn::IfThenElse(negative, hn::Set(Floats(), -1.0F), hn::Set(Floats(), 1.0F)), Floats(),
                  signs_ + row * kSumLanes + part * kFloatLanes);
      }
    }
  }

  HWY_ALIGN float signs_[(kGroup + 2 * kRows) * kSumLanes];
  std::uint64_t key_;
  std::size_t end_;
};

// Like transform() for one block, but unrolled, so that each `i` is a constant.
template <class Load, class Store>
HWY_INLINE void transform_block(const Load& load, const Store& store) {
  constexpr std::size_t kNear = kFloatLanes == 16 ? 16 : 8, kFar = kBlock / kFloatLanes / kNear;
  FloatVector x[kFar][kNear];
#pragma GCC unroll 8
  for (std::size_t far = 0; far < kFar; ++far) {
#pragma GCC unroll 16
    for (std::size_t near = 0; near < kNear; ++near)
      x[far][near] = transform_lanes(load((far * kNear + near) * kFloatLanes));
    transform_vectors<kNear>(x[far]);
  }
#pragma GCC unroll 16
  for (std::size_t near = 0; near < kNear; ++near) {
    FloatVector y[kFar];
    for (std::size_t far = 0; far < kFar; ++far) y[far] = x[far][near];
    transform_vectors<kFar>(y);
#pragma GCC unroll 8
    for (std::size_t far = 0; far < kFar; ++far) store((far * kNear + near) * kFloatLanes, y[far]);
  }
}

// Adds 16 lanes in halves, which is the same order for every length of vectors.
HWY_INLINE float total_of(FloatVector* sums) {
  for (std::size_t half = kVectors / 2; half > 0; half /= 2) {
    for (std::size_t part = 0; part < half; ++part) sums[part] = hn::Add(sums[part], sums[part + half]);
  }
  auto x = sums[0];
  if constexpr (kFloatLanes == 16) x = hn::Add(x, hn::ConcatLowerUpper(Floats(), x, x));
#if HWY_ARCH_X86 && HWY_TARGET <= HWY_AVX2
  x = hn::Add(x, hn::SwapAdjacentBlocks(x));
#endif
  x = hn::Add(x, hn::Shuffle1032(x));
  return hn::GetLane(hn::Add(x, hn::Shuffle2301(x)));
}

// A block on its way through the encoder.
struct Pending {
  HWY_ALIGN float room[kBlock];
  const float* values;
  float unit;  // by which `values` were divided; 0 if all are zero
  float squares;
  bool has_dominant;
};

HWY_INLINE void add_squares(Pending& block) {
  FloatVector sums[kVectors], largest[kVectors];
  for (std::size_t part = 0; part < kVectors; ++part) sums[part] = largest[part] = hn::Zero(Floats());
#pragma GCC unroll 1
  for (std::size_t i = 0; i < kBlock; i += kSumLanes) {
    __builtin_prefetch(block.values + kBatch * kBlock + i);
    for (std::size_t part = 0; part < kVectors; ++part) {
      const auto x = hn::LoadU(Floats(), block.values + i + part * kFloatLanes), square = hn::Mul(x, x);
      sums[part] = hn::Add(sums[part], square);
      largest[part] = hn::Max(largest[part], square);
    }
  }
  for (std::size_t part = 1; part < kVectors; ++part) largest[0] = hn::Max(largest[0], largest[part]);
  block.squares = total_of(sums);
  block.has_dominant =
      !hn::AllFalse(Floats(), hn::Gt(largest[0], hn::Set(Floats(), kDominantShare * block.squares)));
}

// Takes up to kBlock values. Returns false if one is NaN or infinite.
HWY_INLINE bool measure(const float* values, std::size_t count, Pending& block) {
  block.values = values;
  block.unit = 1;
  if (count == kBlock) add_squares(block);
  if (count == kBlock && block.squares > 0x1p-80F && block.squares < 0x1p80F) return true;
  std::fill(std::copy_n(values, count, block.room), std::end(block.room), 0.0F);
  const WordVector largest = largest_magnitude(block.room, nullptr, kBlock, hn::Zero(Words()));
  if (has_non_finite(largest)) return false;
  block.unit = largest_lane(largest);
  if (block.unit == 0) return true;
  for (float& value : block.room) value /= block.unit;  // so that the squares are within range
  block.values = block.room;
  add_squares(block);
  return true;
}

// Rotates a block, without the factor 1 / 16 that would keep its norm. `rotated` may be `values`.
HWY_INLINE void rotate_block(const float* values, const float* signs, float* rotated) {
  transform_block(
      [&](std::size_t i)
          HWY_ATTR { return hn::Mul(hn::LoadU(Floats(), values + i), hn::Load(Floats(), signs + i)); },
      [&](std::size_t i, FloatVector x) HWY_ATTR { hn::Store(x, Floats(), rotated + i); });
}

// Writes the codes of rotated values, which `factor` turns into steps. Returns their product with the levels.
template <int bits>
HWY_INLINE float write_codes(const float* HWY_RESTRICT rotated, float factor,
                             std::uint8_t* HWY_RESTRICT codes) {
  const Floats floats;
  const hn::Rebind<std::uint16_t, Floats> halves;
  const hn::Repartition<std::uint8_t, decltype(halves)> bytes;
  constexpr float kLevels = 1 << bits;
  constexpr std::size_t kRowsPerWord = kRows / bits;
  FloatVector products[kVectors];
  for (FloatVector& product : products) product = hn::Zero(floats);
  for (std::size_t word = 0; word < bits; ++word) {
    for (std::size_t part = 0; part < kVectors; ++part) {
      auto packed = hn::Zero(floats);  // exact, so that fusing changes nothing
      for (std::size_t row = (word + 1) * kRowsPerWord; row-- > word * kRowsPerWord;) {
        const auto y = hn::Mul(hn::Load(floats, rotated + row * kSumLanes + part * kFloatLanes),
                               hn::Set(floats, factor));
        const auto within =
            hn::Min(hn::Max(y, hn::Set(floats, -kLevels / 2)), hn::Set(floats, kLevels / 2 - 1));
        const auto level = hn::Add(hn::Floor(within), hn::Set(floats, 0.5F));
        products[part] = hn::Add(products[part], hn::Mul(y, level));
        packed = hn::MulAdd(packed, hn::Set(floats, kLevels), level);
      }
      const auto whole = hn::ConvertTo(Integers(), hn::Add(packed, hn::Set(floats, 0xFFFF / 2.0F)));
      hn::StoreU(hn::BitCast(bytes, hn::DemoteTo(halves, whole)), bytes,
                 codes + 2 * (word * kSumLanes + part * kFloatLanes));
    }
  }
  return total_of(products);
}

template <int bits>
HWY_INLINE Scale write_block(const Pending& block, std::uint8_t* codes) {
  if (block.unit == 0) {
    std::fill_n(codes, code_bytes(bits), 0);
    return 0;
  }
  const float norm = std::sqrt(block.squares), gain = block.has_dominant ? kRows : 1;
  const float product = write_codes<bits>(block.room, 1 / (gain * kLevelStep<bits> * norm), codes);
  const float scale = std::min(norm / (kLevelStep<bits> * product) * block.unit, kMostScale);
  const auto rounded = (std::bit_cast<std::uint32_t>(scale) + 0x8000U) >> 16U;
  return static_cast<Scale>(rounded | (block.has_dominant ? kTwice : 0U));
}

template <int bits>
HWY_FLATTEN bool write_blocks(const float* values, const Blocks<std::uint8_t> blocks) {
  BlockSigns all_signs(blocks.key, blocks.end);
  Pending batch[kBatch];
  for (std::size_t first = blocks.first; first < blocks.end; first += kBatch) {
    const std::size_t count = std::min(kBatch, blocks.end - first);
    for (std::size_t k = 0; k < count; ++k) {
      if (!measure(values + (first + k) * kBlock, blocks.floats_in(first + k), batch[k])) return false;
    }
    for (std::size_t k = 0; k < count; ++k) {
      const float* const signs = all_signs.of(first + k);
      if (batch[k].unit == 0) continue;
      rotate_block(batch[k].values, signs, batch[k].room);
      if (batch[k].has_dominant) rotate_block(batch[k].room, signs + kBlock, batch[k].room);
    }
    for (std::size_t k = 0; k < count; ++k) {
      const Scale scale = write_block<bits>(batch[k], blocks.codes(first + k, bits));
      std::memcpy(blocks.scales + (first + k) * sizeof scale, &scale, sizeof scale);
    }
  }
  return true;
}

template <int bits>
HWY_FLATTEN void add_blocks(const Blocks<const std::uint8_t> blocks, float weight, float* all) {
  BlockSigns all_signs(blocks.key, blocks.end);
  HWY_ALIGN float room[kBlock];
  HWY_ALIGN float last[kBlock] = {};
  for (std::size_t block = blocks.first; block < blocks.end; ++block) {
    const float* const signs = all_signs.of(block);
    const Scale scale = scale_at(blocks.scales, block);
    if (magnitude_of(scale) == 0) continue;
    const auto level = [codes = blocks.codes(block, bits)](std::size_t i) HWY_ATTR {
      const std::size_t bit = i / kSumLanes * bits;
      const auto words = column_words(codes + bit / 16 * 2 * kSumLanes, i);
      const auto code = hn::And(hn::ShiftRightSame(words, bit % 16), hn::Set(Words(), (1U << bits) - 1));
      return hn::Sub(hn::ConvertTo(Floats(), hn::BitCast(Integers(), code)),
                     hn::Set(Floats(), ((1 << bits) - 1) / 2.0F));
    };
    const bool is_twice = (scale & kTwice) != 0;
    const float factor = weight * magnitude_of(scale) / (is_twice ? kRows : 1);
    float* const sum = blocks.floats_in(block) == kBlock ? all + block * kBlock : last;
    const auto add = [&](std::size_t i, FloatVector x) HWY_ATTR {
      if (i % kSumLanes == 0) __builtin_prefetch(sum + kBatch * kBlock + i, 1);
      const auto value = hn::Mul(hn::Mul(x, hn::Load(Floats(), signs + i)), hn::Set(Floats(), factor));
      hn::StoreU(hn::Add(hn::LoadU(Floats(), sum + i), value), Floats(), sum + i);
    };
    if (is_twice) {
      transform_block(level, [&](std::size_t i, FloatVector x) HWY_ATTR {
        hn::Store(hn::Mul(x, hn::Load(Floats(), signs + kBlock + i)), Floats(), room + i);
      });
      transform_block([&](std::size_t i) HWY_ATTR { return hn::Load(Floats(), room + i); }, add);
    } else {
      transform_block(level, add);
    }
    for (std::size_t i = 0; i < blocks.floats_in(block) % kBlock; ++i) all[block * kBlock + i] += last[i];
  }
}

}  // namespace

bool write_eden(int bits, const float* values, const Blocks<std::uint8_t>& blocks) {
  return (bits == 1 ? write_blocks<1> : bits == 2 ? write_blocks<2> : write_blocks<4>)(values, blocks);
}

void add_eden(int bits, const Blocks<const std::uint8_t>& blocks, float weight, float* sum) {
  (bits == 1 ? add_blocks<1> : bits == 2 ? add_blocks<2> : add_blocks<4>)(blocks, weight, sum);
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {
namespace {

HWY_EXPORT(write_eden);
HWY_EXPORT(add_eden);

class Eden final : public Method {
 public:
  explicit Eden(int bits) : bits_(bits), dense_(make_dense()) {}

  // Hadamard's rotation is not uniformly random, so a block's largest values keep a bias of up to 2%.
  CompressorTraits traits() const noexcept override { return {}; }
  // A block of two tensors would give the smaller gradients the noise of the larger ones.
  bool by_tensor() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t floats) const noexcept override {
    const std::size_t block_bytes = sizeof(eden::Scale) + eden::code_bytes(bits_);
    return std::min(kKeyBytes + eden::blocks_of(floats) * block_bytes, floats * sizeof(float));
  }

  std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                    EncodeContext context, std::span<std::byte> payload) const override {
    if (is_dense(values.size())) return dense_->encode(values, state, context, payload);
    std::memcpy(payload.data(), &context.key, kKeyBytes);
    std::atomic<bool> is_finite = true;
    for_blocks(reinterpret_cast<std::uint8_t*>(payload.data()), values.size(), [&](const auto& blocks) {
      if (!HWY_DYNAMIC_DISPATCH(write_eden)(bits_, values.data(), blocks)) is_finite = false;
    });
    return is_finite ? std::optional(most_bytes(values.size())) : std::nullopt;
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    if (is_dense(floats)) return dense_->is_valid(payload, floats);
    if (payload.size() != most_bytes(floats)) return false;
    const auto* const scales = reinterpret_cast<const std::uint8_t*>(payload.data()) + kKeyBytes;
    bool is_in_range = true;
    for (std::size_t block = 0; block < eden::blocks_of(floats); ++block)
      is_in_range &= eden::magnitude_of(eden::scale_at(scales, block)) <= eden::kMostScale;
    return is_in_range;
  }

  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    if (is_dense(sum.size())) return dense_->add(payload, weight, sum);
    for_blocks(reinterpret_cast<const std::uint8_t*>(payload.data()), sum.size(), [&](const auto& blocks) {
      HWY_DYNAMIC_DISPATCH(add_eden)(bits_, blocks, weight, sum.data());
    });
  }

 private:
  static constexpr std::size_t kKeyBytes = sizeof(EncodeContext::key);

  template <class Byte, class Work>
  static void for_blocks(Byte* payload, std::size_t floats, const Work& work) {
    constexpr std::size_t kPerTask = 8 * eden::kGroup;  // takes longer than waking a thread
    std::uint64_t key = 0;
    std::memcpy(&key, payload, kKeyBytes);
    const std::size_t blocks = eden::blocks_of(floats);
    SpareCores::for_each((blocks + kPerTask - 1) / kPerTask, [&](std::size_t task) {
      work(eden::Blocks<Byte>{key, floats, payload + kKeyBytes, task * kPerTask,
                              std::min(blocks, (task + 1) * kPerTask)});
    });
  }
  // Returns whether so few floats take no more bytes than one block.
  bool is_dense(std::size_t floats) const noexcept { return most_bytes(floats) == floats * sizeof(float); }

  const int bits_;
  const std::unique_ptr<Method> dense_;
};

}  // namespace

std::unique_ptr<Method> make_eden(const Options& options) {
  return std::make_unique<Eden>(std::stoi(options.text("compression.eden.bits")));
}

}  // namespace gossamer
#endif
