// MNIST and the data sets that come in its format: LeCun et al. 1998; Xiao et al. 2017; Cohen, Afshar,
// Tapson, van Schaik: "EMNIST: extending MNIST to handwritten letters", 2017.
#include <algorithm>
#include <array>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/logging.h"
#include "datasets/arrays/emnist_splits.h"
#include "datasets/arrays/idx.h"
#include "datasets/data_options.h"
#include "datasets/example_sets.h"
#include "datasets/files/data_file.h"
#include "datasets/labelled_data.h"
#include "datasets/methods.h"

namespace gossamer {
namespace {

// EMNIST, the largest of the family, has 0.55 GB.
constexpr std::uint64_t kMostIdxBytes = std::uint64_t{1} << 30U;
constexpr std::int64_t kAnyByte = 256;

// The file names under which an IDX data set is published.
struct IdxFileNames {
  std::filesystem::path folder;
  std::string train, test;  // prefixes of the files' names
  std::string hint;         // how to download the files
};

struct IdxSplit {
  ExampleShape shape;
  PixelBytes pixels;
  std::vector<std::int32_t> labels;
};

// Finds the file `begin`-`end`; some copies of the data sets have a point in place of that hyphen.
std::optional<std::filesystem::path> idx_file_if_present(const std::filesystem::path& folder,
                                                         const std::string& begin, const std::string& end) {
  std::error_code ignored;
  for (const char* const between : {"-", "."}) {
    std::string name = begin;
    name.append(between).append(end);
    for (const char* const packed : {"", ".gz"}) {
      auto file = folder / (name + packed);
      if (std::filesystem::exists(file, ignored)) return file;
    }
  }
  return std::nullopt;
}

std::filesystem::path find_idx_file(const IdxFileNames& names, const std::string& begin,
                                    const std::string& end) {
  if (auto file = idx_file_if_present(names.folder, begin, end)) return std::move(*file);
  return find_data_file(names.folder, begin + "-" + end, names.hint);  // throws the error for a missing file
}

// Returns the first of the subfolders `below` that has the training images, or else names.folder.
std::filesystem::path find_idx_folder(const IdxFileNames& names, const std::vector<std::string>& below) {
  for (const std::string& name : below) {
    auto folder = name.empty() ? names.folder : names.folder / name;
    if (idx_file_if_present(folder, names.train + "-images", "idx3-ubyte")) return folder;
  }
  return names.folder;
}

IdxSplit load_idx_split(const IdxFileNames& names, const std::string& begin) {
  const auto image_file = find_idx_file(names, begin + "-images", "idx3-ubyte");
  const auto label_file = find_idx_file(names, begin + "-labels", "idx1-ubyte");
  IdxSplit part;
  part.pixels.bytes = read_data_file(image_file, kMostIdxBytes);
  const IdxImages images = parse_idx_images(image_file.string(), std::as_bytes(std::span(part.pixels.bytes)));
  part.pixels.offset = images.offset;
  part.shape.features = {1, images.height, images.width};
  const auto label_bytes = read_data_file(label_file, kMostIdxBytes);
  part.labels = parse_idx_labels(label_file.string(), std::as_bytes(std::span(label_bytes)), kAnyByte);
  if (std::ssize(part.labels) != images.count) {
    refuse_file(label_file.string(), 4,
                std::to_string(part.labels.size()) + " labels for the " + std::to_string(images.count) +
                    " images of " + image_file.string());
  }
  return part;
}

std::pair<IdxSplit, IdxSplit> load_train_and_test(const IdxFileNames& names) {
  std::pair parts{load_idx_split(names, names.train), load_idx_split(names, names.test)};
  if (parts.first.shape.features != parts.second.shape.features) {
    throw FileError(find_idx_file(names, names.test + "-images", "idx3-ubyte").string() +
                    ": offset 8: images of another size than the training images");
  }
  return parts;
}

std::unique_ptr<FederatedData> divide_among_clients(const Options& options, const std::string& dataset,
                                                    std::pair<IdxSplit, IdxSplit> parts,
                                                    std::int64_t classes) {
  const auto examples = [&](IdxSplit part) {
    part.shape.classes = classes;
    return std::make_shared<const PixelExamples>(std::move(part.shape), std::move(part.pixels),
                                                 std::move(part.labels));
  };
  return divide_labelled(options, dataset, with_labels(examples(std::move(parts.first))),
                         examples(std::move(parts.second)));
}

std::int32_t highest_idx_label(const std::pair<IdxSplit, IdxSplit>& parts) {
  return std::max(std::ranges::max(parts.first.labels), std::ranges::max(parts.second.labels));
}

// `raw` is the folder in which torchvision keeps the files.
std::unique_ptr<FederatedData> make_like_mnist(const Options& options, const std::string& name,
                                               const std::string& raw) {
  IdxFileNames names{data_path(options, name), "train", "t10k",
                     download_hint(name) + ", data.path = DIR names the folder"};
  names.folder = find_idx_folder(names, {"", raw, "raw"});
  auto parts = load_train_and_test(names);
  constexpr std::int32_t kIdxClasses = 10;
  const std::int32_t highest = std::max(kIdxClasses - 1, highest_idx_label(parts));
  const std::int64_t classes = count_classes(options, names.folder.string(), highest);
  if (highest >= kIdxClasses)
    log_info(names.folder.string() + ": " + std::to_string(classes) +
             " classes; the images of EMNIST are transposed, which data.dataset = emnist puts right");
  return divide_among_clients(options, name, std::move(parts), classes);
}

// EMNIST stores images column by column.
void transpose_images(IdxSplit& part) {
  const auto height = static_cast<std::size_t>(part.shape.features[1]);
  const auto width = static_cast<std::size_t>(part.shape.features[2]);
  std::vector<std::uint8_t> image(height * width);
  for (std::size_t begin = part.pixels.offset; begin < part.pixels.bytes.size(); begin += image.size()) {
    const auto stored = std::span(part.pixels.bytes).subspan(begin, image.size());
    for (std::size_t y = 0; y < height; ++y) {
      for (std::size_t x = 0; x < width; ++x) image[x * height + y] = stored[y * width + x];
    }
    std::ranges::copy(image, stored.begin());
  }
  std::swap(part.shape.features[1], part.shape.features[2]);
}

}  // namespace

std::unique_ptr<FederatedData> make_mnist(const Options& options) {
  return make_like_mnist(options, "mnist", "MNIST/raw");
}

std::unique_ptr<FederatedData> make_fashion_mnist(const Options& options) {
  return make_like_mnist(options, "fashion_mnist", "FashionMNIST/raw");
}

std::unique_ptr<FederatedData> make_emnist(const Options& options) {
  const std::string& chosen = options.text("data.emnist.split");
  const EmnistSplit& split = *std::ranges::find(kEmnistSplits, chosen, &EmnistSplit::name);
  const std::string begin = "emnist-" + chosen + "-";
  IdxFileNames names{
      data_path(options, "emnist"), begin + "train", begin + "test",
      "torchvision.datasets.EMNIST(DIR, split=..., download=True) downloads it, data.path = DIR names "
      "the folder"};
  names.folder = find_idx_folder(names, {"", "EMNIST/raw", "raw", "gzip"});
  auto parts = load_train_and_test(names);
  for (IdxSplit* const part : {&parts.first, &parts.second}) {
    transpose_images(*part);
    for (std::int32_t& label : part->labels) {
      label -= split.first_label;
      if (label < 0 || label >= split.classes)
        throw FileError(names.folder.string() + ": label " + std::to_string(label + split.first_label) +
                        "; data.emnist.split = " + chosen + " has " + std::to_string(split.first_label) +
                        " to " + std::to_string(split.first_label + split.classes - 1));
    }
  }
  return divide_among_clients(options, "emnist", std::move(parts), split.classes);
}

}  // namespace gossamer
