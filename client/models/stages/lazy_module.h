#pragma once

#include <torch/csrc/jit/api/module.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/files.h"
#include "core/system/file_mapping.h"

// TorchScript modules whose weights stay in their file until somebody needs them.
namespace gossamer {

// Checks a module's file and keeps all of it but the large tensors. Throws FileError.
class ModuleFile {
 public:
  explicit ModuleFile(std::string path);

 private:
  friend class LazyModule;
  void leave_out_large_records();

  std::string path_;
  std::shared_ptr<const InputFile> file_;
  std::string archive_;  // in which a large tensor is its index in large_; empty if the file is read whole
  std::vector<FileMapping::Range> large_;
};

// A module whose large parameters of 32-bit floats have a shape, but no elements: reading them before
// attach() is undefined. Throws FileError.
class LazyModule {
 public:
  explicit LazyModule(const ModuleFile& file);

  const torch::jit::Module& module() const noexcept { return module_; }
  // Both hold for all tensors of this one's storage, and do nothing for one that always has its elements.
  // detach() forgets changes.
  void attach(const at::Tensor& tensor, FileMapping::Access access = FileMapping::Access::private_copy) const;
  void detach(const at::Tensor& tensor) const;

 private:
  struct Absent {
    c10::Storage storage;
    FileMapping::Range range;
  };
  void map(const Absent& absent, FileMapping::Access access) const;

  std::string path_;
  std::shared_ptr<const InputFile> file_;
  torch::jit::Module module_;
  std::map<const void*, Absent> absent_;  // by memory_of()
};

// Equal for tensors of one storage.
const void* memory_of(const at::Tensor& tensor);
// Those in its lists, tuples, dictionaries and objects, too.
std::vector<at::Tensor> tensors_in(const c10::IValue& value);

}  // namespace gossamer
