#include "server/server_coordinator.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <stdexcept>

#include "core/cohort/turn_list.h"
#include "core/metrics/reported_loss.h"
#include "core/notes/subtree_report.h"
#include "core/settings/pruning_plan.h"
#include "server/flow_coordinator.h"
#include "server/lockstep_coordinator.h"
#include "server/sums/secure_sums.h"

namespace gossamer {
namespace {

std::string why_clients_decline(const Options& options) {
  const auto has = [&](const char* key) {
    return options.schema().find(key) != nullptr && options.changed(key);
  };
  if (has("devices.dropout")) return "as with devices.dropout = " + options.raw("devices.dropout");
  if (takes_turns(options)) return "as sites do whose client.state_dir shows that their turns are used";
  return "as a loop does with skip() or 0 examples";
}

}  // namespace

std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children) {
  return make_server_coordinator(options, std::move(initial), children, {});
}

std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children, RoundPhases phases) {
  auto sums = children.are_aggregators ? nullptr : make_secure_sums(options, *initial->layout);
  return make_server_coordinator(options, std::move(initial), children, std::move(phases), std::move(sums));
}

std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children, RoundPhases phases,
                                                           std::unique_ptr<SecureSums> sums) {
  if (sync_policies().make(options)->lockstep()) {
    return std::make_unique<LockstepCoordinator>(options, std::move(initial), children, std::move(phases),
                                                 std::move(sums));
  }
  if (!phases.empty() || sums) throw std::logic_error("phases of a round need sync.mode = bsp");
  return std::make_unique<FlowCoordinator>(options, std::move(initial), children);
}

std::string describe(const Refuse& refusal, const Children& children) {
  return "round " + std::to_string(refusal.round) + ": refused the update of " +
         children.name_of(refusal.client) + ": " + refusal.reason;
}

ServerCoordinator::ServerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial,
                                     Children children)
    : sync_(sync_policies().make(options)),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      rounds_(options.integer("run.rounds")),
      cohort_size_(cohort_size(options)),
      min_size_(options.integer("cohort.min_size")),
      server_(options, std::move(initial)),
      members_(children, options.integer("data.clients")),
      target_accuracy_(options.real("run.target_accuracy")),
      first_result_(pruning_plan(options).end_round),
      conceals_(privacy_plan(options).is_private()),
      reductions_(options),
      has_secret_cohorts_(server_.noises_empty_rounds() && options.text("cohort.sampler") == "poisson"),
      why_clients_decline_(why_clients_decline(options)) {}

Actions ServerCoordinator::handle(Event event, Seconds now) {
  if (finished_) return {};
  if (std::holds_alternative<Dropped>(event)) ++declined_;
  return std::visit([&](auto& what) { return hear(std::move(what), now); }, event);
}

Actions ServerCoordinator::hear(const Committed& event, Seconds now) {
  if (target_accuracy_ > 0 && event.accuracy && *event.accuracy >= target_accuracy_ &&
      version_ >= first_result_)
    return finish(true, "target_accuracy");
  return go_on(now);
}

void ServerCoordinator::rebase(std::shared_ptr<const Parameters> model, Round) {
  server_.go_back_to(std::move(model));
}

Actions ServerCoordinator::finish(bool success, std::string reason) {
  finished_ = true;
  // A run in which no update counted is a failure.
  if (success && !counted_ && !last_refusal_.empty())
    return {Finish{false, "no update counted: " + last_refusal_}};
  if (success && !counted_ && rounds_ > 0 && version_ >= rounds_ && (!has_secret_cohorts_ || missed_ > 0))
    return {Finish{false, "no update counted: " + why_none_counted()}};
  if (success && version_ >= rounds_ && 2 * lost_sums_ > version_)
    return {Finish{false, "secure aggregation of " + std::to_string(lost_sums_) + " of " +
                              std::to_string(version_) + " rounds was given up" +
                              (last_refusal_.empty() ? "" : ": " + last_refusal_)}};
  return {Finish{success, std::move(reason)}};
}

std::string ServerCoordinator::why_none_counted() const {
  const std::string rounds = " in run.rounds = " + std::to_string(rounds_);
  if (2 * declined_ <= missed_) return "none arrived in time" + rounds;
  return "clients gave up " + std::to_string(std::min(declined_, missed_)) + " of " +
         std::to_string(missed_) + " requests" + rounds + ", " + why_clients_decline_;
}

void ServerCoordinator::refuse(const UpdateInfo& info, const std::string& reason) {
  ++metrics_.rejected;
  server_.forget(info.client);
  last_refusal_ = "that of " + members_.children().name_of(info.client) + " in round " +
                  std::to_string(info.round) + " was refused: " + reason;
  // A client without examples sends one in every round.
  if (reason == kWithoutWeight && !weightless_.insert(info.client).second) return;
  refusals_.emplace_back(Refuse{info.client, info.round, reason});
}

void ServerCoordinator::open_round() {
  progress_.round = version_ + 1;
  metrics_ = {};
  metrics_.round = progress_.round;
  metrics_.clip_norm = server_.round_clip_norm();
  updates_ = 0;
  loss_sum_ = 0;
  weight_sum_ = 0;
  staleness_sum_ = 0;
}

void ServerCoordinator::count_update(const UpdateInfo& info, Round staleness) {
  if (const auto below = info.notes.get<SubtreeReport>(); below && members_.children().are_aggregators) {
    metrics_.clients += static_cast<std::int64_t>(below->clients);
    server_.add_clients_below(static_cast<std::int64_t>(below->clients));
    metrics_.dropped += static_cast<std::int64_t>(below->dropped);
    metrics_.rejected += static_cast<std::int64_t>(below->rejected);
    metrics_.bytes_up += static_cast<std::uint64_t>(below->bytes_up);
    metrics_.bytes_down += static_cast<std::uint64_t>(below->bytes_down);
  } else {
    ++metrics_.clients;
  }
  if (!conceals_) reductions_.count(info, members_.children().are_aggregators, metrics_);
  ++updates_;
  counted_ = true;
  weight_sum_ += server_.weight_of(info);
  metrics_.samples += info.samples;
  loss_sum_ += loss_of(info) * static_cast<double>(info.samples);
  staleness_sum_ += static_cast<double>(staleness);
  metrics_.staleness_max = std::max(metrics_.staleness_max, staleness);
}

void ServerCoordinator::count_sum(const UpdateInfo& info, std::int64_t updates, double weight) {
  count_update(info, 0);
  metrics_.site_named.clear();  // the sum belongs to no single site
  metrics_.clients = updates_ = updates;
  weight_sum_ = weight;
}

void ServerCoordinator::note_lost_round(const std::string& reason) {
  last_refusal_ = "in round " + std::to_string(progress_.round) + ' ' + reason;
}

Commit ServerCoordinator::close_round(Seconds now) {
  version_ = progress_.round;
  if (updates_ == 0 && metrics_.sums_given_up > 0) ++lost_sums_;
  missed_ += metrics_.dropped;
  metrics_.time_s = now;
  metrics_.reclipped = server_.reclipped();
  metrics_.train_loss = std::numeric_limits<double>::quiet_NaN();
  if (metrics_.samples > 0) metrics_.train_loss = loss_sum_ / static_cast<double>(metrics_.samples);
  if (updates_ > 0) metrics_.staleness_mean = staleness_sum_ / static_cast<double>(updates_);
  return {metrics_, false, weight_sum_};
}

void ServerCoordinator::save(CheckpointWriter& writer) {
  writer.add_pod("version", version_);
  writer.add_pod("counted", std::uint8_t{counted_});
  if (lost_sums_ > 0) writer.add_pod("lost sums", lost_sums_);
  server_.save(writer);
}

void ServerCoordinator::restore(const CheckpointReader& reader) {
  version_ = reader.pod<Round>("version");
  counted_ = reader.has("counted") ? reader.pod<std::uint8_t>("counted") != 0 : version_ > 0;
  lost_sums_ = reader.has("lost sums") ? reader.pod<Round>("lost sums") : 0;
  server_.restore(reader);
}

}  // namespace gossamer
