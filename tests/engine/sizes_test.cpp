// Limits of very large models. A layout takes no memory for its values.
#include <gmock/gmock.h>

#include "client/updates/journey.h"
#include "compression/method.h"
#include "compression/methods.h"
#include "compression/sparse_floats.h"
#include "core/error.h"
#include "server/sums/secure_sums.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

std::shared_ptr<const ParameterLayout> layout_of_size(std::size_t size) {
  return std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"w", {static_cast<std::int64_t>(size)}, 0, size, TensorRole::parameter}});
}

TEST(Sizes, AModelBeyondTheIndicesIsRefusedAtTheStart) {
  const auto layout = layout_of_size(kMostModelValues + 1);
  const auto is_refused = ThrowsMessage<ConfigError>(HasSubstr("4000000001 values; expected at most"));
  EXPECT_THAT([&] { Journey(testing::configured({}), layout); }, is_refused);
  EXPECT_THAT(
      [&] {
        up_compressors().make(testing::configured({{"compression.up", "top_k"}}), *layout);
      },
      is_refused);
}

TEST(Sizes, SecureSumsHaveLowerLimits) {
  for (const auto& [algorithm, most] : {std::pair("fedavg", 2'000'000'000U), {"lbfgs", 1'000'000'000U}}) {
    const Options options =
        testing::configured({{"privacy.secure_aggregation", "bonawitz"}, {"algorithm.name", algorithm}});
    const auto layout = layout_of_size(most + 1);
    EXPECT_THAT([&] { make_secure_sums(options, *layout); },
                ThrowsMessage<ConfigError>(HasSubstr(std::to_string(most) + " with privacy.secure")));
  }
}

class ClaimsFourGibibytes final : public Method {
 public:
  CompressorTraits traits() const noexcept override { return {}; }
  std::size_t most_bytes(std::size_t) const noexcept override { return 8; }
  bool has_fixed_length() const noexcept override { return false; }
  std::optional<std::size_t> encode(std::span<const float>, std::span<float>, EncodeContext,
                                    std::span<std::byte>) const override {
    return std::size_t{1} << 32U;
  }
  bool is_valid(std::span<const std::byte>, std::size_t) const noexcept override { return false; }
  void add(std::span<const std::byte>, float, std::span<float>) const noexcept override {}
};

TEST(Sizes, APiecesLengthDoesNotWrap) {
  const MakeMethod make = [](auto) { return std::make_unique<ClaimsFourGibibytes>(); };
  const auto pieces = make_pieces(testing::configured({}), *layout_of_size(2), make, make);
  Rng rng(1, Purpose::test);
  EXPECT_THAT([&] { pieces->compress(SharedFloats::of(FloatBuffer(2, 1)), {}, {}, rng); },
              ThrowsMessage<RunError>(HasSubstr("more than 4 GiB")));
}

// Memory that is reserved and never written takes no pages.
TEST(Sizes, TopKOfASparseUpdateWritesLittleOfItsRoom) {
  constexpr std::byte kUnwritten{0xA5};
  FloatBuffer values(1'000'000, 0.0F);
  values[1] = 1e-40F;
  values[999'999] = -2;
  ByteBuffer room(choice_bytes(values.size()), kUnwritten);
  const SparseFloats chosen = choose_largest(values, nullptr, 4, room).value_or(SparseFloats{});
  EXPECT_TRUE(std::ranges::equal(chosen.indices, std::array{0U, 1U, 2U, 999'999U}));
  EXPECT_TRUE(std::ranges::equal(chosen.values, std::array{0.0F, 1e-40F, 0.0F, -2.0F}));
  EXPECT_GT(std::ranges::count(room, kUnwritten), std::ssize(room) / 20 * 19);
}

}  // namespace
}  // namespace gossamer
