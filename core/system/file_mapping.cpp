#include "core/system/file_mapping.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "core/error.h"
#include "core/files.h"
#include "core/system/input_memory.h"

namespace gossamer {

FileMapping::FileMapping(const std::string& name) {
  const InputFile file(name);
  map(name, file.descriptor(), {0, file.size()}, Access::read);
}

FileMapping::FileMapping(const std::string& name, int descriptor, Range range, Access access) {
  map(name, descriptor, range, access);
}

FileMapping::~FileMapping() {
  if (!pages_.empty()) ::munmap(pages_.data(), pages_.size());
}

void FileMapping::map(const std::string& name, int descriptor, Range range, Access access) {
  struct stat status {};
  const std::uint64_t length =
      ::fstat(descriptor, &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
  if (range.offset > length || range.size > length - range.offset) throw FileError(name + ": is cut short");
  if (range.size == 0) return;
  const std::uint64_t before = range.offset % static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  void* const address =
      ::mmap(nullptr, before + range.size, access == Access::read ? PROT_READ : PROT_READ | PROT_WRITE,
             MAP_PRIVATE, descriptor, static_cast<off_t>(range.offset - before));
  if (address == MAP_FAILED) {
    if (errno == ENOMEM) throw_file_exceeds_memory(name);
    throw FileError(name + ": cannot be mapped: " + std::strerror(errno));
  }
  pages_ = {static_cast<std::byte*>(address), before + range.size};
  bytes_ = pages_.subspan(before);
}

}  // namespace gossamer
