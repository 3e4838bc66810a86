#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/registry.h"
#include "core/types.h"

namespace gossamer {

// `pixels` are bytes in memory and floats in [0, 1] in a batch; `reals` are floats; `tokens` are 64-bit
// indices into a vocabulary.
enum class FeatureKind { pixels, reals, tokens };

// An array of data.dataset = npy, as its file has it.
struct InputArray {
  // `integers` are small enough for floats to hold them; `unknown` is for a server without data.
  enum class Type { reals, bytes, integers, flags, unknown };

  std::string name;
  std::vector<std::int64_t> extents;  // of one example
  Type type = Type::reals;

  bool operator==(const InputArray&) const = default;
};

// Stands for data.ignore_index among the labels of an example. It counts in no loss and no measure.
inline constexpr std::int32_t kIgnoredLabel = -100;

// What one example looks like to a model.
struct ExampleShape {
  FeatureKind kind = FeatureKind::pixels;
  std::vector<std::int64_t> features;  // {1, 28, 28}: channels, height, width; {80}: a window of tokens
  std::int64_t labels = 1;             // class indices per example: 1, or one per token
  std::int64_t classes = 10;           // labels (and tokens) are in [0, classes)
  // The columns, if the data has them, as data.columns lists them (feature_columns.h).
  std::vector<std::string> names{};
  std::vector<std::string> class_names{};  // the same for classes
  std::vector<float> fill{};               // replace missing features (data.missing = mean); empty: no rule
  // The origin of the features, if they come from arrays. Several lie one after another in one axis.
  std::vector<InputArray> arrays{};
  // If the target is an array: its extents, whose product is `labels`, at least 2. Empty for text.
  std::vector<std::int64_t> label_extents{};
  bool is_multi_label = false;  // each label is a question of its own, with two classes
  double crop = 0;              // data.pictures.crop

  bool has_label_array() const noexcept { return !label_extents.empty(); }
  bool may_ignore_labels() const noexcept { return has_label_array() && !has_numbers(); }
  // One class: labels are numbers, as the bits of a float each.
  bool has_numbers() const noexcept { return classes == 1; }
  std::int64_t feature_count() const {
    std::int64_t count = 1;
    for (std::int64_t extent : features) count *= extent;
    return count;
  }
};

class FileExamples;
struct RandomCrop;

// Labelled examples with random access. Immutable and safe to read from many threads. A set that reads its
// files on demand throws FileError if one has become unreadable.
class ExampleSet {
 public:
  virtual ~ExampleSet() = default;
  virtual std::int64_t size() const = 0;
  virtual const ExampleShape& shape() const = 0;

  // Writes the examples `indices` one after another, `indices.size() * feature_count()` values and
  // `indices.size() * labels` class indices. Requires 0 <= index < size(). The overload that fits
  // shape().kind works (floats for pixels and reals, tokens for tokens); the other throws std::logic_error.
  virtual void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const;
  virtual void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
                      std::int64_t* labels) const;

  // A set of these examples alone, which holds no others. Null if this one cannot be taken apart.
  virtual std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const;

  // An example's place in the set that reads it on demand. `files` is null if it is held in memory.
  struct Origin {
    const FileExamples* files = nullptr;
    std::int64_t index = 0;
  };
  virtual Origin origin(std::int64_t /*index*/) const { return {}; }
  bool is_on_demand() const { return size() > 0 && origin(0).files != nullptr; }
  // Gathers a part of one image, scaled to the shape. Only for image files (std::logic_error).
  virtual void gather_crop(std::int64_t index, const RandomCrop& crop, float* features,
                           std::int64_t* labels) const;
};

class SharedScale;
struct DataSource;
struct Preparation;

// A data set divided among clients, and its held-out test examples. Immutable and thread-safe; what a
// client's data costs in memory is paid while its ExampleSet is held.
class FederatedData {
 public:
  virtual ~FederatedData() = default;
  virtual const ExampleShape& shape() const = 0;
  virtual std::int64_t clients() const = 0;
  virtual std::int64_t examples(ClientId client) const = 0;  // n_k; cheap, nothing is loaded
  virtual std::shared_ptr<const ExampleSet> client(ClientId client) const = 0;
  virtual std::shared_ptr<const ExampleSet> test() const = 0;
  // data.standardize = shared: what the clients agree on. Null otherwise.
  virtual const SharedScale* shared_scale() const { return nullptr; }
  // The test examples of one client. Unless overridden, all clients together have those of test().
  virtual std::shared_ptr<const ExampleSet> test_of(ClientId client) const;
  // The steps from the values in the files to those of client() and test_of(); without a client, to those of
  // test(). With data.standardize = shared it is complete once the scale is settled.
  virtual Preparation preparation(std::optional<ClientId> client) const;
  // The name of a natural client: its file without the ending, its value in data.client_column, its user.
  // Empty if the data has none.
  virtual std::string name_of(ClientId) const { return {}; }
  virtual DataSource source() const;
};

// `data.dataset`. Factories throw FileError for a file that is missing, truncated, corrupt or refused, and
// ConfigError for settings that cannot work with the data (more clients than examples).
const Registry<FederatedData>& datasets();

}  // namespace gossamer
