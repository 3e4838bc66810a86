#include "models/exported/exported_archive.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <string_view>
#include <utility>

#include "core/error.h"
#include "core/system/input_memory.h"

namespace gossamer::exported {
namespace {

constexpr std::string_view kFormatRecord = "archive_format";

bool is_format_record(const ZipMember& record) {
  return std::string_view(record.name).substr(record.name.rfind('/') + 1) == kFormatRecord;
}

// Returns whether a record is the graph of an archive from before PyTorch 2.8.
bool is_old_format_graph(const ZipMember& record) {
  return record.name == "serialized_exported_program.json";
}

}  // namespace

bool is_exported_file(const std::string& path) {
  if (std::error_code ignored; !std::filesystem::is_regular_file(path, ignored)) return false;
  std::ifstream bytes(path, std::ios::binary);
  try {
    const std::vector<ZipMember> records = list_zip(path, bytes);
    return std::ranges::any_of(records, is_format_record) ||
           std::ranges::any_of(records, is_old_format_graph);
  } catch (const FileError&) {
    return bytes.is_open() && path.ends_with(".pt2");
  }
}

Archive::Archive(std::string path, std::istream& bytes) : path_(std::move(path)), bytes_(bytes) {
  try {
    list_records();
    within_memory(path_, [&] { read_program(); });
    check_tensors(program_);
    if (evaluation_) check_tensors(*evaluation_);
  } catch (const Refusal& refusal) {
    throw FileError(path_ + ": " + refusal.what());
  }
}

void Archive::list_records() {
  const std::vector<ZipMember> records = list_zip(path_, bytes_);
  const auto format = std::ranges::find_if(records, is_format_record);
  if (format == records.end()) throw Refusal(kPickledWeights);
  const std::string folder = format->name.substr(0, format->name.size() - kFormatRecord.size());
  for (const ZipMember& record : records) {
    if (record.name.starts_with(folder) &&
        !records_.emplace(record.name.substr(folder.size()), record).second)
      throw Refusal("has two records " + printable_name(record.name) + "; export the module again");
  }
}

// Returns a record's content; empty if it is missing.
std::string Archive::text_record(const std::string& name) const {
  constexpr std::uint64_t kLongest = std::uint64_t{128} << 20U;
  const auto record = records_.find(name);
  if (record == records_.end()) return {};
  const std::vector<std::uint8_t> bytes = read_zip_member(path_, bytes_, record->second, kLongest);
  return {bytes.begin(), bytes.end()};
}

void Archive::read_program() {
  if (const std::string version = text_record("archive_version"); version != "0")
    throw Refusal(
        "has version '" + printable_name(version) +
        "' of the archive of torch.export; version 0 is accepted, so export it with PyTorch 2.9 to 2.16");
  if (text_record("byteorder") == "big")
    throw Refusal("has big-endian tensors; export it on a little-endian machine");
  if (!records_.contains("models/model.json"))
    throw Refusal(
        "has no graph named model, as in a package of AOTInductor; write it with torch.export.save()");
  const auto program_in = [&](const std::string& folder) {
    Program program = parse_program(text_record(folder + "models/model.json"),
                                    text_record("data/weights/model_weights_config.json"),
                                    text_record(folder + "data/constants/model_constants_config.json"));
    for (Tensor& tensor : program.tensors) {
      if (tensor.role == Tensor::Role::constant) tensor.record.insert(0, folder);
    }
    return program;
  };
  program_ = program_in("");
  if (const std::string folder = "gossamer/evaluation/"; records_.contains(folder + "models/model.json"))
    evaluation_ = program_in(folder);
}

void Archive::check_tensors(const Program& program) const {
  constexpr std::uint64_t kBeyondAnyMemory = std::uint64_t{1} << 48U;
  std::uint64_t memory = 0;
  std::set<std::string> counted;
  for (const Tensor& tensor : program.tensors) {
    const auto record = records_.find(tensor.record);
    if (record == records_.end() || record->second.size < tensor.record_bytes)
      throw Refusal("lacks values of its tensor " + printable_name(tensor.name) +
                    "; export a module with real weights, whose forward() does not use .data");
    if (counted.insert(tensor.record).second) memory += std::min(record->second.size, kBeyondAnyMemory);
    // An expand()ed tensor outgrows its record.
    if (tensor.bytes > tensor.record_bytes) memory += tensor.bytes;
  }
  require_memory(path_, memory);
}

std::vector<std::uint8_t> Archive::read_tensor_record(const Tensor& tensor) const {
  const ZipMember& record = records_.at(tensor.record);
  return read_zip_member(path_, bytes_, record, record.size);
}

}  // namespace gossamer::exported
