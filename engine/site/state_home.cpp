#include "engine/site/state_home.h"

#include <unistd.h>
#include <set>

#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "client/state/state_folder.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/site_ledger.h"
#include "core/text/parsing.h"
#include "engine/fleet/security.h"
#include "engine/site/budget.h"
#include "engine/site/hashes.h"
#include "engine/site/notices.h"
#include "engine/site/site.h"

namespace gossamer {
namespace {

constexpr const char* kStateDirKey = "client.state_dir";

std::filesystem::path path_in_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::filesystem::path make_state_dir(const Options& options, const RunDescription& run,
                                     const std::string& data) {
  if (state_home().empty()) throw RunError("HOME is not set");
  std::filesystem::path folder = default_state_dir(options, run, data);
  std::error_code ignored;
  std::filesystem::rename(state_home() / (std::to_string(options.digest()) + '-' + options.raw("client.id")),
                          folder, ignored);  // adopts the states of 0.4.0
  make_folder(folder);
  std::filesystem::permissions(folder, std::filesystem::perms::owner_all, ignored);
  if (::access(folder.c_str(), W_OK) != 0) throw RunError("cannot write into " + folder.string());
  return folder;
}

// A default folder belongs to one run, so each of its subfolders KIND-ID counts, also a ledger's.
std::vector<ClientId> ids_in_default_folders(const std::filesystem::path& states,
                                             const std::filesystem::path& ledgers) {
  std::set<ClientId> ids;
  std::error_code ignored;
  for (const auto& folder : {states, ledgers}) {
    for (const auto& entry : std::filesystem::directory_iterator(folder, ignored)) {
      const std::string name = entry.path().filename().string();
      if (const auto id = parse_number<ClientId>(std::string_view(name).substr(name.find('-') + 1)))
        ids.insert(*id);
    }
  }
  return {ids.begin(), ids.end()};
}

}  // namespace

std::filesystem::path state_home() {
  if (auto own = path_in_variable("GOSSAMER_STATE"); !own.empty()) return own;
  if (const auto xdg = path_in_variable("XDG_STATE_HOME"); xdg.is_absolute()) return xdg / "gossamer";
  if (const auto home = path_in_variable("HOME"); !home.empty()) return home / ".local/state/gossamer";
  return {};
}

std::filesystem::path default_state_dir(const Options& options, const RunDescription& run,
                                        const std::string& data) {
  // A server with a key may move to another address.
  const std::string server = options.text("security.server_key").empty() ? options.text("server.connect")
                                                                         : public_key_of_server(options);
  const std::string key = run_description_entry(run, kRunIdKey) + '\n' + std::to_string(options.digest()) +
                          '\n' + options.raw("client.id") + '\n' + server;
  return state_home() / sha256_of(key + '\n' + data).substr(0, 32);
}

void set_default_state_dir(Options& options, const RunDescription& run, const std::string& data) {
  if (!options.text(kStateDirKey).empty()) return;
  try {
    // A run's config.ini gives the setting as empty.
    options.reset(kStateDirKey, make_state_dir(options, run, data).string());
    move_old_ledger(options, options.text(kStateDirKey));  // a loop without an id has only now found it
  } catch (const RunError& error) {
    const std::string remedy = "; set GOSSAMER_STATE or client.state_dir to a folder that can be written";
    if (is_private_run(options) && !has_central_noise(options) &&
        std::isfinite(options.real("privacy.target_epsilon")))
      throw ConfigError("privacy.target_epsilon = " + options.raw("privacy.target_epsilon") +
                        ": a restart would forget what this site has spent (" + error.what() + ')' + remedy);
    log_info(std::string("this site keeps no states across a restart (") + error.what() + ')' + remedy);
  }
}

ClientId id_to_ask_for(const Options& options) {
  if (const std::int64_t id = options.integer("client.id"); id >= 0) return id;
  const std::string& folder = options.text(kStateDirKey);
  const bool is_given = options.given(kStateDirKey);
  // Clients that divide one data set have the same default folder.
  if (folder.empty() || options.integer("client.processes") > 1 ||
      (!is_given && (!options.flag("data.own") || has_pooled_data(options))))
    return kUnassignedClient;
  const std::vector<ClientId> stored = is_given ? StateFolder(options, folder).clients()
                                                : ids_in_default_folders(folder, ledger_dir_of(options));
  if (stored.size() == 1) return stored.front();
  if (stored.size() > 1 && is_given && options.flag("data.own"))
    log_warning("client.state_dir = " + folder + " has the states of " + std::to_string(stored.size()) +
                " clients, so this site may go on with another one's; give client.id");
  return kUnassignedClient;
}

void warn_of_taken_id() {
  log_warning(
      "another client has the number of this site's state, so this one begins without it; give each site its "
      "client.id");
}

void leave_state_folder(const Options& options, ClientId client) {
  const std::filesystem::path folder = options.text(kStateDirKey);
  if (folder.empty() || options.given(kStateDirKey)) return;
  if (StateFolder(options, folder).has(client))
    return log_info(
        "this site's state stays in " + folder.string() + ", so that the run can go on; the folders " +
        "beside it are of other runs, and all but budget-* may be deleted once their runs are over");
  std::error_code ignored;
  std::filesystem::remove(folder / ("data-" + std::to_string(client) + ".checksum"), ignored);
  std::filesystem::remove(folder, ignored);  // if it is empty
}

}  // namespace gossamer
