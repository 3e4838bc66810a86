#include "engine/site/budget.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "core/error.h"
#include "core/logging.h"
#include "core/metrics/spent_epsilons.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/site_ledger.h"
#include "core/system/folder_lock.h"
#include "engine/site/hashes.h"
#include "engine/site/state_home.h"
#include "privacy/privacy_ledger.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

constexpr const char* kLedgerName = "privacy_ledger.jsonl";
constexpr const char* kTargetKey = "privacy.target_epsilon";
constexpr std::string_view kEarlier = "earlier-";

std::vector<fs::path> entries_of(const fs::path& folder) {
  std::error_code missing;
  return {fs::directory_iterator(folder, missing), fs::directory_iterator()};
}

// Returns the ledgers in the subfolders KIND-ID of a run's folder, by client. With an `id`, only that one's.
std::map<std::string, fs::path> ledgers_in(const fs::path& folder, std::int64_t id = -1) {
  std::map<std::string, fs::path> ledgers;
  for (const fs::path& entry : entries_of(folder)) {
    const std::string name = entry.filename(), client = name.substr(name.find('-') + 1);
    const bool is_own = (name.starts_with("private-") || name.starts_with("secure-")) &&
                        (id < 0 || client == std::to_string(id));
    if (std::error_code unread; is_own && fs::exists(entry / kLedgerName, unread))
      ledgers[client] = entry / kLedgerName;
  }
  return ledgers;
}

void copy_ledger(const fs::path& ledger, const fs::path& run_folder, const std::string& client) {
  make_folder(run_folder / ("private-" + client));
  write_atomically(run_folder / ("private-" + client) / kLedgerName, read_text(ledger), Readers::owner);
}

std::string earlier_name(const fs::path& state_dir) {
  return std::string(kEarlier) + sha256_of(fs::weakly_canonical(state_dir).string()).substr(0, 32);
}

std::string unit_of(const Options& run) { return has_example_noise(run) ? "example" : "client"; }

std::string folder_of_run(const Options& run, const std::string& id) {
  return unit_of(run) + '-' + sha256_of(id + '\n' + std::to_string(run.digest())).substr(0, 32);
}

// Without an id, several processes may be sites that divide one data set, or run one script.
bool is_one_site(const Options& run) {
  return run.integer("client.id") >= 0 ||
         (run.flag("data.own") && !has_pooled_data(run) && !run.flag("server.tensors_only"));
}

// Returns the noise of a ledger's first line in the form of a record. A site knows in which rounds it was
// drawn, so it counts these, and gains nothing from the sampling of clients.
RecordLine noise_of_ledger(RecordLine head, const std::string& unit, const Options& run) {
  if (!head.is_object()) return {};
  head["protects"] = unit;
  head["accountant"] = run.text("privacy.accountant");
  if (unit == "client") head["sampling_rate"] = 1;
  return head;
}

void add_setup_noise(PrivacySpending& spent, RecordLine noise) {
  if (number_field(noise, "setup_noise") == 0) return;
  noise.update({{"mechanism", "gaussian"},
                {"noise_multiplier", noise["setup_noise"]},
                {"sampling_rate", 1},
                {"steps", 1}});
  spent.add_updates("", noise, 1);
}

}  // namespace

SiteBudget::SiteBudget(const Options& given, const std::string& path) : given_(given) {
  // A given folder is this site's, whatever its data or script is called.
  const bool has_own = given.changed("client.state_dir");
  const std::string name = "budget-" + sha256_of(has_own ? "" : path).substr(0, 32);
  const fs::path home = has_own ? fs::absolute(given.text("client.state_dir")) : state_home();
  if (!home.empty()) folder_ = home / name;
}

void SiteBudget::open(Options& run, const std::string& run_id, const fs::path& state_dir) {
  if (folder_.empty()) return;
  std::error_code failed;
  const fs::path of_id = folder_ / ("id" + given_.raw("client.id"));
  const bool is_new = fs::create_directories(of_id, failed);
  if (failed) return;  // the folder for states fails too, and says so
  fs::permissions(folder_, fs::perms::owner_all, failed);
  if (given_.changed(kTargetKey) && is_one_site(run) &&
      !(lock_ = lock_folder(of_id, std::chrono::seconds(5))))
    throw ConfigError(std::string(kTargetKey) + ": another process of this site spends its budget in " +
                      folder_.string() + "; wait for its run's end");
  // Nothing tells whose data these ledgers were of, so all with this id count.
  std::vector<fs::path> earlier;
  if (is_new && is_one_site(run))
    (earlier = entries_of(folder_.parent_path())).push_back(folder_.parent_path());
  for (const fs::path& old : earlier) {
    for (const auto& [client, ledger] : ledgers_in(old, run.integer("client.id")))
      copy_ledger(ledger, folder_ / earlier_name(old), client);
  }
  const fs::path own = folder_ / folder_of_run(run, run_id);
  make_folder(own);
  run.set(kLedgerDirKey, own.string());
  move_old_ledger(run, state_dir);
}

PrivacySpending SiteBudget::spending(const Options& run, const std::string& own_folder,
                                     bool& has_others) const {
  PrivacySpending spent;
  for (const fs::path& folder : entries_of(folder_)) {
    const std::string name = folder.filename();
    RecordLine head;
    std::uint64_t updates = 0;
    for (const auto& [client, ledger] : ledgers_in(folder, run.integer("client.id"))) {
      std::uint64_t lines = 0;
      read_json_lines(ledger, [&](std::size_t, const RecordLine& line, std::string_view) {
        if (lines++ == 0) head = line;
      });
      lines -= lines > 0 ? 1 : 0;
      updates = is_one_site(run) ? updates + lines : std::max(updates, lines);
    }
    if (updates == 0) continue;
    const bool is_earlier = name.starts_with(kEarlier);
    const RecordLine noise =
        noise_of_ledger(head, is_earlier ? unit_of(run) : name.substr(0, name.find('-')), run);
    spent.add_updates(name, noise, updates);
    if (name != own_folder) add_setup_noise(spent, noise);
    has_others = has_others || name != own_folder;
  }
  return spent;
}

void SiteBudget::check(Options& run, const std::string& run_id) const {
  if (!given_.changed(kTargetKey)) return;
  const double target = given_.real(kTargetKey), delta = given_.real("privacy.delta");
  const std::string own = folder_of_run(run, run_id);
  bool has_others = false;
  PrivacySpending spent = spending(run, own, has_others);
  if (!has_others && run.real(kTargetKey) <= target) return;  // the run's own ledger keeps to that
  const double before = spent.epsilon(delta);
  const RecordLine noise =
      noise_of_ledger(RecordLine::parse(PrivacyLedger(run, {}).head()), unit_of(run), run);
  add_setup_noise(spent, noise);
  const std::uint64_t needed = spent.updates_to_come(run, own);
  const auto fits = [&](std::uint64_t updates) { return spent.epsilon(delta, noise, updates) <= target; };
  if (!fits(needed)) {
    const std::string remedy = !has_others ? "agree on a smaller one with the server's operator"
                                           : "to begin a new budget, and so spend as much again, delete " +
                                                 (folder_ / "*" / "private-").string() +
                                                 (run.integer("client.id") < 0 ? "*" : run.raw("client.id"));
    throw ConfigError(std::string(kTargetKey) + " = " + given_.raw(kTargetKey) +
                      ": this run would raise the site's epsilon from " + in_hundredths(before) + " to " +
                      in_hundredths(spent.epsilon(delta, noise, needed)) + "; " + remedy);
  }
  // Repeated rounds and a lucky draw may need more than was planned.
  constexpr std::uint64_t kLeastReserve = 16;
  const auto counts = std::views::iota(needed, 2 * needed + kLeastReserve);
  run.set(kUpdatesLeftKey, std::to_string(*std::ranges::prev(std::ranges::partition_point(counts, fits))));
  log_info(std::string(kTargetKey) + " = " + given_.raw(kTargetKey) + ": this site has spent " +
           in_hundredths(before) + ", and this run raises that to " +
           in_hundredths(spent.epsilon(delta, noise, needed)));
}

void move_old_ledger(const Options& run, const fs::path& state_dir) {
  const fs::path own = run.text(kLedgerDirKey);
  if (own.empty()) return;
  for (const auto& [client, ledger] : ledgers_in(state_dir, run.integer("client.id"))) {
    if (ledgers_in(own).contains(client) || !read_text(ledger).starts_with(PrivacyLedger(run, {}).head()))
      continue;
    copy_ledger(ledger, own, client);
    std::error_code ignored;
    fs::remove_all(own.parent_path() / earlier_name(state_dir) / ("private-" + client), ignored);
    fs::remove(ledger, ignored);
  }
}

}  // namespace gossamer
