#include "engine/plan.h"

#include <algorithm>
#include <cmath>
#include <sstream>

#include "client/trainers/rules/training_rules.h"
#include "comms/frame.h"
#include "comms/topologies/topology.h"
#include "compression/compressor.h"
#include "compression/model_codec.h"
#include "compression/summed_form.h"
#include "core/cohort/cohort_size.h"
#include "core/notes/subtree_report.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/tensors/narrow_form.h"
#include "privacy/fixed_point/round_encoding.h"
#include "server/tree/edge_aggregator.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

// The bytes of a model, and of a client's update, with their headers.
struct FrameBytes {
  std::size_t whole = 0;  // a full model, for a client that has none
  std::size_t down = 0;   // a model for a client that has the previous version
  std::size_t up = 0;
  bool down_known = true, known = true;  // false if `down` or `up`, respectively, is only an upper bound
};

FrameBytes frame_bytes(const Options& options, const ParameterLayout& layout) {
  const ShardPlan plan(layout, options.integer("server.shards"));
  FrameBytes bytes;
  const auto add = [&](const CompressorRegistry& registry, std::size_t& sum, bool& known) {
    const auto compressors = one_a_shard(registry, options, plan);
    for (std::size_t s = 0; s < plan.shards(); ++s) {
      const auto payload = compressors[s]->payload_bytes();
      known = known && payload;
      sum += kFrameHeaderBytes + payload.value_or(plan.range(s).size * sizeof(float));
    }
  };
  add(down_compressors(), bytes.down, bytes.down_known);
  if (has_secure_aggregation(options)) {
    const auto encoding = make_round_encoding(options, make_summed_form(options, layout)->layout());
    bytes.up = kFrameHeaderBytes + encoding->shape(encoding->usual_bounds()).bytes();
  } else if (has_narrow_updates(options, layout.tensors())) {
    bytes.up = bytes.down;
  } else {
    add(up_compressors(), bytes.up, bytes.known);
  }
  bytes.whole = sends_differences(options) ? plan.shards() * kFrameHeaderBytes + plan.floats() * sizeof(float)
                                           : bytes.down;
  return bytes;
}

void write_downlink_plan(std::ostream& out, const Options& options, const FrameBytes& frames,
                         std::uint64_t down) {
  out << "# bytes_down " << (frames.down_known ? "" : "at most ") << down;
  if (sends_differences(options))
    out << " where all have the model before (a difference: " << frames.down
        << " bytes, the model as it is: " << frames.whole << ")";
}

// Returns the megabytes of all clients' algorithm and compression states, once each client has taken part.
double client_states_mb(const Options& options, const ParameterLayout& layout) {
  std::size_t floats = up_compressors().make(options, layout)->state_floats();
  if (trainer_keeps_state(options)) floats += layout.size();
  return static_cast<double>(floats * sizeof(float)) * 1e-6 *
         static_cast<double>(options.integer("data.clients"));
}

void write_client_state_sizes(std::ostream& out, double states_mb, std::uint64_t budget) {
  if (states_mb == 0 || budget == kNoStateBudget) return;
  const double in_memory = std::min(states_mb, static_cast<double>(budget) * 1e-6);
  out << "# clients' states: up to " << std::llround(states_mb) << " MB, of which up to "
      << std::llround(states_mb - in_memory) << " MB in a file (run.client_state_mb)\n";
}

// Returns an upper bound on the time of one frame down and one up for each of `clients` below one server.
Seconds exchange_seconds(const DeviceModel& devices, const FrameBytes& frames, std::int64_t clients) {
  const double both = static_cast<double>(frames.whole + frames.up);
  const Seconds lines =
      devices.server_rate() > 0 ? static_cast<double>(clients) * both / devices.server_rate() : 0;
  return devices.download_seconds(frames.whole, 0, 1) + devices.upload_seconds(frames.up, 0, 1) + lines;
}

void write_tree_plan(std::ostream& out, const Options& options, const TreePlan& plan,
                     const ParameterLayout& layout, Seconds training, const DeviceModel& devices) {
  const std::size_t floats = layout.size();
  const FrameBytes of_clients = frame_bytes(options, layout);
  FrameBytes of_aggregators = of_clients;
  of_aggregators.up = kFrameHeaderBytes + floats * sizeof(float) + kNoteBytes<SubtreeReport>;
  const auto rounds = static_cast<std::uint64_t>(options.integer("topology.tree.rounds"));
  const double fraction = options.real("cohort.fraction");
  out << "# a round: " << plan.clients() << " clients, " << plan.aggregators() << " aggregators, " << floats
      << " floats a model\n";
  std::uint64_t down = 0, up = 0;
  const auto count = [&](const TreeNode& node, std::uint64_t asks) {
    std::int64_t asked = node.children;
    if (node.over_clients)
      asked = std::clamp<std::int64_t>(std::llround(fraction * static_cast<double>(asked)), 1, asked);
    const std::uint64_t frames = asks * static_cast<std::uint64_t>(asked);
    down += frames * of_clients.down;
    up += frames * (node.over_clients ? of_clients : of_aggregators).up;
  };
  count(plan.root(), 1);
  for (std::int64_t j = 0; j < plan.aggregators(); ++j) {
    const TreeNode& node = plan.aggregator(j);
    std::uint64_t asks = 1;
    for (std::int64_t level = 0; level < node.level; ++level) asks *= rounds;
    count(node, asks);
    out << "# aggregator " << j << ": below "
        << (node.level == 1 ? "the root" : "aggregator " + std::to_string(node.parent - plan.clients()))
        << ", above " << (node.over_clients ? "clients " : "aggregators ")
        << node.first_child - (node.over_clients ? 0 : plan.clients()) << " to "
        << node.first_child + node.children - 1 - (node.over_clients ? 0 : plan.clients()) << ", "
        << tree_sync_mode(options, plan, node) << '\n';
  }
  Seconds round = training;
  const DeviceModel upper = devices.of_upper_links();
  const TreeNode* node = &plan.aggregator(plan.aggregators() - 1);
  for (;; node = &plan.node(node->parent)) {
    round = round * (node->over_clients ? 1.0 : static_cast<double>(rounds)) +
            exchange_seconds(node->over_clients ? devices : upper,
                             node->over_clients ? of_clients : of_aggregators, node->children);
    if (node->level == 0) break;
  }
  write_downlink_plan(out, options, of_clients, down);
  out << ", bytes_up "
      << (options.text("topology.tree.filter") == "none" && of_clients.known ? "" : "at most ") << up << '\n'
      << "# virtual time at most " << round << " s, with bsp on every level\n";
}

void write_server_plan(std::ostream& out, const Options& options, const ParameterLayout& layout,
                       Seconds training, const DeviceModel& devices, double states_in_memory_mb) {
  const std::int64_t cohort = cohort_size(options);
  const FrameBytes frames = frame_bytes(options, layout);
  const double models_mb = static_cast<double>(layout.size() * sizeof(float)) * 1e-6 *
                           static_cast<double>(cohort + (sends_differences(options) ? 8 : 4));
  out << "# a round: " << cohort << " of " << options.integer("data.clients") << " clients, " << layout.size()
      << " floats a model\n";
  write_downlink_plan(out, options, frames, frames.down * static_cast<std::size_t>(cohort));
  out << ", bytes_up " << (frames.known ? "" : "at most ") << frames.up * static_cast<std::size_t>(cohort)
      << "\n# virtual time at most " << training + exchange_seconds(devices, frames, cohort) << " s\n"
      << "# memory: about " << std::llround(models_mb + states_in_memory_mb)
      << " MB of models and updates at most\n";
}

}  // namespace

std::string plan_of_round(const Options& options, const ParameterLayout& layout, Seconds training,
                          std::uint64_t state_budget) {
  const DeviceModel devices(options);
  const double states_mb = client_states_mb(options, layout);
  std::ostringstream out;
  if (const auto tree = topologies().make(options)->tree_plan(options.integer("data.clients"))) {
    write_tree_plan(out, options, *tree, layout, training, devices);
  } else {
    write_server_plan(out, options, layout, training, devices,
                      std::min(states_mb, static_cast<double>(state_budget) * 1e-6));
  }
  if (has_secure_aggregation(options))
    out << "# secure aggregation: its keys, shares and exchanges come on top of these bytes and times\n";
  if (pruning_plan(options).method != PruningMethod::none)
    out << "# pruning.method: these bytes and times are those without it\n";
  write_client_state_sizes(out, states_mb, state_budget);
  return out.str();
}

}  // namespace gossamer
