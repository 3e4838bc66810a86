// data.dataset = tokens. An example is window + 1 tokens that no other example has, so neither a split nor
// DP-SGD has to know of overlaps.
#include "datasets/arrays/token_files.h"

#include <array>
#include <cmath>
#include <iterator>
#include <map>
#include <utility>

#include "core/errors/data_error.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/stored_examples.h"
#include "datasets/arrays/token_layouts.h"
#include "datasets/data_options.h"
#include "datasets/files/data_file.h"
#include "datasets/files/numbered_names.h"
#include "datasets/files/part_names.h"
#include "datasets/labelled_data.h"
#include "datasets/methods.h"
#include "datasets/splits/content_split.h"
#include "datasets/splits/held_out.h"

namespace gossamer {
namespace {

struct TokenShard {
  std::shared_ptr<const StoredArray> file;
  std::int64_t first = 0;  // number of examples in the earlier shards
};

struct TokenWindowRange {
  std::vector<TokenShard> shards;
  std::int64_t first = 0, count = 0;  // a range of examples
};

class TokenWindows final : public FileExamples {
 public:
  TokenWindows(const ExampleShape& shape, const TokenWindowRange& range, std::shared_ptr<PassResults> passes)
      : FileExamples(shape, range.count, {}, std::move(passes)), range_(range) {}

  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    std::vector<float> text(static_cast<std::size_t>(shape_.labels + 1));
    const auto as_token = [](float value) { return static_cast<std::int64_t>(value); };
    with_data_errors([&] {
      for (const std::int64_t index : indices) {
        const std::int64_t example = range_.first + index;
        const TokenShard& shard =
            *(std::ranges::upper_bound(range_.shards, example, {}, &TokenShard::first) - 1);
        read(*shard.file, (example - shard.first) * std::ssize(text), text);
        tokens = std::transform(text.begin(), text.end() - 1, tokens, as_token);
        labels = std::transform(text.begin() + 1, text.end(), labels, as_token);
      }
    });
  }

 private:
  void read(const StoredArray& file, std::int64_t first, std::span<float> text) const {
    file.read(first, text, {});
    file.check_unchanged();
    const auto wrong = std::ranges::find_if(
        text, [end = static_cast<float>(shape_.classes)](float token) { return token < 0 || token >= end; });
    if (wrong != text.end())
      throw FileError(file.name() + ": token number " + std::to_string(first + (wrong - text.begin())) +
                      " is " + shortest(*wrong) + "; expected 0 to " + std::to_string(shape_.classes - 1) +
                      " (data.classes)");
  }

  TokenWindowRange range_;
};

bool has_labels_beside(const std::filesystem::path& file) {
  std::error_code ignored;
  const auto folder = std::filesystem::absolute(file, ignored).parent_path();
  return std::ranges::any_of(std::array{"y_train", "y", "data_batch_1"}, [&](const std::string& stem) {
    return std::filesystem::exists(folder / (stem + ".npy"), ignored) ||
           std::filesystem::exists(folder / (stem + ".bin"), ignored);
  });
}

bool is_flat_token_array(const NpyArray& array) { return array.shape.size() == 1 && !has_floats(array.type); }

// Returns whether every second value looks like the upper half of a wider token.
bool looks_like_wider_tokens(const StoredArray& file) {
  std::vector<float> start(2048);
  if (file.array().shape[0] < std::ssize(start)) return false;
  file.read(0, start, {});
  std::array<float, 2> largest{};
  for (std::size_t i = 0; i < start.size(); ++i) largest[i % 2] = std::max(largest[i % 2], start[i]);
  return largest[1] * 4096 < largest[0];
}

// Opens a token file. `type` is data.tokens.type; the first raw file replaces `auto` by its own type.
std::shared_ptr<const StoredArray> open_token_file(const Options& options, const std::filesystem::path& path,
                                                   std::string& type) {
  if (ending_of(path) != in_lower_case(path.extension().string()))
    throw FileError(path.string() + ": compressed; tokens are read on demand, so unpack the file");
  if (ending_of(path) == ".npy") return std::make_shared<const StoredArray>(path);
  const auto header = options.integer("data.reader_version") > 1 ? read_token_header(path) : std::nullopt;
  if (type == "auto") {
    type = likely_token_type(path).value_or(type);
    if (type == "auto")
      throw ConfigError("data.tokens.type = auto: " + path.string() +
                        " does not state the type of its tokens; give uint8, uint16, uint32, int32 or int64");
    if (!header) log_info("data.tokens.type = " + type + ", judging by the first bytes of " + path.string());
  }
  if (header && header->type != type)
    throw ConfigError("data.tokens.type = " + type + ": the header of " + path.string() + " says " +
                      header->type);
  const std::map<std::string, NpyType> types{{"uint8", NpyType::uint8},
                                             {"uint16", NpyType::uint16},
                                             {"uint32", NpyType::uint32},
                                             {"int32", NpyType::int32},
                                             {"int64", NpyType::int64}};
  auto file = std::make_shared<const StoredArray>(path, types.at(type), header ? TokenHeader::kBytes : 0);
  if (looks_like_wider_tokens(*file))
    throw ConfigError("data.tokens.type = " + type + ": every second token of " + path.string() +
                      " is about 0; give a wider type, or save the tokens as .npy");
  return file;
}

TokenWindowRange all_windows(const Options& options, const std::vector<std::filesystem::path>& paths,
                             const ExampleShape& shape, std::int64_t fewest, std::string& type) {
  TokenWindowRange range;
  const std::int64_t each = shape.labels + 1;
  std::int64_t tokens = 0;
  for (const std::filesystem::path& path : paths) {
    const auto file = open_token_file(options, path, type);
    if (!is_flat_token_array(file->array()))
      throw FileError(file->name() +
                      ": expected integers along one axis; data.dataset = npy reads other arrays");
    range.shards.push_back({file, range.count});
    tokens += file->array().shape[0];
    range.count += file->array().shape[0] / each;
  }
  const std::string name = paths.front().string();
  if (range.count < fewest)
    throw FileError(name + ": " + std::to_string(tokens) + " tokens; data.tokens.window = " +
                    std::to_string(shape.labels) + " needs at least " + std::to_string(fewest * each));
  check_stored_examples(name, range.count, shape);
  return range;
}

std::int64_t vocabulary_size(const TokenWindowRange& range, PassResults& passes) {
  std::int64_t vocabulary = 2;
  for (const TokenShard& shard : range.shards) {
    const float largest = shard.file->largest(passes);
    if (largest >= kLargestExactInteger)
      throw FileError(shard.file->name() + ": has the token " + shortest(largest) +
                      "; expected less than 2^24, so its type may be wrong");
    vocabulary = std::max<std::int64_t>(vocabulary, std::llround(largest) + 1);
  }
  return vocabulary;
}

TokenFiles chosen_token_files(const Options& options) {
  const std::filesystem::path place = data_path(options, "tokens");
  TokenFiles files = find_token_files(place);
  if (files.train.empty())
    throw FileError(place.string() + ": no such file, and no folder with train.npy or train.bin");
  if (const std::filesystem::path given = options.text("data.test_path"); !given.empty()) {
    const auto is_given = [&](const std::filesystem::path& file) {
      std::error_code ignored;
      return std::filesystem::equivalent(file, given, ignored);
    };
    if (std::ranges::any_of(files.train, is_given))
      throw ConfigError("data.test_path = " + given.string() +
                        ": its tokens are trained on; expected another file");
    std::ranges::move(std::exchange(files.test, {given}), std::back_inserter(files.others));
    std::erase_if(files.others, is_given);
  }
  warn_of_unused_data({files.others.begin(), files.others.end()},
                      "the test examples are " +
                          (files.test.empty() ? "held out" : "in " + files.test.front().string()) +
                          ", and data.test_path names another file");
  return files;
}

LabelledExamples owned_windows(const ExampleShape& shape, const TokenWindowRange& range,
                               const TokenFiles& files, std::shared_ptr<PassResults> passes) {
  if (range.count == 0) return {};
  NumberedNames owners;
  for (const TokenShard& shard : files.sites.empty() ? std::span<const TokenShard>() : range.shards) {
    const auto site = files.sites.find(shard.file->name());
    if (const std::int64_t count = shard.file->array().shape[0] / (shape.labels + 1); count > 0)
      owners.add(site == files.sites.end() ? "" : site->second, static_cast<std::size_t>(count));
  }
  return {std::make_shared<const TokenWindows>(shape, range, std::move(passes)),
          {},
          std::move(owners.numbers),
          std::move(owners.names)};
}

std::int64_t held_out_windows(const Options& options, std::int64_t count) {
  return std::min<std::int64_t>(
      std::max(1LL, std::llround(test_fraction(options) * static_cast<double>(count))), count - 1);
}

// Moves the last windows of each site into the result.
LabelledExamples hold_out_last_windows(const Options& options, LabelledExamples& train) {
  std::vector<std::uint32_t> kept, held;
  for (std::uint32_t next = 0; const std::int64_t count : examples_per_owner(train.owners)) {
    const std::int64_t first_held = count - held_out_windows(options, count);
    for (std::int64_t i = 0; i < count; ++i) (i < first_held ? kept : held).push_back(next++);
  }
  LabelledExamples tests = train;
  keep_examples(tests, std::move(held));
  keep_examples(train, std::move(kept));
  tests.places.clear();
  return tests;
}

}  // namespace

bool has_token_files(const std::filesystem::path& place) {
  const TokenFiles files = find_token_files(place);
  if (files.train.empty() || has_labels_beside(files.train.front())) return false;
  const std::filesystem::path& file = files.train.front();
  const auto stored = ending_of(file) == ".npy" ? StoredArray::open(file) : nullptr;
  return stored ? is_flat_token_array(stored->array()) : ending_of(file) == ".bin";
}

std::unique_ptr<FederatedData> make_tokens(const Options& options) {
  const TokenFiles files = chosen_token_files(options);
  std::string type = options.text("data.tokens.type");
  const std::int64_t window = options.integer("data.tokens.window");
  ExampleShape shape{FeatureKind::tokens, {window}, window, chosen_classes(options).count};
  TokenWindowRange train = all_windows(options, files.train, shape, 2, type), test;
  if (!files.test.empty()) test = all_windows(options, files.test, shape, 1, type);
  const auto passes = std::make_shared<PassResults>(options);
  if (shape.classes == 0)
    shape.classes = std::max(vocabulary_size(train, *passes), vocabulary_size(test, *passes));

  // The end of the file is held out, since neighbouring windows share their documents.
  DataSource source;
  source.held_out = files.test.empty() && !splits_by_content(options) && !splits_by_site(options);
  if (source.held_out && files.sites.empty()) {
    const std::int64_t held = held_out_windows(options, train.count);
    train.count -= held;
    test = {train.shards, train.count, held};
  }
  LabelledExamples examples = owned_windows(shape, train, files, passes);
  LabelledExamples tests = source.held_out && !files.sites.empty()
                               ? hold_out_last_windows(options, examples)
                               : owned_windows(shape, test, files, std::make_shared<PassResults>());
  return divide_among_owners(options, "tokens", std::move(examples), std::move(tests), std::move(source));
}

}  // namespace gossamer
