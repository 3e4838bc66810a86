// data.dataset = tokens. An example is window + 1 tokens that no other example has, so neither a split nor
// DP-SGD has to know of overlaps.
#include "client/datasets/arrays/token_files.h"

#include <array>
#include <cmath>
#include <map>

#include "client/datasets/arrays/array_options.h"
#include "client/datasets/arrays/stored_examples.h"
#include "client/datasets/data_file.h"
#include "client/datasets/data_options.h"
#include "client/datasets/labelled_data.h"
#include "client/datasets/methods.h"
#include "client/datasets/splits/content_split.h"
#include "core/data_error.h"
#include "core/text.h"

namespace gossamer {
namespace {

struct TokenRange {
  std::shared_ptr<const StoredArray> file;
  std::int64_t first = 0, count = 0;  // examples
};

class TokenWindows final : public FileExamples {
 public:
  TokenWindows(const ExampleShape& shape, const TokenRange& range, std::shared_ptr<PassResults> passes)
      : FileExamples(shape, range.count, {}, std::move(passes)), range_(range) {}

  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    std::vector<float> text(static_cast<std::size_t>(shape_.labels + 1));
    const auto as_token = [](float value) { return static_cast<std::int64_t>(value); };
    with_data_errors([&] {
      for (const std::int64_t index : indices) {
        read((range_.first + index) * std::ssize(text), text);
        tokens = std::transform(text.begin(), text.end() - 1, tokens, as_token);
        labels = std::transform(text.begin() + 1, text.end(), labels, as_token);
      }
      range_.file->check_unchanged();
    });
  }

 private:
  void read(std::int64_t first, std::span<float> text) const {
    range_.file->read(first, text, {});
    const auto wrong = std::ranges::find_if(
        text, [end = static_cast<float>(shape_.classes)](float token) { return token < 0 || token >= end; });
    if (wrong != text.end())
      throw FileError(range_.file->name() + ": token number " +
                      std::to_string(first + (wrong - text.begin())) + " is " + shortest(*wrong) +
                      "; expected 0 to " + std::to_string(shape_.classes - 1) + " (data.classes)");
  }

  TokenRange range_;
};

// Empty if there is none.
std::filesystem::path token_file_in(const std::filesystem::path& folder,
                                    const std::vector<std::string>& stems) {
  for (const std::string& stem : stems) {
    for (const char* ending : {".npy", ".bin"}) {
      if (std::error_code ignored; std::filesystem::exists(folder / (stem + ending), ignored))
        return folder / (stem + ending);
    }
  }
  return {};
}

bool is_flat_text(const NpyArray& array) { return array.shape.size() == 1 && !has_floats(array.type); }

// Returns whether every second value looks like the upper half of a wider token.
bool has_halved_tokens(const StoredArray& file) {
  std::vector<float> start(2048);
  if (file.array().shape[0] < std::ssize(start)) return false;
  file.read(0, start, {});
  std::array<float, 2> largest{};
  for (std::size_t i = 0; i < start.size(); ++i) largest[i % 2] = std::max(largest[i % 2], start[i]);
  return largest[1] * 4096 < largest[0];
}

std::shared_ptr<const StoredArray> open_token_file(const Options& options,
                                                   const std::filesystem::path& path) {
  const std::string& type = options.text("data.tokens.type");
  if (ending_of(path) != in_lower_case(path.extension().string()))
    throw FileError(path.string() + ": compressed; tokens are read on demand, so unpack the file");
  if (ending_of(path) == ".npy") return std::make_shared<const StoredArray>(path);
  if (type == "auto")
    throw ConfigError("data.tokens.type = auto: " + path.string() +
                      " does not state the type of its tokens; give uint8, uint16, uint32, int32 or int64");
  const std::map<std::string, NpyType> types{{"uint8", NpyType::uint8},
                                             {"uint16", NpyType::uint16},
                                             {"uint32", NpyType::uint32},
                                             {"int32", NpyType::int32},
                                             {"int64", NpyType::int64}};
  auto file = std::make_shared<const StoredArray>(path, types.at(type));
  if (has_halved_tokens(*file))
    throw ConfigError("data.tokens.type = " + type + ": every second token of " + path.string() +
                      " is about 0; give a wider type, or save the tokens as .npy");
  return file;
}

TokenRange all_windows(const Options& options, const std::filesystem::path& path, const ExampleShape& shape,
                       std::int64_t fewest) {
  const auto file = open_token_file(options, path);
  if (!is_flat_text(file->array()))
    throw FileError(file->name() +
                    ": expected integers along one axis; data.dataset = npy reads other arrays");
  const std::int64_t tokens = file->array().shape[0], each = shape.labels + 1;
  if (tokens / each < fewest)
    throw FileError(file->name() + ": " + std::to_string(tokens) + " tokens; data.tokens.window = " +
                    std::to_string(shape.labels) + " needs at least " + std::to_string(fewest * each));
  check_stored_examples(file->name(), tokens / each, shape);
  return {file, 0, tokens / each};
}

std::int64_t vocabulary_of(const TokenRange& range, PassResults& passes) {
  const float largest = range.file ? range.file->largest(passes) : 0;
  if (largest >= kLargestExactInteger)
    throw FileError(range.file->name() + ": has the token " + shortest(largest) +
                    "; expected less than 2^24, so its type may be wrong");
  return std::max<std::int64_t>(2, std::llround(largest) + 1);
}

}  // namespace

bool has_token_files(const std::filesystem::path& place) {
  std::error_code ignored;
  const auto file = std::filesystem::is_directory(place, ignored) ? token_file_in(place, {"train"}) : place;
  const auto folder = std::filesystem::absolute(file, ignored).parent_path();
  if (file.empty() || !token_file_in(folder, {"y_train", "y", "data_batch_1"}).empty()) return false;
  const auto stored = ending_of(file) == ".npy" ? StoredArray::open(file) : nullptr;
  return stored ? is_flat_text(stored->array()) : ending_of(file) == ".bin";
}

std::unique_ptr<FederatedData> make_tokens(const Options& options) {
  const std::filesystem::path place = data_path(options, "tokens");
  std::error_code ignored;
  const auto train_file =
      std::filesystem::is_regular_file(place, ignored) ? place : token_file_in(place, {"train"});
  if (train_file.empty())
    throw FileError(place.string() + ": no such file, and no folder with train.npy or train.bin");
  std::filesystem::path test_file = options.text("data.test_path");
  if (test_file.empty()) test_file = token_file_in(place, {"test", "val", "valid", "validation"});
  if (std::filesystem::equivalent(train_file, test_file, ignored))
    throw ConfigError("data.test_path = " + test_file.string() +
                      ": its tokens are trained on; expected another file");

  const std::int64_t window = options.integer("data.tokens.window");
  ExampleShape shape{FeatureKind::tokens, {window}, window, chosen_classes(options).count};
  TokenRange train = all_windows(options, train_file, shape, 2), test;
  if (!test_file.empty()) test = all_windows(options, test_file, shape, 1);
  const auto passes = std::make_shared<PassResults>(options);
  if (shape.classes == 0)
    shape.classes = std::max(vocabulary_of(train, *passes), vocabulary_of(test, *passes));

  // The end of the file is held out, since neighbouring windows share their documents.
  DataSource source;
  source.held_out = !test.file && !splits_by_content(options) && !splits_by_site(options);
  if (source.held_out) {
    const std::int64_t held = std::clamp<std::int64_t>(
        std::llround(test_fraction(options) * static_cast<double>(train.count)), 1, train.count - 1);
    train.count -= held;
    test = {train.file, train.count, held};
  }
  LabelledExamples tests;
  if (test.file)
    tests.set = std::make_shared<const TokenWindows>(shape, test, std::make_shared<PassResults>());
  return divide_among_owners(options, "tokens",
                             {std::make_shared<const TokenWindows>(shape, train, passes), {}},
                             std::move(tests), std::move(source));
}

}  // namespace gossamer
