#pragma once

#include <cstdint>
#include <istream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "datasets/files/zip_file.h"
#include "models/exported/exported_program.h"

namespace gossamer::exported {

// Returns whether this is a torch.export file: by its content, or by the extension .pt2 if it is damaged.
bool is_exported_file(const std::string& path);

// A file of torch.export.save(). Its pickles, such as the example inputs, are never read. Throws FileError.
class Archive {
 public:
  // `bytes` must outlive the archive. Checks that each tensor lies inside its record, and all fit in memory.
  Archive(std::string path, std::istream& bytes);

  const Program& program() const noexcept { return program_; }
  // Returns the evaluation graph that gossamer.torch.save() adds. It shares all tensors but its constants.
  const std::optional<Program>& evaluation() const noexcept { return evaluation_; }
  std::vector<std::uint8_t> read_tensor_record(const Tensor& tensor) const;

 private:
  void list_records();
  std::string text_record(const std::string& name) const;
  void read_program();
  void check_tensors(const Program& program) const;

  std::string path_;
  std::istream& bytes_;
  std::map<std::string, ZipMember> records_;  // the members, by their names inside the archive's folder
  Program program_;
  std::optional<Program> evaluation_;
};

}  // namespace gossamer::exported
