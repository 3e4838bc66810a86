#include "compression/compressor.h"
#include "compression/model_codec.h"
#include "engine/rules/compression_notices.h"
#include "engine/rules/configuration_checks.h"
#include "server/edge_aggregator.h"

namespace gossamer {
namespace {

// Differences between models need receivers that hold one and the same.
void check_differences(const Options& options, const Topology& topology) {
  check_down_form(options);
  if (!sends_differences(options)) {
    if (options.changed("topology.gossip.consensus_step"))
      refuse("topology.gossip.consensus_step = " + options.raw("topology.gossip.consensus_step") +
             ": it is for models whose differences travel; use compression.down_form = difference, or leave "
             "it out");
    return;
  }
  const std::string chosen =
      "compression.down = " + options.text("compression.down") + ": sends differences between models, ";
  const std::string whole =
      "; use compression.down = fp16, bf16 or int8 with compression.down_form = model, or ";
  if (options.text("sync.mode") != "bsp")
    refuse(chosen + "and with sync.mode = " + options.text("sync.mode") +
           " each client holds a version of its own" + whole + "sync.mode = bsp");
  if (options.text("algorithm.name") == "codistillation")
    refuse(chosen + "and algorithm.name = codistillation learns from whole models" +
           "; use compression.down = fp16, bf16 or int8 with compression.down_form = model");
  if (topology.kind() == TopologyKind::gossip && options.text("topology.gossip.method") != "d_psgd")
    refuse(chosen + "and with topology.gossip.method = " + options.text("topology.gossip.method") +
           " a peer has other neighbours in each round" + whole + "topology.gossip.method = d_psgd");
  if (options.text("sync.late") == "finish")
    refuse(chosen + "and with sync.late = finish a client would hold two of them" + whole +
           "sync.late = cancel");
  const auto tree = topology.tree_plan(options.integer("data.clients"));
  std::string mode = "bsp";
  for (std::int64_t j = 0; tree && j < tree->aggregators() && mode == "bsp"; ++j)
    mode = tree_sync_mode(options, *tree, tree->aggregator(j));
  if (mode != "bsp")
    refuse(chosen + "and with topology.tree.sync = " + mode + " each child holds a version of its own" +
           whole + "topology.tree.sync = bsp");
  if (tree && options.flag("run.resume"))
    refuse(
        chosen +
        "and topology.name = tree goes on from a checkpoint without that only: what aggregators keep is not "
        "saved; leave run.resume out");
}

// compression.up = auto: a server tells all of a round's updates by which method to travel.
void check_choice(const Options& options) {
  const std::string chosen = "compression.up = auto";
  const auto refuse_unless = [&](const char* key, const std::string& wanted, const char* why) {
    if (options.raw(key) != wanted)
      refuse(chosen + ": " + key + " = " + options.raw(key) + ": " + why + "; use " + key + " = " + wanted);
  };
  refuse_unless("topology.name", "parameter_server", "there is no one server that times rounds and chooses");
  refuse_unless("sync.mode", "bsp", "it times synchronous rounds");
  refuse_unless("server.shards", "1", "an update's parts would be timed together");
  refuse_unless("sync.local_steps", "configured", "it compares rounds with equal numbers of steps");
  if (options.text("compression.error_feedback") == "off")
    refuse("compression.error_feedback = off: " + chosen + " goes from method to method by their residual");
  if (options.text("compression.momentum_correction") == "on")
    refuse("compression.momentum_correction = on: " + chosen + " keeps a residual and nothing else");
}

// dgc's momentum is for gradients. On updates of many steps it overshoots, unless the rate is made for it.
void preset_momentum_correction(Options& options) {
  if (options.text("compression.up") != "dgc" || is_one_step(options)) return;
  for (const char* key : {"compression.momentum", "compression.nesterov", "compression.factor_masking",
                          "compression.local_clip"}) {
    if (options.given(key)) return;
  }
  options.set_default("compression.momentum_correction", "off");
}

}  // namespace

// A method for each way, and what each needs.
void check_compression(Options& options, const Topology& topology) {
  preset_momentum_correction(options);
  if (options.text("compression.up") == "auto") check_choice(options);
  const std::string where = "topology.name = " + options.text("topology.name");
  const auto refuse_way = [&](const char* way, const std::string& why) {
    if (options.text(way) != "none") refuse(std::string(way) + " = " + options.text(way) + ": " + why);
  };
  const bool sums = topology.kind() == TopologyKind::all_reduce;
  if (options.text("compression.all_reduce") != "auto" && !sums)
    refuse("compression.all_reduce = " + options.text("compression.all_reduce") + ": " + where +
           " has no all-reduce among peers; use topology.name = ring or all_to_all");
  if (sums) {
    refuse_way("compression.down", where + " sends updates only; use compression.up");
    const auto peers = static_cast<int>(options.integer("data.clients"));
    const std::string& form = options.text("compression.all_reduce");
    const Routes routes = topology.all_reduce_routes(0, peers).back();
    if ((form == "reduce_scatter" && routes.stages.size() <= 1) ||
        (form == "shared_scaler" && routes.chunks == 1))
      refuse("compression.all_reduce = " + form + ": " + where +
             " passes no chunks around; use gather, or topology.name = ring");
    if (form == "shared_scaler" && options.text("compression.up") != "terngrad")
      refuse("compression.all_reduce = shared_scaler: only compression.up = terngrad has a scaler to share");
    if (form == "shared_scaler" && keeps_state(options))
      refuse(
          "compression.all_reduce = shared_scaler: what is sent follows from all peers' updates, and leaves "
          "no residual or velocity with one of them; use gather, or leave compression.error_feedback and "
          "compression.momentum_correction as they are");
  } else if (topology.kind() == TopologyKind::library_all_reduce) {
    for (const char* const way : {"compression.up", "compression.down"})
      refuse_way(way, where + " uses MPI's all-reduce of 32-bit floats; use topology.name = ring");
  } else if (topology.kind() == TopologyKind::gossip) {
    refuse_way("compression.up", where + " sends models; use compression.down");
  }
  check_differences(options, topology);
  if (keeps_state(options) && options.text("sync.late") == "finish")
    refuse(
        "sync.late = finish: a client that is late would be at two rounds of work, and what compression.up "
        "= " +
        options.text("compression.up") +
        " leaves out of the first belongs into the second; use sync.late = cancel, or a method without "
        "memory: compression.error_feedback = off");
}

}  // namespace gossamer
