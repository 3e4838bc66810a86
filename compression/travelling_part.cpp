#include "compression/travelling_part.h"

#include <algorithm>
#include <vector>

#include "core/settings/strategy_rules.h"

namespace gossamer {
namespace {

// A range of floats that is not sent, and the values that a receiver writes there.
struct UnsentRange {
  std::size_t begin;
  FloatBuffer values;
};

// Returns whether a tensor is sent. A strategy's extras are left out of models, in which they are zero.
bool is_sent(const TensorSpec& tensor, FrozenAs received) {
  return tensor.travels() && !(received == FrozenAs::values && is_extra(tensor));
}

std::vector<UnsentRange> unsent_ranges(const ParameterLayout& layout, FrozenAs received) {
  std::vector<UnsentRange> gaps;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (is_sent(tensor, received)) continue;
    if (gaps.empty() || gaps.back().begin + gaps.back().values.size() != tensor.offset)
      gaps.push_back({tensor.offset, {}});
    FloatBuffer& values = gaps.back().values;
    values.resize(values.size() + tensor.size, 0.0F);
    if (tensor.role == TensorRole::frozen && received == FrozenAs::values)
      std::ranges::copy(layout.frozen().subspan(tensor.offset - layout.parameter_count(), tensor.size),
                        values.end() - static_cast<std::ptrdiff_t>(tensor.size));
  }
  return gaps;
}

class TravellingPart final : public Compressor {
 public:
  TravellingPart(const ParameterLayout& layout, FrozenAs received, std::unique_ptr<Compressor> rest)
      : size_(layout.size()), gaps_(unsent_ranges(layout, received)), rest_(std::move(rest)) {
    travelling_ = size_;
    for (const UnsentRange& gap : gaps_) travelling_ -= gap.values.size();
  }

  CompressorTraits traits() const noexcept override { return rest_->traits(); }
  std::optional<std::size_t> payload_bytes() const override { return rest_->payload_bytes(); }
  std::size_t state_floats() const override { return rest_->state_floats(); }
  std::vector<StatePiece> state_pieces() const override { return rest_->state_pieces(); }
  std::size_t choices() const noexcept override { return rest_->choices(); }

  Compressed compress(SharedFloats values, std::span<float> state, MessageContext context,
                      Rng& rng) const override {
    FloatBuffer moving(travelling_);
    for_each_sent_range([&](std::size_t whole, std::size_t part, std::size_t size) {
      std::ranges::copy(values.values.subspan(whole, size),
                        moving.begin() + static_cast<std::ptrdiff_t>(part));
    });
    Compressed content = rest_->compress(SharedFloats::of(std::move(moving)), state, context, rng);
    content.elements = size_;
    return content;
  }

  Result<std::monostate> decompress_add(const Compressed& content, float weight,
                                        std::span<float> sum) const override {
    FloatBuffer moving;
    if (auto read = decompress_sent_part(content, sum.size(), moving); !read) return read;
    for_each_sent_range([&](std::size_t whole, std::size_t part, std::size_t size) {
      for (std::size_t i = 0; i < size; ++i) sum[whole + i] += weight * moving[part + i];
    });
    return std::monostate{};
  }

  Result<std::monostate> decompress(const Compressed& content, std::span<float> values) const override {
    FloatBuffer moving;
    if (auto read = decompress_sent_part(content, values.size(), moving); !read) return read;
    for_each_sent_range([&](std::size_t whole, std::size_t part, std::size_t size) {
      std::copy_n(moving.begin() + static_cast<std::ptrdiff_t>(part), size,
                  values.begin() + static_cast<std::ptrdiff_t>(whole));
    });
    for (const UnsentRange& gap : gaps_)
      std::ranges::copy(gap.values, values.begin() + static_cast<std::ptrdiff_t>(gap.begin));
    return std::monostate{};
  }

 private:
  // Calls visit(offset in the whole vector, offset in the sent part, length) for each sent range.
  template <class Visit>
  void for_each_sent_range(const Visit& visit) const {
    std::size_t whole = 0, part = 0;
    for (const UnsentRange& gap : gaps_) {
      if (gap.begin > whole) visit(whole, part, gap.begin - whole);
      part += gap.begin - whole;
      whole = gap.begin + gap.values.size();
    }
    if (size_ > whole) visit(whole, part, size_ - whole);
  }

  Result<std::monostate> decompress_sent_part(const Compressed& content, std::size_t size,
                                              FloatBuffer& moving) const {
    if (content.elements != size_ || size != size_)
      return malformed("a vector of " + std::to_string(content.elements) + " floats; expected " +
                       std::to_string(size_));
    moving.resize(travelling_);
    return rest_->decompress({moving.size(), content.payload}, moving);
  }

  std::size_t size_, travelling_ = 0;
  std::vector<UnsentRange> gaps_;
  std::unique_ptr<Compressor> rest_;
};

}  // namespace

std::unique_ptr<Compressor> make_for_travelling_part(const ParameterLayout& layout, FrozenAs received,
                                                     const MakeCompressor& make) {
  std::vector<TensorSpec> moving;
  std::ranges::copy_if(layout.tensors(), std::back_inserter(moving),
                       [&](const TensorSpec& tensor) { return is_sent(tensor, received); });
  if (moving.size() == layout.tensors().size()) return make(layout);
  return std::make_unique<TravellingPart>(layout, received, make(ParameterLayout(std::move(moving))));
}

}  // namespace gossamer
