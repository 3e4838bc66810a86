#include "core/tensors/safetensors.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/system/input_memory.h"

namespace gossamer {
namespace {

constexpr std::size_t kHeaderLengthBytes = sizeof(std::uint64_t);
constexpr std::uint64_t kLongestTensorHeader = 100'000'000;  // the format's own limit
constexpr std::uint64_t kParsedBytesPerByte = 80;            // memory per byte of parsed JSON, at worst
constexpr const char* kMetadataEntry = "__metadata__";

// Returns the size of an element of this safetensors type; 0 for an unknown type.
std::uint64_t stored_element_bytes(std::string_view type) {
  if (type == "BOOL" || type == "U8" || type == "I8" || type.starts_with("F8_")) return 1;
  if (type == "U16" || type == "I16" || type == "F16" || type == "BF16") return 2;
  if (type == "U32" || type == "I32" || type == "F32") return 4;
  if (type == "U64" || type == "I64" || type == "F64") return 8;
  return 0;
}

bool is_list_of_counts(const nlohmann::json& list) {
  return list.is_array() && std::all_of(list.begin(), list.end(), [](const nlohmann::json& count) {
           return count.is_number_unsigned() &&
                  count.get<std::uint64_t>() <= std::uint64_t{std::numeric_limits<std::int64_t>::max()};
         });
}

StoredTensor stored_tensor(const std::string& file, const std::string& name, const nlohmann::json& entry,
                           std::span<const std::byte> data) {
  const auto fault = [&](const std::string& why) { return FileError(file + ": tensor " + name + " " + why); };
  const auto type = entry.find("dtype"), shape = entry.find("shape"), offsets = entry.find("data_offsets");
  if (type == entry.end() || shape == entry.end() || offsets == entry.end() || !type->is_string() ||
      !is_list_of_counts(*shape) || !is_list_of_counts(*offsets) || offsets->size() != 2)
    throw fault("has an invalid entry; expected dtype, shape and data_offsets");
  StoredTensor tensor{name, type->get<std::string>(), shape->get<std::vector<std::int64_t>>(), {}};
  std::uint64_t size = stored_element_bytes(tensor.type);
  if (size == 0) throw fault("has the unknown type " + tensor.type);
  for (const std::int64_t extent : tensor.shape) {
    if (__builtin_mul_overflow(size, static_cast<std::uint64_t>(extent), &size)) throw fault("is too large");
  }
  const auto begin = offsets->at(0).get<std::uint64_t>(), end = offsets->at(1).get<std::uint64_t>();
  if (end < begin || end - begin != size) throw fault("has other offsets than its shape needs");
  if (end > data.size()) throw fault("ends behind the file, which is cut short");
  tensor.bytes = data.subspan(begin, size);
  return tensor;
}

}  // namespace

bool begins_like_safetensors(std::string_view bytes) noexcept {
  // Expect a 64-bit header length below 4 GB, which text files lack, and then '{'. Exclude zip archives.
  return bytes.size() > kHeaderLengthBytes && bytes.substr(4, 5) == std::string_view("\0\0\0\0{", 5) &&
         !bytes.starts_with("PK\x03\x04");
}

Safetensors parse_safetensors(const std::string& file, std::string_view bytes) {
  if (!begins_like_safetensors(bytes)) throw FileError(file + ": is not a safetensors file");
  std::uint64_t length = 0;
  std::memcpy(&length, bytes.data(), sizeof length);
  bytes.remove_prefix(kHeaderLengthBytes);
  if (length > std::min<std::uint64_t>(bytes.size(), kLongestTensorHeader))
    throw FileError(file + ": its header of " + std::to_string(length) + " bytes is " +
                    (length > bytes.size() ? "cut short" : "too long"));
  require_memory(file, length * kParsedBytesPerByte);
  const auto header = nlohmann::json::parse(bytes.substr(0, length), nullptr, /*allow_exceptions=*/false);
  if (!header.is_object()) throw FileError(file + ": its header is damaged; expected a JSON object");
  const auto data = std::as_bytes(std::span(bytes.substr(length)));

  Safetensors content;
  for (auto entry = header.begin(); entry != header.end(); ++entry) {
    if (entry.key() != kMetadataEntry) {
      content.tensors.push_back(stored_tensor(file, entry.key(), *entry, data));
    } else if (entry->is_object() &&
               std::all_of(entry->begin(), entry->end(),
                           [](const nlohmann::json& value) { return value.is_string(); })) {
      content.metadata = entry->get<std::map<std::string, std::string>>();
    } else if (!entry->is_null()) {
      throw FileError(file + ": its metadata is damaged; expected strings");
    }
  }
  std::ranges::stable_sort(content.tensors, {}, [](const StoredTensor& tensor) {
    return std::pair(tensor.bytes.data(), tensor.bytes.size());
  });
  std::size_t covered = 0;
  for (const StoredTensor& tensor : content.tensors) {
    if (tensor.bytes.data() != data.data() + covered)
      throw FileError(file + ": tensor " + tensor.name + " overlaps another one, or leaves a gap");
    covered += tensor.bytes.size();
  }
  if (covered != data.size())
    throw FileError(file + ": has " + std::to_string(data.size() - covered) +
                    " bytes behind its last tensor");
  return content;
}

std::string safetensors_header(const Safetensors& content) {
  nlohmann::json header = nlohmann::json::object();
  if (!content.metadata.empty()) header[kMetadataEntry] = content.metadata;
  std::uint64_t offset = 0;
  for (const StoredTensor& tensor : content.tensors) {
    nlohmann::json& entry = header[tensor.name];
    entry["dtype"] = tensor.type;
    entry["shape"] = tensor.shape;
    entry["data_offsets"] = std::vector<std::uint64_t>{offset, offset + tensor.bytes.size()};
    offset += tensor.bytes.size();
  }
  std::string text = header.dump();
  // Readers that map the file need aligned elements.
  text.append((kHeaderLengthBytes - text.size() % kHeaderLengthBytes) % kHeaderLengthBytes, ' ');
  const std::uint64_t length = text.size();
  return std::string(reinterpret_cast<const char*>(&length), sizeof length) + text;
}

void write_safetensors(const std::filesystem::path& path, const Safetensors& content) {
  const std::string header = safetensors_header(content);
  AtomicFile file(path);
  file.append(std::as_bytes(std::span(header)));
  for (const StoredTensor& tensor : content.tensors) file.append(tensor.bytes);
  file.commit();
}

}  // namespace gossamer
