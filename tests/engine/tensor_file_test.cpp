#include "engine/tensors/tensor_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>

#include "core/error.h"
#include "core/files.h"
#include "core/tensors/safetensors.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <class T>
StoredTensor tensor_of(const std::string& name, const std::string& type, const std::vector<T>& elements) {
  return {name, type, {std::ssize(elements)}, std::as_bytes(std::span(elements))};
}

class TensorFiles : public ::testing::Test {
 protected:
  TensorFile read(const Safetensors& content) {
    write_safetensors(path_, content);
    return read_tensor_file(path_);
  }
  std::string refusal_of(const Safetensors& content) {
    return message_of<FileError>([&] { read(content); });
  }

  TemporaryFolder folder_;
  std::string path_ = folder_ / "model.safetensors";
  std::vector<float> floats_{1.5F, -2};
  std::vector<std::int64_t> counts_{7};
};

TEST_F(TensorFiles, ComeBackWithTheirOrderTypesBytesAndMetadata) {
  const std::vector<std::uint16_t> halves{0x3C00, 0xC100}, brains{0x4040};
  const std::vector<double> doubles{0.25};
  const Safetensors content{{tensor_of("bn.num_batches_tracked", "I64", counts_),
                             tensor_of("base", "F64", doubles), tensor_of("bn.running_var", "F32", floats_),
                             tensor_of("b", "F16", halves), tensor_of("a", "BF16", brains)},
                            {{"format", "pt"}, {"gossamer_roles", R"({"base": "frozen"})"}}};
  const TensorFile file = read(content);
  const ParameterLayout& layout = *file.model->layout;
  EXPECT_THAT(file.model->values, ElementsAre(1, -2.5, 3, 0.25, 7, 1.5, -2));
  EXPECT_EQ(layout.parameter_count(), 3U);
  EXPECT_THAT(layout.frozen(), ElementsAre(0.25));

  write_tensor_file(path_, *file.model, file.form);
  const std::string bytes = read_text(path_);
  const Safetensors written = parse_safetensors(path_, bytes);
  ASSERT_EQ(written.tensors.size(), content.tensors.size());
  for (std::size_t i = 0; i < content.tensors.size(); ++i) {
    const StoredTensor &before = content.tensors[i], &after = written.tensors[i];
    EXPECT_EQ(std::tie(after.name, after.type, after.shape),
              std::tie(before.name, before.type, before.shape));
    EXPECT_TRUE(std::ranges::equal(after.bytes, before.bytes)) << before.name;
  }
  EXPECT_EQ(written.metadata.at("format"), "pt");
  EXPECT_EQ(read_tensor_file(path_).model->layout->fingerprint(), layout.fingerprint());
}

TEST_F(TensorFiles, ADescriptionGivesRolesAndIsCheckedButNotPassedOn) {
  const std::vector<StoredTensor> tensors{tensor_of("w", "F32", floats_), tensor_of("mask", "F32", floats_)};
  const auto described = [&](const std::string& sum) {
    return Safetensors{tensors,
                       {{"gossamer", R"({"roles": {"mask": "buffer"}, "weights_sha256": ")" + sum + "\"}"}}};
  };
  const TensorFile file = read(described(sha256(std::vector<float>{1.5F, -2, 1.5F, -2})));
  EXPECT_EQ(file.model->layout->tensors().at(1).role, TensorRole::buffer);
  EXPECT_FALSE(file.form.metadata.contains("gossamer"));
  EXPECT_EQ(refusal_of(described("")), "nothing");
  EXPECT_THAT(refusal_of(described(sha256(floats_))), HasSubstr("the weights are damaged"));
}

TEST_F(TensorFiles, RefusalsNameTheTensor) {
  const StoredTensor weight = tensor_of("w", "F32", floats_), counter = tensor_of("n", "I64", counts_);
  const auto with_roles = [&](const std::string& roles) {
    return refusal_of({{counter, weight}, {{"gossamer_roles", roles}}});
  };
  EXPECT_THAT(with_roles(R"({"n": "parameter"})"), HasSubstr("tensor n is a parameter of integers"));
  EXPECT_THAT(with_roles(R"({"x": "buffer"})"), HasSubstr("tensor x has a role, but is not in the file"));
  EXPECT_THAT(with_roles(R"({"w": "companion"})"), HasSubstr("tensor w has an invalid role"));
  EXPECT_THAT(with_roles(R"({"w": 1})"), HasSubstr("tensor w has an invalid role"));
  EXPECT_THAT(with_roles(R"({"w": "frozen"})"), HasSubstr("has no parameters"));
  EXPECT_THAT(with_roles("[]"), HasSubstr("gossamer_roles is damaged"));

  const std::vector<std::int64_t> large{1 << 24};
  EXPECT_THAT(refusal_of({{tensor_of("n", "I64", large), weight}, {}}),
              HasSubstr("tensor n has the integer 16777216"));
  const std::vector<float> endless{-std::numeric_limits<float>::infinity()};
  EXPECT_THAT(refusal_of({{tensor_of("mask", "F32", endless)}, {}}),
              HasSubstr("tensor mask has values that are not finite"));
  const std::vector<std::uint8_t> octets{1};
  EXPECT_THAT(refusal_of({{tensor_of("q", "F8_E4M3", octets)}, {}}),
              HasSubstr("tensor q has the type F8_E4M3"));
}

TEST_F(TensorFiles, AreWrittenWithEachTensorAligned) {
  const std::vector<std::uint16_t> half{0x3C00};
  const TensorFile file = read(
      {{tensor_of("a", "F16", half), tensor_of("b", "F32", floats_), tensor_of("c", "I64", counts_)}, {}});
  write_tensor_file(path_, *file.model, file.form);
  const std::string bytes = read_text(path_);
  const Safetensors written = parse_safetensors(path_, bytes);
  ASSERT_EQ(written.tensors.size(), 3U);
  for (const StoredTensor& tensor : written.tensors) {
    const auto offset = tensor.bytes.data() - std::as_bytes(std::span(bytes)).data();
    EXPECT_EQ(offset % (std::ssize(tensor.bytes) / tensor.shape[0]), 0) << tensor.name;
  }
  EXPECT_THAT(read_tensor_file(path_).model->values, ElementsAre(1.5, -2, 1, 7));
}

}  // namespace
}  // namespace gossamer
