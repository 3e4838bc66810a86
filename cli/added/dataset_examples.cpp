// A data set of add_dataset() as examples that are read on demand.
#include "cli/added/dataset_examples.h"

#include <torch/torch.h>

#include <bit>
#include <cmath>
#include <mutex>

#include "cli/added/adapters.h"
#include "cli/added/test_overlap.h"
#include "cli/added/thread_generator.h"
#include "cli/added/users_code.h"
#include "core/checksum.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/data_options.h"
#include "datasets/labelled_data.h"
#include "datasets/preparation/offsets.h"
#include "models/losses.h"
#include "models/torchscript/script_dropout.h"

namespace gossamer {
namespace {

struct SharedDatasetState {
  std::mutex turns;  // serializes reads: get() is not const, and two sets may share a file
  std::map<std::string, DataSample> samples;
};

SharedDatasetState& shared_dataset_state() {
  static SharedDatasetState data;
  return data;
}

class DatasetExamples final : public ExampleSet {
 public:
  // Wraps `data`. For test examples, `training` is the training set, whose shape they take; else it is null.
  DatasetExamples(const Options& options, detail::AnyDataset data, const DatasetExamples* training)
      : place_("data.dataset = " + options.text("data.dataset") +
               (training == nullptr ? ": example " : ": test example ")),
        data_(std::move(data)),
        ignored_(options.integer("data.ignore_index")),
        offsets_(options.text("data.offsets")),
        gives_targets_back_(has_own_loss(options) || has_own_loop(options)) {
    if (data_.size == 0 || data_.size > INT32_MAX)
      throw std::runtime_error("size() is " + std::to_string(data_.size) +
                               "; expected 1 to 2^31 - 1 examples");
    if (training == nullptr) {
      infer_shape(options);
    } else {
      std::tie(shape_, first_) = std::tie(training->shape_, training->first_);
    }
    check_reads_are_repeatable();
  }

  std::int64_t size() const override { return static_cast<std::int64_t>(data_.size); }
  const ExampleShape& shape() const override { return shape_; }
  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    const std::scoped_lock turn(shared_dataset_state().turns);
    const ThreadGenerator as_at_the_start(std::nullopt);
    for (const std::int64_t index : indices) {
      run_users_code<FileError>(place_ + std::to_string(index), [&] {
        const ExampleBatch example = get(index);
        write_features(example.inputs, features);
        write_labels(example.targets, labels);
      });
      features += shape_.feature_count();
      labels += shape_.labels;
    }
  }

  DataSample sample() const {
    const std::vector<std::int64_t> indices{0, size() / 3, 2 * size() / 3};
    DataSample sample{at::empty({3, shape_.feature_count()}), at::empty({3, shape_.labels}, at::kLong),
                      first_.targets};
    gather(indices, sample.features.data_ptr<float>(), sample.labels.data_ptr<std::int64_t>());
    return sample;
  }

  // Returns the entries that data.offsets lacks, judging by some examples.
  std::vector<std::string> lacking_offsets() const {
    constexpr std::int64_t kTried = 64;
    const std::scoped_lock turn(shared_dataset_state().turns);
    std::vector<NumberRange> columns, target;
    const auto add = [](const std::vector<at::Tensor>& tensors, std::vector<NumberRange>& ranges) {
      if (tensors.size() != 1 || tensors[0].dim() > 1 || tensors[0].scalar_type() != at::kDouble) return;
      const at::Tensor values = tensors[0].cpu().contiguous();
      ranges.resize(std::max<std::size_t>(ranges.size(), values.numel()));
      for (std::int64_t i = 0; i < values.numel(); ++i) ranges[i].add(values.data_ptr<double>()[i]);
    };
    for (std::int64_t i = 0; i < kTried; ++i) {
      const ExampleBatch example = get(i * size() / kTried);
      add(example.inputs, columns);
      if (shape_.has_numbers()) add(example.targets, target);
    }
    return needed_offsets({}, columns, target.size() == 1 ? target[0] : NumberRange());
  }

  // Reads every example, and returns the labels; empty if each example has an array of them.
  std::vector<std::int32_t> read_scalar_labels() const {
    std::vector<std::int32_t> labels(data_.size);
    for (std::int64_t index = 0; index < size(); ++index) labels[index] = read(index).second.front();
    if (shape_.has_label_array()) labels.clear();
    return labels;
  }

 private:
  using FeaturesAndLabels = std::pair<std::vector<float>, std::vector<std::int64_t>>;

  ExampleBatch get(std::int64_t index) const {
    ExampleBatch example = data_.get(index);
    for (auto* tensors : {&example.inputs, &example.targets}) {
      for (at::Tensor& tensor : *tensors) tensor = data_.is_stacked ? tensor.squeeze(0) : tensor;
    }
    if (at::Tensor& x = example.inputs.at(0); x.dim() == 1) {
      if (const auto offsets = offsets_.of_columns({}, x.numel()); !offsets.empty())
        x = x.cpu() - torch::tensor(offsets, at::kDouble);
    }
    if (offsets_.of_target() != 0)
      example.targets.at(0) = example.targets[0].to(at::kDouble) - offsets_.of_target();
    return example;
  }

  void infer_shape(const Options& options) {
    const std::scoped_lock turn(shared_dataset_state().turns);
    first_ = get(0);
    shape_.kind = FeatureKind::reals;
    infer_input_arrays(input_names(options));
    shape_.classes = has_numbers(options) ? 1 : chosen_classes(options).count;
    shape_.class_names = chosen_classes(options).names;
    TORCH_CHECK(shape_.classes > 0, "was added without classes; give data.classes, or data.target = number");
    if (first_.targets.size() == 1) {
      const at::Tensor& target = first_.targets.front();
      TORCH_CHECK(target.numel() == 1 || (target.numel() > 1 && options.text("data.target") != "class"),
                  "a target has ", target.numel(), " values; give data.target = classes or multi_label");
      return set_target_extents(options, target.sizes().vec(), shape_);
    }
    // Several targets are stored one after another, as numbers.
    TORCH_CHECK(
        shape_.has_numbers() && is_added(options, "model.name"), "an example has ", first_.targets.size(),
        " targets; give add_dataset() 0 classes, and use a module of add_model() with its own loss or loop");
    std::int64_t values = 0;
    for (const at::Tensor& target : first_.targets) values += target.numel();
    set_target_extents(options, {std::max<std::int64_t>(values, 1)}, shape_);
  }

  void infer_input_arrays(const std::vector<std::string>& names) {
    using Type = InputArray::Type;
    TORCH_CHECK(names.size() == first_.inputs.size(), "an example has ", first_.inputs.size(),
                " inputs, and data.inputs names ", names.size());
    std::vector<InputArray> arrays;
    arrays.reserve(names.size());
    for (const at::Tensor& input : first_.inputs) {
      arrays.push_back({names[arrays.size()], input.sizes().vec(),
                        input.is_floating_point()          ? Type::reals
                        : input.scalar_type() == at::kBool ? Type::flags
                                                           : Type::integers});
    }
    if (arrays.size() > 1) return set_arrays(std::move(arrays), shape_);
    const at::Tensor& input = first_.inputs.front();
    shape_.features = input.sizes().vec();
    const bool has_tokens = input.scalar_type() == at::kLong || input.scalar_type() == at::kInt;
    TORCH_CHECK(
        input.dim() > 0 && input.numel() > 0 && (has_tokens ? input.dim() <= 2 : input.is_floating_point()),
        "an example is ", input.scalar_type(), " ", input.sizes(),
        "; expected floats with at least one axis, or Long tokens with one or two");
    if (has_tokens) set_arrays(std::move(arrays), shape_);
  }

  static at::Tensor to_cpu_floats(const at::Tensor& tensor, bool must_be_exact) {
    at::Tensor floats = tensor.to(at::kCPU, at::kFloat).contiguous();
    const auto is_exact = [](float value) { return std::abs(value) < kLargestExactInteger; };
    TORCH_CHECK(
        !must_be_exact || tensor.is_floating_point() ||
            std::all_of(floats.data_ptr<float>(), floats.data_ptr<float>() + floats.numel(), is_exact),
        "has an integer of 2^24 or more; number the ids from 0, or split one into two columns");
    return floats;
  }

  static void check_same_type_and_shape(const at::Tensor& tensor, const at::Tensor& first) {
    TORCH_CHECK(tensor.sizes() == first.sizes() && tensor.is_floating_point() == first.is_floating_point(),
                "is ", tensor.scalar_type(), " ", tensor.sizes(), ", and the first ", first.sizes(),
                "; give all one type and shape, as by padding");
  }

  void write_features(const std::vector<at::Tensor>& inputs, float* features) const {
    for (std::size_t i = 0; i < first_.inputs.size(); ++i) {
      check_same_type_and_shape(inputs.at(i), first_.inputs[i]);
      const bool moves_channels = inputs.size() > 1 && has_channels_last(shape_.arrays[i]);
      const at::Tensor floats =
          to_cpu_floats(moves_channels ? inputs[i].permute({2, 0, 1}) : inputs[i], true);
      const std::span<const float> values(floats.data_ptr<float>(), floats.numel());
      TORCH_CHECK(all_finite(std::as_bytes(values)), "has a value that is not finite");
      features = std::ranges::copy(values, features).out;
    }
  }

  void write_labels(const std::vector<at::Tensor>& targets, std::int64_t* labels) const {
    TORCH_CHECK(targets.size() == first_.targets.size(), "has ", targets.size(),
                " targets, unlike the first");
    *labels = 0;
    for (std::size_t i = 0; i < targets.size(); ++i) {
      if (targets.size() > 1) check_same_type_and_shape(targets[i], first_.targets[i]);
      TORCH_CHECK(targets[i].numel() == first_.targets[i].numel(), "has ", targets[i].numel(),
                  " targets; expected ", first_.targets[i].numel(), ", as by padding");
      const at::Tensor floats = to_cpu_floats(targets[i], gives_targets_back_ && shape_.has_numbers());
      for (const float value : std::span(floats.data_ptr<float>(), floats.numel()))
        *labels++ = encode_label(value);
    }
  }

  std::int64_t encode_label(float value) const {
    TORCH_CHECK(std::isfinite(value), "has a target that is not finite");
    if (shape_.has_numbers()) return std::bit_cast<std::int32_t>(value);
    if (shape_.may_ignore_labels() && value == static_cast<float>(ignored_)) return kIgnoredLabel;
    TORCH_CHECK(value >= 0 && value < static_cast<float>(shape_.classes) && value == std::floor(value),
                "has the target ", value, "; expected a class from 0 to ", shape_.classes - 1);
    return static_cast<std::int64_t>(value);
  }

  FeaturesAndLabels read(std::int64_t index) const {
    FeaturesAndLabels values{std::vector<float>(shape_.feature_count()),
                             std::vector<std::int64_t>(shape_.labels)};
    gather({&index, 1}, values.first.data(), values.second.data());
    return values;
  }

  // Checks that an example is the same each time it is read. Splits, checksums and resumption rely on that.
  void check_reads_are_repeatable() const {
    constexpr std::int64_t kTried = 64;
    for (std::int64_t i = 0; i < kTried; ++i) {
      const std::int64_t index = i * size() / kTried;
      if (const FeaturesAndLabels first = read(index); first != read(index))
        throw ConfigError(place_ + std::to_string(index) +
                          " differs between two calls of get(); for augmentation use client.random_crop and "
                          "client.random_flip, or draw in forward()");
    }
  }

  std::string place_;
  detail::AnyDataset data_;
  std::int64_t ignored_;
  Offsets offsets_;
  bool gives_targets_back_;  // the user's code gets the targets back, in their original type
  ExampleShape shape_;
  ExampleBatch first_;  // the first example, whose shapes all others must have
};

std::unique_ptr<FederatedData> partition_added_dataset(const Options& options, bool has_test,
                                                       const detail::MakeDataset& make) {
  const std::string& name = options.text("data.dataset");
  bool has_drawn = false;
  // Seed the constructor, so that random data is the same in all processes and runs.
  const auto open = [&](const DatasetExamples* training, std::uint64_t seed) {
    const ScriptDraws draws(seed, true);
    auto examples =
        std::make_shared<const DatasetExamples>(options, make(options, training != nullptr), training);
    has_drawn = draws.were_used();
    return examples;
  };
  const auto training = open(nullptr, 1);
  auto test = has_test ? open(training.get(), 2) : nullptr;
  if (test && overlaps_training_set(*test, *training, /*is_thorough=*/has_drawn)) {
    // Make the test set again with the training set's seed. If the constructor splits at random, the two sets
    // are disjoint only with equal seeds; if it generates data, only with different ones.
    const auto alike = has_drawn ? open(training.get(), 1) : nullptr;
    if (alike && !overlaps_training_set(*alike, *training, /*is_thorough=*/true)) {
      test = alike;
    } else {
      log_warning(
          "data.dataset = " + name +
          ": test examples are also training examples, so the metrics are too good; split with one fixed "
          "seed in both calls, or leave the argument `test` out");
    }
  }
  const DataSample sample = training->sample();
  {
    const std::scoped_lock turn(shared_dataset_state().turns);
    shared_dataset_state().samples[name] = sample;
  }
  LabelledExamples labelled{training, {}};
  // Read all examples now if the partition needs their labels, or if the run is private: a failure to read
  // one later would reveal something about that example.
  if (options.text("data.partition") != "iid" || is_private_run(options))
    labelled.labels = training->read_scalar_labels();
  return divide_among_owners(options, name, std::move(labelled), {test, {}},
                             {.needed_offsets = training->lacking_offsets()});
}

}  // namespace

DataSample added_dataset_sample(const std::string& dataset) {
  const std::scoped_lock turn(shared_dataset_state().turns);
  return dataset.empty() ? DataSample{{}, {}, {at::Tensor()}} : shared_dataset_state().samples[dataset];
}

void detail::register_dataset(const std::string& name, const DatasetForm& form, const MakeDataset& make) {
  const bool has_test = form.has_test;
  const auto factory = [=](const Options& options) {
    if (!has_test && options.changed("data.test_path"))
      throw ConfigError("data.test_path: data.dataset = " + name +
                        " was added without test examples; leave it out");
    return run_users_code<FileError>("data.dataset = " + name,
                                     [&] { return partition_added_dataset(options, has_test, make); });
  };
  AddedMethod method{{name, "a data set of this executable", "", {}},
                     Registry<FederatedData>::Factory(factory)};
  method.implied = {{"data.classes", std::to_string(form.classes)}};
  if (form.classes == 0) method.implied = {{"data.target", "number"}};
  for (std::size_t i = 1; form.inputs > 1 && i <= form.inputs; ++i)
    method.implied["data.inputs"] += (i > 1 ? ",x" : "x") + std::to_string(i);
  add_method("data.dataset", std::move(method));
  shared_dataset_state().samples[name].targets.resize(form.targets);
}

}  // namespace gossamer
