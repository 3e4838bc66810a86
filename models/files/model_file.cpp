#include "models/files/model_file.h"

#include <caffe2/serialize/inline_container.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <torch/torch.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <exception>
#include <filesystem>
#include <map>
#include <stdexcept>

#include "core/error.h"
#include "core/files.h"
#include "core/text/printable.h"
#include "datasets/files/zip_file.h"
#include "models/files/state_dict.h"
#include "models/files/weight_files.h"

namespace gossamer {
namespace {

std::string reason() { return std::strerror(errno); }

class File {
 public:
  File(const std::string& path, int flags) : descriptor_(::open(path.c_str(), flags | O_CLOEXEC, 0644)) {}
  ~File() {
    if (descriptor_ >= 0) ::close(descriptor_);
  }
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  bool ok() const { return descriptor_ >= 0; }
  int get() const { return descriptor_; }

 private:
  int descriptor_;
};

bool write_all(int descriptor, const std::string& bytes) {
  std::size_t done = 0;
  while (done < bytes.size()) {
    const ssize_t n = ::write(descriptor, bytes.data() + done, bytes.size() - done);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return false;
    done += static_cast<std::size_t>(n);
  }
  return ::fsync(descriptor) == 0;
}

// The two element types that a model has, under the names that torch.save() gives them.
constexpr const char* kFloatStorage = "FloatStorage";
constexpr const char* kLongStorage = "LongStorage";

std::string storage_name(const at::Tensor& tensor) {
  if (tensor.scalar_type() == at::kFloat) return kFloatStorage;
  if (tensor.scalar_type() == at::kLong) return kLongStorage;
  throw std::logic_error(std::string("no model has tensors of ") + c10::toString(tensor.scalar_type()));
}

}  // namespace

void replace_file(const std::string& path, const std::string& bytes) {
  const std::string temporary = path + ".part";
  {
    const File file(temporary, O_WRONLY | O_CREAT | O_TRUNC);
    if (!file.ok()) throw RunError(path + ": cannot be written: " + reason());
    if (!write_all(file.get(), bytes)) {
      const std::string why = reason();
      ::unlink(temporary.c_str());
      throw RunError(path + ": cannot be written: " + why);
    }
  }
  if (::rename(temporary.c_str(), path.c_str()) != 0) {
    const std::string why = reason();
    ::unlink(temporary.c_str());
    throw RunError(path + ": cannot be written: " + why);
  }
  if (!sync_folder(std::filesystem::path(path).parent_path()))
    throw RunError(path + ": cannot be written: " + reason());
}

std::string read_file(const std::string& path) {
  const File file(path, O_RDONLY);
  struct stat status {};
  if (!file.ok() || ::fstat(file.get(), &status) != 0)
    throw FileError(path + ": cannot be read: " + reason());
  if (!S_ISREG(status.st_mode)) throw FileError(path + ": is not a regular file");
  std::string bytes(static_cast<std::size_t>(status.st_size), '\0');
  std::size_t done = 0;
  while (done < bytes.size()) {
    const ssize_t n = ::read(file.get(), bytes.data() + done, bytes.size() - done);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) throw FileError(path + ": cannot be read: " + reason());
    if (n == 0) throw FileError(path + ": shrank while it was read");
    done += static_cast<std::size_t>(n);
  }
  return bytes;
}

void check_records(const std::string& path, std::istream& archive) {
  std::vector<ZipMember> records;
  try {
    records = list_zip(path, archive);
  } catch (const FileError&) {
    // The caller's refusal names the kind of file that it expects.
  }
  std::map<std::string_view, std::uint32_t> checksums;
  for (const ZipMember& record : records) {
    // libtorch would take either, depending on the other names.
    if (checksums.emplace(record.name, record.crc).first->second != record.crc)
      throw FileError(path + ": has two different records " +
                      printable(record.name) + "; save the model anew");
    // After torch.serialization.set_crc32_options(False) the checksums are 0.
    if (record.crc != 0) check_zip_member(path, archive, record);
  }
  archive.clear();
  archive.seekg(0);
}

void save_state_dict(const std::string& path, const NamedTensors& state) {
  AtomicFile file(path);
  std::exception_ptr failure;  // which C code between here and there would not let pass
  caffe2::serialize::PyTorchStreamWriter archive([&](const void* data, std::size_t size) {
    try {
      if (!failure) file.append({static_cast<const std::byte*>(data), size});
    } catch (const RunError&) {
      failure = std::current_exception();
    }
    return size;
  });
  std::vector<PickledTensor> table;
  for (const auto& [name, tensor] : state) {
    const at::Tensor whole = tensor.detach().contiguous();
    PickledTensor entry{name, storage_name(whole), std::to_string(table.size()), whole.numel(),
                        0,    whole.sizes().vec(), whole.strides().vec()};
    archive.writeRecord("data/" + entry.record, whole.data_ptr(), whole.nbytes());
    table.push_back(std::move(entry));
  }
  const std::string pickle = pickle_state_dict(table);
  archive.writeRecord("data.pkl", pickle.data(), pickle.size());
  archive.writeEndOfFile();
  if (failure) std::rethrow_exception(failure);
  file.commit();
}

std::vector<std::string> load_state_dict(const std::string& path, const NamedTensors& state, NewHead head) {
  std::vector<WeightSlot> slots;
  for (const auto& [name, tensor] : state) {
    // The program's safetensors files lack the counters of batch norms.
    slots.push_back(
        {name, tensor, tensor.is_floating_point() ? WeightSlot::Rule::needed : WeightSlot::Rule::optional});
  }
  return fill_slots(path, read_weights(path), slots, head);
}

}  // namespace gossamer
