#include "models/torchscript/script_file.h"

#include <torch/csrc/jit/serialization/import.h>
#include <torch/version.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>
#include <string_view>

#include "core/error.h"
#include "datasets/files/zip_file.h"
#include "models/exported/exported_archive.h"
#include "models/exported/exported_module.h"
#include "models/files/model_file.h"
#include "models/torch_reason.h"
#include "models/torchscript/newer_operators.h"

namespace gossamer {
namespace {

// The limit on operator stubs, each of which costs another attempt to load.
constexpr std::size_t kMostStubs = 32;

bool archive_has_record(const std::string& path, std::string_view ending) {
  std::ifstream archive(path, std::ios::binary);
  try {
    return std::ranges::any_of(list_zip(path, archive),
                               [&](const ZipMember& record) { return record.name.ends_with(ending); });
  } catch (const FileError&) {
    return false;
  }
}

// Returns the operator's name that follows `lead` in a compiler message; empty if there is none.
std::string operator_name_after(std::string_view message, std::string_view lead) {
  const std::size_t found = message.find(lead);
  if (found == std::string_view::npos) return {};
  message.remove_prefix(found + lead.size());
  return std::string(message.substr(
      0, message.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_:")));
}

std::string why_module_fails(const std::string& path, const std::exception& error) {
  const std::string message = error.what();  // copied, as the next what() of a compiler error frees it
  if (archive_has_record(path, "/data.pkl") && !is_module_file(path))
    return "is a file of torch.save(), not of torch.export.save() or TorchScript; a state_dict belongs in "
           "model.initial";
  if (const std::string unknown = operator_name_after(message, "Unknown builtin op: "); !unknown.empty())
    return lacks_operator_clause(unknown);
  // A call of a stub fails to compile with keywords or several results; the message then quotes the call.
  for (const std::string& stub : operator_stubs()) {
    if (message.contains('.' + stub.substr(stub.find("::") + 2) + '(')) return lacks_operator_clause(stub);
  }
  // If no overload fits, the compiler's message begins with the schemas that it has tried.
  const std::string reason = torch_reason(error);
  if (reason.starts_with("Arguments for call are not valid") || reason.starts_with("aten::")) {
    if (const std::string changed = operator_name_after(message, "aten::"); !changed.empty())
      return lacks_operator_clause("aten::" + changed + " in a newer form");
  }
  return "is not a TorchScript module of torch.jit.save() that libtorch " TORCH_VERSION " can load: " +
         reason;
}

}  // namespace

torch::jit::Module load_module(const std::string& path) {
  if (exported::is_exported_file(path)) return exported::load_exported_module(path);
  std::istringstream bytes(read_file(path));
  check_records(path, bytes);
  return load_module(path, bytes);
}

torch::jit::Module load_module(const std::string& path, std::istream& bytes) {
  supply_newer_operators();
  for (std::set<std::string> stubs;; bytes.clear(), bytes.seekg(0)) {
    try {
      return torch::jit::load(bytes, at::Device(at::kCPU));
    } catch (const std::exception& error) {
      const std::string unknown = operator_name_after(error.what(), "Unknown builtin op: aten::");
      if (unknown.empty() || unknown.contains(':') || stubs.size() == kMostStubs ||
          !stubs.insert(unknown).second)
        throw FileError(path + ": " + why_module_fails(path, error));
      add_operator_stub("aten::" + unknown);
    }
  }
}

bool is_module_file(const std::string& path) {
  return is_torchscript_file(path) || exported::is_exported_file(path);
}

bool is_torchscript_file(const std::string& path) { return archive_has_record(path, "/constants.pkl"); }

}  // namespace gossamer
