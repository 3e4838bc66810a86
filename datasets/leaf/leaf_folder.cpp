// Folders train/ and test/ of LEAF with files *.json; every user is a natural client.
#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/example_sets.h"
#include "datasets/files/data_file.h"
#include "datasets/labelled_data.h"
#include "datasets/leaf/leaf.h"
#include "datasets/methods.h"

namespace gossamer {
namespace {

std::vector<std::filesystem::path> json_files(const std::filesystem::path& folder) {
  std::vector<std::filesystem::path> files;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(folder, ignored)) {
    if (in_lower_case(entry.path().extension().string()) == ".json") files.push_back(entry.path());
  }
  std::ranges::sort(files);
  return files;
}

LeafUsers read_users(const std::filesystem::path& folder) {
  LeafUsers all;
  for (const std::filesystem::path& file : json_files(folder)) {
    std::ifstream in(file, std::ios::binary);
    if (!in) throw FileError(file.string() + ": cannot be opened: " + std::strerror(errno));
    parse_leaf(file.string(), in, all);
  }
  return all;
}

// Returns each user's owner number; users of the same name share one.
std::vector<std::int32_t> number_leaf_owners(const LeafUsers& all) {
  std::map<std::string_view, std::int32_t> numbers;
  std::vector<std::int32_t> owners;
  owners.reserve(all.users.size());
  for (const LeafUser& user : all.users)
    owners.push_back(numbers.emplace(user.name, static_cast<std::int32_t>(numbers.size())).first->second);
  return owners;
}

// Returns a set with only its owner names. Users keep the files' order, also in a split by content.
LabelledExamples with_user_names(const LeafUsers& all, const std::vector<std::int32_t>& owners) {
  LabelledExamples examples;
  examples.names_decide = false;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    if (owners[i] == std::ssize(examples.owner_names)) examples.owner_names.push_back(all.users[i].name);
  }
  return examples;
}

std::int32_t highest_label(const LeafUsers& all) {
  std::int32_t highest = 0;
  for (const LeafUser& user : all.users) highest = std::max(highest, std::ranges::max(user.labels));
  return highest;
}

bool are_pixels(const LeafUsers& all) {
  return std::ranges::all_of(all.users, [](const LeafUser& user) { return user.values.empty(); });
}

LabelledExamples numeric_examples(LeafUsers all, const ExampleShape& shape) {
  const std::vector<std::int32_t> owners = number_leaf_owners(all);
  LabelledExamples examples = with_user_names(all, owners);
  std::vector<std::shared_ptr<const ExampleSet>> sets;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    LeafUser& user = all.users[i];
    examples.labels.insert(examples.labels.end(), user.labels.begin(), user.labels.end());
    examples.owners.insert(examples.owners.end(), user.labels.size(), owners[i]);
    if (user.values.empty()) {
      sets.push_back(std::make_shared<PixelExamples>(shape, PixelBytes{std::move(user.pixels), 0},
                                                     std::move(user.labels)));
    } else {
      sets.push_back(std::make_shared<RealExamples>(shape, std::move(user.values), std::move(user.labels)));
    }
  }
  examples.set = std::make_shared<JoinedExamples>(shape, std::move(sets));
  return examples;
}

using Vocabulary = std::array<bool, 256>;

void add_characters(const LeafUsers& all, Vocabulary& occurs) {
  for (const LeafUser& user : all.users) {
    for (const char c : user.text) occurs[static_cast<unsigned char>(c)] = true;
  }
}

// Converts texts to tokens. An example is a text plus one character, so each character's label is the next.
LabelledExamples text_examples(LeafUsers all, const ExampleShape& shape, const Vocabulary& occurs) {
  std::array<std::uint8_t, 256> token_of{};
  std::uint8_t known = 0;
  for (std::size_t byte = 0; byte < occurs.size(); ++byte) {
    if (occurs[byte]) token_of[byte] = known++;
  }
  const std::vector<std::int32_t> owners = number_leaf_owners(all);
  const auto step = static_cast<std::size_t>(all.width) + 1;
  std::size_t characters = 0;
  for (const LeafUser& user : all.users) characters += user.text.size();
  if (characters > std::numeric_limits<std::uint32_t>::max())
    throw FileError("leaf: " + std::to_string(characters) + " characters; expected less than 2^32");
  LabelledExamples examples = with_user_names(all, owners);
  std::vector<std::uint8_t> tokens;
  tokens.reserve(characters);
  std::vector<std::uint32_t> starts;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    const std::string text = std::move(all.users[i].text);
    for (std::size_t at = 0; at < text.size(); at += step) {
      starts.push_back(static_cast<std::uint32_t>(tokens.size() + at));
      examples.owners.push_back(owners[i]);
    }
    for (const char c : text) tokens.push_back(token_of[static_cast<unsigned char>(c)]);
  }
  examples.set = std::make_shared<TokenExamples>(
      shape, std::make_shared<const std::vector<std::uint8_t>>(std::move(tokens)), std::move(starts));
  return examples;
}

// Returns the shape of `width` values; FEMNIST's lists of 784 are 28 x 28 images.
std::vector<std::int64_t> shape_for_width(std::int64_t width) {
  constexpr std::int64_t kSide = 28;
  if (width == kSide * kSide) return {1, kSide, kSide};
  return {width};
}

}  // namespace

std::unique_ptr<FederatedData> make_leaf(const Options& options) {
  std::filesystem::path folder = data_path(options, "leaf");
  if (json_files(folder / "train").empty() && !json_files(folder / "data" / "train").empty())
    folder /= "data";
  LeafUsers train = read_users(folder / "train");
  if (train.users.empty())
    throw FileError(
        (folder / "train").string() +
        ": no *.json with examples; data.path = DIR names the folder with train/ and test/ of LEAF");
  LeafUsers test = read_users(folder / "test");
  const bool has_test = !test.users.empty();
  if (has_test && (test.width != train.width || test.is_text != train.is_text))
    throw FileError((folder / "test").string() + ": examples of another kind or size than in train/");

  ExampleShape shape;
  if (train.is_text) {
    Vocabulary occurs{};
    add_characters(train, occurs);
    add_characters(test, occurs);
    shape.kind = FeatureKind::tokens;
    shape.features = {train.width};
    shape.labels = train.width;
    shape.classes = std::ranges::count(occurs, true);
    LabelledExamples tested = has_test ? text_examples(std::move(test), shape, occurs) : LabelledExamples{};
    return divide_among_owners(options, "leaf", text_examples(std::move(train), shape, occurs),
                               std::move(tested));
  }
  shape.kind = are_pixels(train) && are_pixels(test) ? FeatureKind::pixels : FeatureKind::reals;
  shape.features = shape_for_width(train.width);
  shape.classes =
      count_classes(options, folder.string(), std::max(highest_label(train), highest_label(test)));
  log_info(folder.string() + ": " + std::to_string(train.users.size()) + " users, " +
           std::to_string(shape.feature_count()) + " features, " + std::to_string(shape.classes) +
           " classes");
  LabelledExamples tested = has_test ? numeric_examples(std::move(test), shape) : LabelledExamples{};
  return divide_among_owners(options, "leaf", numeric_examples(std::move(train), shape), std::move(tested));
}

}  // namespace gossamer
