#pragma once

#include <torch/csrc/jit/api/module.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/files.h"
#include "core/system/file_mapping.h"

// TorchScript modules whose weights stay in their file until they are needed.
namespace gossamer {

// A validated TorchScript file, held in memory except for its large tensors. Throws FileError.
class ModuleFile {
 public:
  explicit ModuleFile(std::string path);

 private:
  friend class LazyModule;
  void leave_out_large_records();

  std::string path_;
  std::shared_ptr<const InputFile> file_;
  // The file, with indices into large_ in place of its large tensors; empty if it is read whole.
  std::string archive_;
  std::vector<FileMapping::Range> large_;
};

// A module whose large parameters of 32-bit floats have a shape, but no elements: reading them before
// attach() is undefined. Throws FileError.
class LazyModule {
 public:
  explicit LazyModule(const ModuleFile& file);

  const torch::jit::Module& module() const noexcept { return module_; }
  // Map a tensor's elements from the file, and unmap them, which discards changes. Both affect all tensors of
  // the same storage, and do nothing for a tensor that is always loaded.
  void attach(const at::Tensor& tensor, FileMapping::Access access = FileMapping::Access::private_copy) const;
  void detach(const at::Tensor& tensor) const;

 private:
  struct LazyStorage {
    c10::Storage storage;
    FileMapping::Range range;
  };
  void map(const LazyStorage& absent, FileMapping::Access access) const;

  std::string path_;
  std::shared_ptr<const InputFile> file_;
  torch::jit::Module module_;
  std::map<const void*, LazyStorage> absent_;  // the lazily loaded storages, by storage_identity()
};

// Returns an id of the tensor's storage, equal for tensors that share it.
const void* storage_identity(const at::Tensor& tensor);
// Returns the tensors in a value, including those in its lists, tuples, dictionaries and objects.
std::vector<at::Tensor> tensors_in(const c10::IValue& value);

}  // namespace gossamer
