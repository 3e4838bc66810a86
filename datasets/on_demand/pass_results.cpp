#include "datasets/on_demand/pass_results.h"

#include "core/checkpoint.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/run_kind.h"
#include "datasets/splits/content_split.h"

namespace gossamer {
namespace {

constexpr const char* kPassesFile = "data.passes";

}  // namespace

PassResults::PassResults(const Options& options)
    : is_kept_(!is_private_run(options) && !splits_by_content(options)) {
  if (!is_kept_ || options.schema().find("run.resume") == nullptr || !options.flag("run.resume")) return;
  const std::filesystem::path file = resumed_folder(options) / kPassesFile;
  if (std::error_code ignored; !std::filesystem::exists(file, ignored)) return;
  try {
    const CheckpointReader reader(file);
    checksum_ = reader.pod<std::uint64_t>("checksum");
    for (const std::string& name : reader.names()) {
      const auto bytes = reader.section(name);
      stored_[name].assign(bytes.begin(), bytes.end());
    }
  } catch (const FileError& error) {
    log_warning(std::string(error.what()) + "; the data is measured again");
  }
}

PassResults::Bytes PassResults::cached_bytes(const std::string& name,
                                             const std::function<std::span<const std::byte>()>& compute) {
  std::unique_lock lock(mutex_);
  used_.insert(stored_.extract(name));
  if (const auto known = used_.find(name); known != used_.end()) return known->second;
  lock.unlock();
  const auto bytes = compute();
  lock.lock();
  return used_[name] = Bytes(bytes.begin(), bytes.end());
}

void PassResults::check(std::uint64_t checksum) {
  const std::scoped_lock lock(mutex_);
  if (checksum != checksum_) stored_.clear();
  checksum_ = checksum;
}

void PassResults::save(const std::filesystem::path& folder) const {
  const std::scoped_lock lock(mutex_);
  if (!is_kept_ || used_.empty()) return;
  CheckpointWriter writer;
  writer.add_pod("checksum", checksum_);
  for (const auto& [name, bytes] : used_) writer.add(name, bytes);
  writer.commit(folder / kPassesFile);
}

}  // namespace gossamer
