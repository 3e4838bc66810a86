// A data set of add_dataset() as examples that are read on demand.
#include "cli/added/dataset_examples.h"

#include <torch/torch.h>

#include <bit>
#include <cmath>
#include <mutex>

#include "cli/added/adapters.h"
#include "cli/added/thread_generator.h"
#include "cli/added/users_code.h"
#include "client/datasets/arrays/array_inputs.h"
#include "client/datasets/arrays/array_options.h"
#include "client/datasets/data_options.h"
#include "client/datasets/labelled_data.h"
#include "client/datasets/splits/content_split.h"
#include "client/models/torchscript/script_dropout.h"
#include "core/checksum.h"
#include "core/settings/added_methods.h"

namespace gossamer {
namespace {

struct AddedData {
  std::mutex turns;  // get() is not const, and two sets may share a file
  std::map<std::string, at::Tensor> first_targets;
};

AddedData& added_data() {
  static AddedData data;
  return data;
}

class DatasetExamples final : public ExampleSet {
 public:
  // `training` is null, unless these are test examples.
  DatasetExamples(const Options& options, detail::AnyDataset data, const DatasetExamples* training)
      : place_("data.dataset = " + options.text("data.dataset") +
               (training == nullptr ? ": example " : ": test example ")),
        data_(std::move(data)),
        ignored_(options.integer("data.ignore_index")) {
    if (data_.size == 0 || data_.size > INT32_MAX)
      throw std::runtime_error("size() is " + std::to_string(data_.size) +
                               "; expected 1 to 2^31 - 1 examples");
    if (training == nullptr) {
      learn_shape(options);
    } else {
      std::tie(shape_, extents_) = std::tie(training->shape_, training->extents_);
    }
    check_repeatable();
  }

  std::int64_t size() const override { return static_cast<std::int64_t>(data_.size); }
  const ExampleShape& shape() const override { return shape_; }
  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    const std::scoped_lock turn(added_data().turns);
    const ThreadGenerator as_at_the_start(std::nullopt);
    for (const std::int64_t index : indices) {
      run_users_code<FileError>(place_ + std::to_string(index), [&] {
        const torch::data::Example<> example = data_.get(index);
        write_features(example.data, features);
        write_labels(example.target, labels);
      });
      features += shape_.feature_count();
      labels += shape_.labels;
    }
  }

  // Reads every example.
  std::vector<std::int32_t> single_labels() const {
    std::vector<std::int32_t> labels(data_.size);
    for (std::int64_t index = 0; index < size(); ++index) labels[index] = read(index).second.front();
    if (shape_.has_label_array()) labels.clear();
    return labels;
  }

 private:
  using Values = std::pair<std::vector<float>, std::vector<std::int64_t>>;

  at::IntArrayRef extents_of(const at::Tensor& tensor) const {
    return tensor.sizes().slice(data_.is_stacked ? 1 : 0);
  }

  void learn_shape(const Options& options) {
    const std::scoped_lock turn(added_data().turns);
    const auto [input, target] = data_.get(0);
    shape_.kind = FeatureKind::reals;
    shape_.features = extents_ = extents_of(input).vec();
    const bool has_tokens = input.scalar_type() == at::kLong || input.scalar_type() == at::kInt;
    TORCH_CHECK(!extents_.empty() && input.numel() > 0 &&
                    (has_tokens ? extents_.size() <= 2 : input.is_floating_point()),
                "an example is ", input.scalar_type(), " ", shown_extents(extents_),
                "; expected floats with at least one axis, or Long tokens with one or two");
    if (has_tokens) set_arrays({{"x", extents_, InputArray::Type::integers}}, shape_);
    shape_.classes = has_numbers(options) ? 1 : chosen_classes(options).count;
    shape_.class_names = chosen_classes(options).names;
    TORCH_CHECK(shape_.classes > 0, "was added without classes; give data.classes, or data.target = number");
    TORCH_CHECK(target.numel() == 1 || (target.numel() > 1 && options.text("data.target") != "class"),
                "a target has ", target.numel(), " values; give data.target = classes or multi_label");
    set_target_extents(options, extents_of(target).vec(), shape_);
    added_data().first_targets[options.text("data.dataset")] =
        at::zeros(extents_of(target), target.scalar_type());
  }

  void write_features(const at::Tensor& input, float* features) const {
    TORCH_CHECK(
        extents_of(input) == at::IntArrayRef(extents_) && input.is_floating_point() == shape_.arrays.empty(),
        "is ", input.scalar_type(), " ", extents_of(input), ", and the first ", shown_extents(extents_),
        "; give all one type and shape, as by padding");
    const at::Tensor floats = input.to(at::kCPU, at::kFloat).contiguous();
    const std::span<const float> values(floats.data_ptr<float>(), floats.numel());
    TORCH_CHECK(all_finite(std::as_bytes(values)), "has a value that is not finite");
    std::ranges::copy(values, features);
  }

  void write_labels(const at::Tensor& target, std::int64_t* labels) const {
    TORCH_CHECK(target.numel() == shape_.labels, "has ", target.numel(), " targets; expected ",
                shape_.labels);
    const bool is_whole = !target.is_floating_point();
    const at::Tensor values = target.to(at::kCPU, is_whole ? at::kLong : at::kFloat).contiguous();
    for (std::int64_t i = 0; i < shape_.labels; ++i)
      labels[i] = label_of(is_whole ? static_cast<float>(values.data_ptr<std::int64_t>()[i])
                                    : values.data_ptr<float>()[i]);
  }

  std::int64_t label_of(float value) const {
    TORCH_CHECK(std::isfinite(value), "has a target that is not finite");
    if (shape_.has_numbers()) return std::bit_cast<std::int32_t>(value);
    if (shape_.may_ignore_labels() && value == static_cast<float>(ignored_)) return kIgnoredLabel;
    TORCH_CHECK(value >= 0 && value < static_cast<float>(shape_.classes) && value == std::floor(value),
                "has the target ", value, "; expected a class from 0 to ", shape_.classes - 1);
    return static_cast<std::int64_t>(value);
  }

  Values read(std::int64_t index) const {
    Values values{std::vector<float>(shape_.feature_count()), std::vector<std::int64_t>(shape_.labels)};
    gather({&index, 1}, values.first.data(), values.second.data());
    return values;
  }

  // Splits, checksums and resumed runs rest on that.
  void check_repeatable() const {
    constexpr std::int64_t kTried = 64;
    for (std::int64_t i = 0; i < kTried; ++i) {
      const std::int64_t index = i * size() / kTried;
      if (const Values first = read(index); first != read(index))
        throw ConfigError(place_ + std::to_string(index) +
                          " differs between two calls of get(); for augmentation use client.random_crop and "
                          "client.random_flip, or draw in forward()");
    }
  }

  std::string place_;
  detail::AnyDataset data_;
  std::int64_t ignored_;
  ExampleShape shape_;
  std::vector<std::int64_t> extents_;  // as get() has them
};

std::unique_ptr<FederatedData> divide_added(const Options& options, bool has_test,
                                            const detail::MakeDataset& make) {
  const auto open = [&](const DatasetExamples* training) {
    // Data that a constructor draws is the same in all processes and runs.
    const ScriptDraws draws(training == nullptr ? 1 : 2, true);
    return std::make_shared<const DatasetExamples>(options, make(options, training != nullptr), training);
  };
  const auto training = open(nullptr);
  LabelledExamples labelled{training, {}};
  // No later failure of a private run may depend on an example.
  if (options.text("data.partition") != "iid" || is_private_run(options))
    labelled.labels = training->single_labels();
  return divide_labelled(options, options.text("data.dataset"), std::move(labelled),
                         has_test ? open(training.get()) : nullptr);
}

}  // namespace

at::Tensor first_target_of(const std::string& dataset) {
  const std::scoped_lock turn(added_data().turns);
  return added_data().first_targets[dataset];
}

void detail::add_examples(const std::string& name, std::int64_t classes, bool has_test,
                          const MakeDataset& make) {
  const auto factory = [=](const Options& options) {
    if (!has_test && options.changed("data.test_path"))
      throw ConfigError("data.test_path: data.dataset = " + name +
                        " was added without test examples; leave it out");
    return run_users_code<FileError>("data.dataset = " + name,
                                     [&] { return divide_added(options, has_test, make); });
  };
  AddedMethod method{{name, "a data set of this executable", "", {}},
                     Registry<FederatedData>::Factory(factory)};
  method.implied = {{"data.classes", std::to_string(classes)}};
  if (classes == 0) method.implied = {{"data.target", "number"}};
  add_method("data.dataset", std::move(method));
}

}  // namespace gossamer
