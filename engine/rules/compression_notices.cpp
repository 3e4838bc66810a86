#include <algorithm>
#include <array>
#include <string>

#include "client/descriptions.h"
#include "client/trainers/rules/training_rules.h"
#include "compression/density.h"
#include "compression/methods.h"
#include "compression/model_codec.h"
#include "compression/tensor_ways.h"
#include "core/logging.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/notices.h"
#include "peers/means/gradient_buckets.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

constexpr std::array kMomentumKeys{"compression.momentum_correction", "compression.momentum",
                                   "compression.nesterov", "compression.factor_masking",
                                   "compression.local_clip"};

void warn_of_unused_feedback_settings(const Options& options) {
  const std::string& method = options.text("compression.up");
  const auto announce = [&](const char* key, const std::string& reason) {
    const std::string& value = options.raw(key);
    if (options.chosen(key) && value != "auto" && value != "off" && value != "false" && value != "0")
      log_warning(setting_with_value(options, key) + ": not used, since " + reason);
  };
  if (!has_update_compressor(options)) {
    const std::string reason = is_gossip_run(options) ? "gossip compresses no updates"
                                                      : setting_with_value(options, "compression.up");
    for (const char* key : kMomentumKeys) announce(key, reason);
    if (!sends_differences(options)) announce("compression.error_feedback", reason);
  } else if (corrects_client_momentum(options)) {
    for (const char* key : {"compression.momentum", "compression.nesterov", "compression.local_clip"})
      announce(key, "dgc corrects " + setting_with_value(options, "client.momentum"));
  } else if (options.text(kMomentumKeys[0]) != "on" &&
             (compresses_with(options, UpdateMethod::automatic) || !memories_of(method, options).momentum)) {
    for (const char* key : kMomentumKeys) announce(key, "compression.momentum_correction is not on");
  }
}

// Returns the form that the compressed all-reduce would take, if the whole model were averaged at once.
MeanForm all_reduce_form(const Options& options, const ParameterLayout& layout, const Topology& topology,
                         bool has_own_loop) {
  const auto peers = static_cast<int>(options.integer("data.clients"));
  return possible_form_of_compressed_mean(
      gradient_compressor_options(options, has_own_loop || is_pipelined(options)), layout, topology, peers);
}

void announce_fitted_density(const Options& options, const ParameterLayout& layout, bool has_own_loop) {
  const std::string& method =
      options.text(has_update_compressor(options) ? "compression.up" : "compression.down");
  const auto key = open_density(options, method);
  if (!key) return;
  if (has_own_loop)
    return log_info(method + " sends a share of the values that falls with the steps, from 0.25 to " +
                    options.raw(*key));
  const bool is_fitted = options.raw(*key) != options.schema().find(*key)->default_value;
  std::string line = method + (is_fitted ? " fits the length of the run: " : " as in its paper: ") +
                     setting_with_value(options, *key);
  if (method == "dgc") line += ", as " + options.text("compression.dgc.values");
  if (has_update_compressor(options) && memories_of(method, options).momentum)
    line += ", with momentum correction";
  if (const auto topology = topologies().make(options); topology->kind() == TopologyKind::all_reduce)
    line += std::string(", by ") + name_of(all_reduce_form(options, layout, *topology, has_own_loop));
  log_info(line);
}

// Warns if the run has too few messages for dgc to send every value once.
void warn_of_run_too_short_for_dgc(const Options& options) {
  const char* const key = "compression.dgc.density";
  const std::int64_t messages = options.integer("run.rounds") *
                                (compresses_gradients(options) ? options.integer("client.local_steps") : 1);
  if (messages == 0) return;  // with epochs, the number of steps depends on the data
  if (compresses_with(options, UpdateMethod::dgc) && options.chosen(key) && !options.flag("run.resume") &&
      options.real(key) * static_cast<double>(messages) < 1 && options.real(key) < 0.25)
    log_warning(setting_with_value(options, key) + ": too low for " +
                setting_with_value(options, "run.rounds") +
                ", so a deep network loses much accuracy; leave it out, and it fits the run");
}

void announce_dgc_momentum(const Options& options) {
  if (corrects_client_momentum(options)) return;
  if (compresses_with(options, UpdateMethod::dgc) && !memories_of("dgc", options).momentum) return;
  const char* const key = "compression.momentum_correction";
  const bool is_stored_default = options.flag("run.resume") && options.text(key) == "auto";
  if (asks_for_momentum_correction(options) && !is_stored_default && keeps_momentum(options) &&
      options.text("client.optimizer") == "sgd")
    log_warning(setting_with_value(options, key) + ": comes on top of the kept " +
                setting_with_value(options, "client.momentum") + ", which overshoots; leave one of them out");
  if (!compresses_with(options, UpdateMethod::dgc) ||
      options.text("compression.momentum_correction") != "auto" || is_update_one_step(options) ||
      compresses_gradients(options))
    return;
  log_warning(
      "compression.momentum_correction = auto: dgc puts momentum on updates of many local steps, which "
      "overshoots; use off, or on with a lower client.lr");
}

void announce_compressed_gossip(const Options& options) {
  if (!is_gossip_run(options) || options.text("compression.down") == "none") return;
  if (options.given("compression.up"))
    log_info("gossip sends models, so its compression is " + setting_with_value(options, "compression.down"));
  const char* const step = "topology.gossip.consensus_step";
  constexpr double kSlowStep = 0.1, kEnoughMixing = 20;
  if (has_consensus_step(options) && !options.given(step) && options.real(step) <= kSlowStep &&
      options.real(step) * static_cast<double>(options.integer("run.rounds")) < kEnoughMixing)
    log_warning(setting_with_value(options, "compression.down") + ": allows only " +
                setting_with_value(options, step) +
                ", so the peers' models take hundreds of rounds to agree; for a run as short as " +
                setting_with_value(options, "run.rounds") + " use eden, or leave the density out");
}

// Warns of a compressor that needs an all-gather or whole matrices, and so loses its gain among many peers.
void announce_costly_all_reduce(const Options& options, const ParameterLayout& layout, bool has_own_loop) {
  const auto topology = topologies().make(options);
  const auto peers = static_cast<int>(options.integer("data.clients"));
  if (topology->kind() != TopologyKind::all_reduce || peers < 2 || is_pipelined(options)) return;
  const std::string& rule = options.text("compression.all_reduce");
  const MeanForm form = all_reduce_form(options, layout, *topology, has_own_loop);
  const auto bytes = [&](MeanForm any) {
    return expected_bytes_of_mean(options, layout, *topology, peers, any);
  };
  const std::size_t percent = 100 * bytes(form) / bytes(MeanForm::plain);
  const std::string start =
      setting_with_value(options, "compression.up") + ": " + std::to_string(peers) + " peers send ";
  const std::string remedy =
      rule != "fitted" ? "; use compression.all_reduce = fitted"
      : compresses_with(options, UpdateMethod::eden) || options.changed("compression.skip")
          ? "; see compression.skip and compression.min_size"
          : "; eden suits many peers";
  if (form == MeanForm::plain) {
    log_warning(start + "plain values, since no exchange of its messages saves bytes" + remedy);
  } else if (percent >= 90) {
    log_warning(start + std::to_string(percent) + "% of the uncompressed bytes by " + name_of(form) + remedy);
  }
}

}  // namespace

bool is_update_one_step(const Options& options) {
  const std::int64_t steps = options.integer("client.local_steps");
  if (steps > 0) return steps == 1;
  return options.integer("client.batch_size") == 0 && options.integer("client.local_epochs") == 1;
}

bool has_consensus_step(const Options& options) {
  return is_gossip_run(options) && options.text("topology.gossip.method") == "d_psgd" &&
         sends_differences(options);
}

void announce_compression(const Options& options) {
  warn_of_unused_feedback_settings(options);
  warn_of_run_too_short_for_dgc(options);
  announce_dgc_momentum(options);
  announce_compressed_gossip(options);
}

void warn_if_nothing_is_compressed(const Options& options, const ParameterLayout& layout, bool has_own_loop) {
  announce_fitted_density(options, layout, has_own_loop);
  const TensorWays ways(options);
  const auto is_compressed = [&](const TensorSpec& spec) { return ways.of(spec) == TensorWay::compressed; };
  if (!has_update_compressor(options)) return;
  if (std::ranges::any_of(layout.tensors(), is_compressed))
    return announce_costly_all_reduce(options, layout, has_own_loop);
  // By the defaults, such a model is too small to gain anything.
  const bool is_by_user =
      options.find_input("compression.min_size") != nullptr || options.changed("compression.skip");
  (is_by_user ? log_warning : log_info)(
      setting_with_value(options, "compression.up") +
      ": compresses nothing, since each parameter is in compression.skip or has fewer floats than " +
      setting_with_value(options, "compression.min_size"));
}

void announce_pruning(const Options& options) {
  if (pruning_plan(options).end_round > options.integer("run.rounds"))
    log_warning(setting_with_value(options, "pruning.end_round") + ": " +
                setting_with_value(options, "run.rounds") + " ends before " +
                setting_with_value(options, "pruning.sparsity") + " is reached");
}

void warn_of_unfinished_pruning(const Options& options, const RunSummary& summary) {
  const Round end = pruning_plan(options).end_round;
  if (summary.rounds >= end || end > options.integer("run.rounds")) return;
  log_warning("the run has ended after round " + std::to_string(summary.rounds) + ", before " +
              setting_with_value(options, "pruning.end_round") + "; its model has not reached " +
              setting_with_value(options, "pruning.sparsity"));
}

}  // namespace gossamer
