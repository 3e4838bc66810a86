#include "models/files/weight_files.h"

#include <caffe2/serialize/inline_container.h>
#include <torch/types.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <sstream>
#include <string_view>

#include "core/error.h"
#include "core/files.h"
#include "core/system/file_mapping.h"
#include "core/system/input_memory.h"
#include "core/tensors/safetensors.h"
#include "models/exported/exported_archive.h"
#include "models/files/model_file.h"
#include "models/files/state_dict.h"
#include "models/files/weight_names.h"

namespace gossamer {
namespace {

struct StoredType {
  std::string_view in_pickle, in_safetensors;
  at::ScalarType type;
};
constexpr std::array<StoredType, 10> kStoredTypes{{
    {"FloatStorage", "F32", at::kFloat},
    {"HalfStorage", "F16", at::kHalf},
    {"BFloat16Storage", "BF16", at::kBFloat16},
    {"DoubleStorage", "F64", at::kDouble},
    {"LongStorage", "I64", at::kLong},
    {"IntStorage", "I32", at::kInt},
    {"ShortStorage", "I16", at::kShort},
    {"CharStorage", "I8", at::kChar},
    {"ByteStorage", "U8", at::kByte},
    {"BoolStorage", "BOOL", at::kBool},
}};

at::ScalarType stored_type(const std::string& path, const std::string& tensor, const std::string& type) {
  for (const StoredType& known : kStoredTypes) {
    if (type == known.in_pickle || type == known.in_safetensors) return known.type;
  }
  throw FileError(path + ": tensor " + tensor + " has the type " + type +
                  "; floats of 16, 32 and 64 bits, integers and booleans are accepted");
}

at::Tensor read_storage(caffe2::serialize::PyTorchStreamReader& archive, const PickledTensor& entry,
                        at::ScalarType type) {
  auto [data, size] = archive.getRecord("data/" + entry.record);
  const auto held = std::make_shared<at::DataPtr>(std::move(data));
  const auto elements = static_cast<std::int64_t>(size / at::elementSize(type));
  return at::from_blob(
      held->get(), {elements}, [held](void*) {}, type);
}

// Returns a tensor that views the mapped bytes, or a copy if they are not aligned.
at::Tensor mapped_tensor(const std::shared_ptr<const FileMapping>& file, std::span<const std::byte> bytes,
                         at::IntArrayRef sizes, at::ScalarType type) {
  if (reinterpret_cast<std::uintptr_t>(bytes.data()) % at::elementSize(type) == 0)
    return at::from_blob(
        const_cast<std::byte*>(bytes.data()), sizes, [file](void*) {}, type);
  at::Tensor tensor = at::empty(sizes, type);
  std::ranges::copy(bytes.first(tensor.nbytes()), static_cast<std::byte*>(tensor.data_ptr()));
  return tensor;
}

using StorageReader =
    std::function<at::Tensor(caffe2::serialize::PyTorchStreamReader&, const PickledTensor&, at::ScalarType)>;

NamedTensors read_pickled_weights(const std::string& path, std::istream& bytes, const StorageReader& reader) {
  if (exported::is_exported_file(path))
    throw FileError(path +
                    ": is a file of torch.export, which belongs in model.file; a run saves the trained "
                    "module as model.pt");
  check_records(path, bytes);
  std::unique_ptr<caffe2::serialize::PyTorchStreamReader> archive;
  std::vector<PickledTensor> table;
  try {
    archive = std::make_unique<caffe2::serialize::PyTorchStreamReader>(&bytes);
    const auto [data, size] = archive->getRecord("data.pkl");
    table = unpickle_state_dict({static_cast<const std::byte*>(data.get()), size});
  } catch (const std::runtime_error& error) {
    throw FileError(path + ": " + error.what() + "; a state_dict as torch.save() writes it is accepted");
  } catch (const std::exception&) {
    throw FileError(path + ": is not a state_dict as torch.save() writes it, or is cut short");
  }
  NamedTensors found;
  std::map<std::pair<std::string, at::ScalarType>, at::Tensor> storages;  // tensors may share a storage
  for (const PickledTensor& entry : table) {
    const at::ScalarType type = stored_type(path, entry.name, entry.storage_type);
    at::Tensor& storage = storages[{entry.record, type}];
    try {
      if (!storage.defined()) storage = reader(*archive, entry, type);
      TORCH_CHECK(storage.numel() == entry.storage_elements);
      found.emplace_back(entry.name, storage.as_strided(entry.sizes, entry.strides, entry.offset));
    } catch (const std::exception&) {
      throw FileError(path + ": tensor " + entry.name + " is missing or cut short");
    }
  }
  return found;
}

std::string type_and_shape(const at::Tensor& tensor) {
  std::ostringstream text;
  text << c10::toString(tensor.scalar_type()) << ' ' << tensor.sizes();
  return text.str();
}

[[noreturn]] void refuse_differing_tied_tensors(const std::string& path, const std::string& one,
                                                const std::string& other) {
  throw FileError(path + ": tensors " + one + " and " + other + " differ, but the model ties them");
}

void check_tensor_fits_slot(const std::string& path, const std::string& name, const at::Tensor& source,
                            const WeightSlot& slot) {
  if (source.sizes() != slot.tensor.sizes() || source.is_floating_point() != slot.tensor.is_floating_point())
    throw FileError(path + ": tensor " + name + " is " + type_and_shape(source) + ", but the model's is " +
                    type_and_shape(slot.tensor));
  if (slot.rule == WeightSlot::Rule::fixed && !has_stored_values(slot.tensor, source))
    throw FileError(path + ": " + differs_from_module_clause(name));
}

// Returns the slots of the last trained matrix and its like, such as its bias, if the file has them with
// another number of rows.
std::vector<std::size_t> slots_of_new_head(const NamedTensors& found, const std::vector<WeightSlot>& slots,
                                           const std::vector<std::optional<std::size_t>>& places) {
  std::vector<std::size_t> resized;
  std::optional<std::size_t> last;
  for (std::size_t i = 0; i < slots.size(); ++i) {
    if (slots[i].rule != WeightSlot::Rule::needed || !places[i]) continue;
    const at::IntArrayRef ours = slots[i].tensor.sizes(), theirs = found[*places[i]].second.sizes();
    if (ours.size() > 1 && slots[i].tensor.requires_grad()) last = i;
    if (!ours.empty() && !theirs.empty() && ours[0] != theirs[0] && ours.slice(1) == theirs.slice(1))
      resized.push_back(i);
  }
  if (!last || !std::ranges::contains(resized, *last)) return {};
  std::erase_if(resized,
                [&](std::size_t i) { return slots[i].tensor.size(0) != slots[*last].tensor.size(0); });
  return resized;
}

}  // namespace

bool is_safetensors_file(const std::string& path) {
  constexpr std::uint64_t kTelling = 9;
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(path, ignored)) return false;
  const InputFile file(path);
  std::string first(std::min(file.size(), kTelling), '\0');
  file.read(0, std::as_writable_bytes(std::span(first)));
  return begins_like_safetensors(first) || path.ends_with(".safetensors");
}

std::string read_weights_file(const std::string& path) {
  require_memory(path, InputFile(path).size());
  return read_file(path);
}

std::map<std::string, ZipMember> archive_records(const std::string& path, std::istream& archive) {
  std::map<std::string, ZipMember> records;
  for (const ZipMember& record : list_zip(path, archive))
    records[record.name.substr(record.name.find('/') + 1)] = record;
  return records;
}

NamedTensors from_safetensors(const std::string& name, std::string_view bytes) {
  NamedTensors found;
  for (const StoredTensor& stored : parse_safetensors(name, bytes).tensors) {
    const at::Tensor tensor = at::empty(stored.shape, stored_type(name, stored.name, stored.type));
    if (!stored.bytes.empty()) std::memcpy(tensor.data_ptr(), stored.bytes.data(), stored.bytes.size());
    found.emplace_back(stored.name, tensor);
  }
  return found;
}

std::string to_safetensors(const NamedTensors& tensors) {
  std::vector<at::Tensor> dense;
  Safetensors content;
  for (const auto& [name, tensor] : tensors) {
    TORCH_CHECK(tensor.defined(), "the tensor ", name, " is undefined");
    const auto known = std::ranges::find(kStoredTypes, tensor.scalar_type(), &StoredType::type);
    TORCH_CHECK(known != kStoredTypes.end(), "the tensor ", name, " has the type ", tensor.scalar_type(),
                "; expected floats, integers or booleans");
    const at::Tensor& values = dense.emplace_back(tensor.detach().cpu().contiguous());
    content.tensors.push_back({name,
                               std::string(known->in_safetensors),
                               values.sizes().vec(),
                               {static_cast<const std::byte*>(values.data_ptr()), values.nbytes()}});
  }
  std::string bytes = safetensors_header(content);
  for (const StoredTensor& tensor : content.tensors)
    bytes.append(reinterpret_cast<const char*>(tensor.bytes.data()), tensor.bytes.size());
  return bytes;
}

NamedTensors read_weights(const std::string& path) {
  if (is_safetensors_file(path)) return from_safetensors(path, read_weights_file(path));
  std::error_code error;
  const std::uintmax_t size = std::filesystem::file_size(path, error);
  std::ifstream bytes;
  if (!error) bytes.open(path, std::ios::binary);
  if (!bytes.is_open()) read_file(path);  // throws with the reason
  require_memory(path, size);
  return read_pickled_weights(path, bytes, read_storage);
}

NamedTensors map_weights(const std::string& path) {
  const auto file = std::make_shared<const FileMapping>(path);
  if (is_safetensors_file(path)) {
    NamedTensors found;
    for (const StoredTensor& stored : parse_safetensors(path, file->text()).tensors) {
      found.emplace_back(stored.name, mapped_tensor(file, stored.bytes, stored.shape,
                                                    stored_type(path, stored.name, stored.type)));
    }
    return found;
  }
  std::ifstream bytes(path, std::ios::binary);
  std::map<std::string, ZipMember> records;
  const auto map_storage = [&](caffe2::serialize::PyTorchStreamReader& archive, const PickledTensor& entry,
                               at::ScalarType type) {
    if (records.empty()) records = archive_records(path, bytes);
    const std::string name = "data/" + entry.record;
    const ZipMember& record = records.at(name);
    if (record.is_deflated) return read_storage(archive, entry, type);
    const std::size_t offset = archive.getRecordOffset(name);
    TORCH_CHECK(offset <= file->bytes().size() && record.size <= file->bytes().size() - offset);
    return mapped_tensor(file, file->bytes().subspan(offset, record.size),
                         {static_cast<std::int64_t>(record.size / at::elementSize(type))}, type);
  };
  return read_pickled_weights(path, bytes, map_storage);
}

bool has_stored_values(const at::Tensor& tensor, const at::Tensor& stored) {
  const auto dense = [](const at::Tensor& x) { return x.layout() == at::kStrided ? x : x.to_dense(); };
  const at::Tensor ours = dense(tensor).to(stored.scalar_type()), theirs = dense(stored);
  return ours.eq(theirs).logical_or(ours.isnan().logical_and(theirs.isnan())).all().item<bool>();
}

std::vector<std::string> fill_slots(const std::string& path, const NamedTensors& found,
                                    std::vector<WeightSlot> slots, NewHead head) {
  const at::NoGradGuard no_grad;
  std::vector<std::string> ours, theirs;
  ours.reserve(slots.size());
  theirs.reserve(found.size());
  for (const WeightSlot& slot : slots) ours.push_back(slot.name);
  for (const auto& entry : found) theirs.push_back(entry.first);
  const std::vector<std::optional<std::size_t>> places = match_weight_names(ours, theirs);
  std::vector<std::string> kept;
  for (const std::size_t i :
       head == NewHead::allowed ? slots_of_new_head(found, slots, places) : std::vector<std::size_t>()) {
    slots[i].rule = WeightSlot::Rule::ignored;
    kept.push_back(slots[i].name);
  }

  std::map<const at::TensorImpl*, std::size_t> sources;
  std::vector<bool> is_used(found.size());
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const std::optional<std::size_t> place = places[i];
    if (!place) continue;
    is_used[*place] = true;
    if (slots[i].rule == WeightSlot::Rule::ignored) continue;
    const auto& [name, source] = found[*place];
    check_tensor_fits_slot(path, name, source, slots[i]);
    const auto [first, is_new] = sources.emplace(slots[i].tensor.unsafeGetTensorImpl(), *place);
    if (!is_new && !has_stored_values(found[first->second].second, source))
      refuse_differing_tied_tensors(path, theirs[first->second], name);
  }
  for (const WeightSlot& slot : slots) {
    if (slot.rule == WeightSlot::Rule::needed && !sources.contains(slot.tensor.unsafeGetTensorImpl()))
      throw FileError(path + ": has no tensor " + slot.name + ", which the model has");
  }
  for (std::size_t i = 0; i < found.size(); ++i) {
    if (!is_used[i] && found[i].second.is_floating_point())
      throw FileError(path + ": holds tensor " + theirs[i] + ", which the model lacks");
  }
  for (const WeightSlot& slot : slots) {
    const auto place = sources.extract(slot.tensor.unsafeGetTensorImpl());
    if (!place || slot.rule == WeightSlot::Rule::fixed) continue;
    const at::Tensor& source = found[place.mapped()].second;
    if (slot.rule != WeightSlot::Rule::frozen || !has_stored_values(slot.tensor, source))
      slot.tensor.copy_(source);
  }
  return kept;
}

}  // namespace gossamer
