#include "server/run_privacy.h"

#include <algorithm>
#include <cmath>

#include "comms/peer_pace.h"
#include "comms/topologies/topology.h"
#include "comms/topologies/tree.h"
#include "core/cohort/cohort_size.h"
#include "core/cohort/turn_list.h"
#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "privacy/noise_shares.h"

namespace gossamer {
namespace {

// In how many of `draws` a client takes part at most, but for bad luck, if each draw takes `drawn` clients.
// The run ends earlier if luck is that bad.
std::uint64_t likely_participations(const Options& options, std::uint64_t draws, std::int64_t drawn) {
  const auto clients = static_cast<double>(options.integer("data.clients"));
  const double share = static_cast<double>(drawn) / clients;
  const double mean = static_cast<double>(draws) * share;
  if (share >= 1) return draws;
  const double rare = std::log(100 * clients);
  const double most = std::ceil(mean + std::sqrt(2 * mean * rare) + rare / 3);
  return static_cast<std::uint64_t>(std::min(most, static_cast<double>(draws)));
}

// Updates are divided among the clients, of which the fastest make more. Each update is followed by a new
// piece of work, and the first cohort's work counts too.
std::uint64_t participations_in_flow(const Options& options, std::uint64_t rounds) {
  const std::string& mode = options.text("sync.mode");
  if (mode == "ssp") return rounds;
  const auto clients = static_cast<std::uint64_t>(options.integer("data.clients"));
  const std::uint64_t updates =
      mode == "buffered" ? rounds * static_cast<std::uint64_t>(options.integer("sync.buffer")) : rounds;
  const std::uint64_t sent = updates + static_cast<std::uint64_t>(cohort_size(options)) - 1;
  return std::min(updates, std::max(2 * (updates / clients + 1), likely_participations(options, sent, 1)));
}

// Whether each round of the run has a line in its ledger. Clients with clocks of their own have other rounds,
// and a cohort may be empty unless it is uniform and without stragglers. A secure sum may be given up before
// its release.
bool has_every_round(const Options& options, Counting counting) {
  return counting != Counting::participations ||
         (in_lockstep(options) && options.text("cohort.sampler") == "uniform" &&
          options.real("devices.straggler_fraction") == 0 && !has_secure_aggregation(options));
}

// A ledger with half a head could not be resumed.
AppendFile with_head(const std::filesystem::path& file, const std::string& head) {
  write_atomically(file, head);
  return {file, AppendFile::Start::at_end};
}

}  // namespace

CountingPlan counting_plan(const Options& options) {
  const auto rounds = static_cast<std::uint64_t>(options.integer("run.rounds"));
  const auto topology = topologies().make(options);
  const bool lockstep = in_lockstep(options);
  CountingPlan plan;
  if (topology->kind() != TopologyKind::server) {
    plan.by = Counting::grants;
    plan.planned = static_cast<std::uint64_t>(PeerPace(options).last_grant());
  } else if (const auto tree = topology->tree_plan(options.integer("data.clients"))) {
    plan.by = Counting::rounds;
    std::int64_t levels = 0;
    for (std::int64_t j = 0; j < tree->aggregators(); ++j)
      levels = std::max(levels, tree->aggregator(j).level);
    for (; levels > 0; --levels)
      plan.releases_a_round *= static_cast<std::uint64_t>(options.integer("topology.tree.rounds"));
    plan.planned = rounds * plan.releases_a_round;
  } else if (options.text("cohort.sampler") == "poisson" &&
             privacy_plan(options).placement == Placement::central) {
    plan.by = Counting::rounds;
    plan.planned = rounds;
  } else if (takes_turns(options)) {
    plan.planned =
        static_cast<std::uint64_t>(TurnList::Terms::of(options).most_turns(options.integer("run.rounds")));
  } else if (lockstep) {
    plan.planned =
        likely_participations(options, rounds, cohort_size(options) + options.integer("sync.backup_workers"));
  } else {
    plan.planned = participations_in_flow(options, rounds);
  }
  return plan;
}

RunPrivacy::RunPrivacy(const Options& options, const std::filesystem::path& file)
    : ledger_(options, counting_plan(options)),
      file_(with_head(file, ledger_.head())),
      bytes_(ledger_.head().size()) {}

void RunPrivacy::append(const std::string& line) {
  file_.append(line);
  bytes_ += line.size();
}

RunPrivacy RunPrivacy::resume(const Options& options, const std::filesystem::path& file,
                              const LedgerMark& mark) {
  PrivacyLedger ledger(options, counting_plan(options));
  if (!std::filesystem::exists(file))
    throw FileError(file.string() +
                    ": not there, so the epsilon that this run has spent is unknown; start a new run");
  const std::string text = read_text(file);
  const std::size_t whole = ledger.restore(text, file.string(), mark.continued_from.value_or(text.size()));
  if (whole == 0) throw FileError(file.string() + ": not a privacy ledger");
  if (whole < mark.bytes ||
      (ledger.last_round() < mark.version && has_every_round(options, ledger.counting())))
    throw FileError(file.string() + ": ends before the checkpoint of round " + std::to_string(mark.version) +
                    ", so the epsilon that this run has spent is unknown; start a new run");
  if (whole < text.size()) write_atomically(file, text.substr(0, whole));
  return {std::move(ledger), AppendFile(file, AppendFile::Start::at_end), whole};
}

bool RunPrivacy::spend(Round round, std::span<const ClientId> clients) {
  std::vector<ClientId> unpaid(clients.begin(), clients.end());
  std::erase_if(unpaid, [&](ClientId client) { return ledger_.has_paid(round, client); });
  if (!ledger_.allows(unpaid)) return false;
  if (!unpaid.empty()) append(ledger_.spend(round, unpaid));
  return true;
}

double RunPrivacy::epsilon_outsiders(const Options& options, bool any_given_up) const {
  return epsilon_against_outsiders(options, {ledger_.most_releases(), ledger_.rounds(), any_given_up});
}

bool RunPrivacy::open_round(Round round) {
  if (ledger_.paid_round() == round) return true;
  if (!ledger_.allows_round()) return false;
  append(ledger_.spend_round(round));
  return true;
}

}  // namespace gossamer
