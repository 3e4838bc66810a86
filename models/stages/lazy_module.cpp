// libtorch reads every tensor of a module that it loads. So it gets an archive in which large tensors are
// eight-byte placeholders, and their storages are mapped from the file afterwards.
#include "models/stages/lazy_module.h"

#include <caffe2/serialize/inline_container.h>
#include <torch/torch.h>

#include <cstring>
#include <fstream>
#include <set>
#include <sstream>
#include <string_view>
#include <utility>

#include "core/error.h"
#include "models/files/model_file.h"
#include "models/files/weight_files.h"
#include "models/torchscript/script_file.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kLargeRecord = 1U << 14U;

// Returns whether a record has code that runs while the module loads, and so may read its tensors.
bool needs_tensors_to_load(const std::string& name, std::string_view bytes) {
  const auto has = [&](std::string_view word) { return bytes.contains(word); };
  if (name.ends_with(".py")) return has("__setstate__");
  return name == "data.pkl" && (has("_rebuild_sparse") || has("_rebuild_qtensor") || has("torch.classes"));
}

}  // namespace

ModuleFile::ModuleFile(std::string path) : path_(std::move(path)) {
  if (!is_torchscript_file(path_)) return;  // load_module() reads or refuses it
  file_ = std::make_shared<const InputFile>(path_);
  std::ifstream bytes(path_, std::ios::binary);
  check_records(path_, bytes);
  try {
    leave_out_large_records();
  } catch (const c10::Error&) {
    archive_.clear();
  }
}

void ModuleFile::leave_out_large_records() {
  std::ifstream bytes(path_, std::ios::binary);
  caffe2::serialize::PyTorchStreamReader reader(path_);
  std::string archive;
  caffe2::serialize::PyTorchStreamWriter writer([&](const void* data, std::size_t size) {
    archive.append(static_cast<const char*>(data), size);
    return size;
  });
  writer.setMinVersion(reader.version());
  for (const auto& [name, record] : archive_records(path_, bytes)) {
    if (name == "version" || name == ".data/version") continue;
    if (name.starts_with("data/") && record.size >= kLargeRecord) {
      const std::uint64_t index = large_.size(), offset = reader.getRecordOffset(name);
      if (record.is_deflated || offset % alignof(std::max_align_t) != 0) return;
      large_.push_back({offset, record.size});
      writer.writeRecord(name, &index, sizeof index);
      continue;
    }
    const auto [data, size] = reader.getRecord(name);
    if (needs_tensors_to_load(name, {static_cast<const char*>(data.get()), size})) return;
    // Pads tiny records to 8 bytes: LazyModule reads an index from each whose tensor claims to be large.
    std::string content(static_cast<const char*>(data.get()), size);
    if (name.starts_with("data/") && size < sizeof(std::uint64_t)) content.resize(sizeof(std::uint64_t));
    writer.writeRecord(name, content.data(), content.size());
  }
  writer.writeEndOfFile();
  archive_ = std::move(archive);
}

LazyModule::LazyModule(const ModuleFile& file) : path_(file.path_), file_(file.file_) {
  if (file.archive_.empty()) {
    module_ = load_module(path_);
    return;
  }
  std::istringstream bytes(file.archive_);
  module_ = load_module(path_, bytes);
  const auto refuse = [&] { throw FileError(path_ + ": is damaged: its tensors do not fit its records"); };
  std::set<std::uint64_t> claimed;
  for (const at::Tensor& tensor : tensors_in(module_._ivalue())) {
    if (!tensor.has_storage() || tensor.storage().nbytes() < kLargeRecord ||
        absent_.contains(storage_identity(tensor)))
      continue;
    std::uint64_t index = 0;
    std::memcpy(&index, tensor.storage().data_ptr().get(), sizeof index);
    if (index >= file.large_.size() || file.large_[index].size < tensor.storage().nbytes() ||
        !claimed.insert(index).second)
      refuse();
    absent_[storage_identity(tensor)] = {tensor.storage(), file.large_[index]};
    detach(tensor);
  }
  // Every placeholder must be claimed, or a tensor would have an index in place of its elements.
  if (claimed.size() != file.large_.size()) refuse();
  // Only the weights stay lazy, since the module's checks read all other tensors.
  std::set<const void*> weights;
  for (const at::Tensor& parameter : module_.parameters()) {
    if (parameter.scalar_type() == at::kFloat) weights.insert(storage_identity(parameter));
  }
  std::set<std::string> names;
  for (const auto& parameter : module_.named_parameters()) names.insert(parameter.name);
  for (const auto& attribute : module_.named_attributes()) {
    if (attribute.value.isModule() || names.contains(attribute.name)) continue;
    for (const at::Tensor& tensor : tensors_in(attribute.value)) {
      // A weight that another attribute shares is loaded now, unless it is whole and in a list, as recurrent
      // layers keep their parameters.
      if (!attribute.value.isList() || !tensor.has_storage() || tensor.nbytes() != tensor.storage().nbytes())
        weights.erase(storage_identity(tensor));
    }
  }
  for (auto entry = absent_.begin(); entry != absent_.end();) {
    const bool stays_absent = weights.contains(entry->first);
    if (!stays_absent) map(entry->second, FileMapping::Access::private_copy);
    entry = stays_absent ? std::next(entry) : absent_.erase(entry);
  }
}

void LazyModule::map(const LazyStorage& absent, FileMapping::Access access) const {
  auto mapping = std::make_unique<FileMapping>(path_, file_->descriptor(), absent.range, access);
  void* const address = mapping->bytes().data();
  const c10::DeleterFnPtr unmap = [](void* context) {
    const std::unique_ptr<FileMapping> owned(static_cast<FileMapping*>(context));
  };
  absent.storage.set_data_ptr_noswap({address, mapping.release(), unmap, at::kCPU});
}

void LazyModule::attach(const at::Tensor& tensor, FileMapping::Access access) const {
  if (const auto found = absent_.find(storage_identity(tensor)); found != absent_.end())
    map(found->second, access);
}

void LazyModule::detach(const at::Tensor& tensor) const {
  if (const auto found = absent_.find(storage_identity(tensor)); found != absent_.end())
    found->second.storage.set_data_ptr_noswap({});
}

const void* storage_identity(const at::Tensor& tensor) {
  if (!tensor.has_storage()) return tensor.unsafeGetTensorImpl();
  return tensor.storage().unsafeGetStorageImpl();
}

std::vector<at::Tensor> tensors_in(const c10::IValue& value) {
  std::vector<at::Tensor> tensors;
  value.visit([&](const c10::IValue& part) {
    if (part.isTensor() && part.toTensor().defined()) tensors.push_back(part.toTensor());
    return false;
  });
  return tensors;
}

}  // namespace gossamer
