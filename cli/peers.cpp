#include "cli/peers.h"

#include <algorithm>

#include "comms/topologies/topology.h"
#include "compression/compressor.h"
#include "core/error.h"
#include "engine/simulate.h"
#include "peers/means/compressed_mean.h"
#include "peers/process/peer_process_exchange.h"
#include "simulation/peer_wires.h"
#include "simulation/pool_evaluator.h"
#include "simulation/pooled_peers.h"

namespace gossamer {

void simulate_peers(Federation& federation) {
  const Options& options = federation.options;
  TrainerPool pool(options, *federation.data, threads_for_peers(options, trainer_threads(options)));
  RunFolder folder = RunFolder::create(options);
  PooledPeers peers(options, *federation.data, pool);
  PoolEvaluator evaluator(pool, federation.data->test());
  federation.evaluate_by([&](const Parameters& model) { return evaluator.evaluate(model); });
  federation.report(simulate(federation, std::move(folder), peers));
}

namespace {

void plan_compressed_mean(const Options& options, const ParameterLayout& layout, const Topology& topology,
                          PeerWires& wires, std::span<Seconds> at, PeerPlan& plan) {
  const auto peers = static_cast<int>(at.size());
  const CompressedMeanCost cost = cost_of_compressed_mean(options, layout, topology, peers);
  plan.bytes = cost.bytes;
  plan.known = cost.known;
  plan.form = name_of(cost.form);
  RoutedMessages messages = messages_of_mean(options, layout, topology, peers, cost.form);
  messages.bytes = cost.bytes;
  wires.pass(messages, 1, at);
}

}  // namespace

PeerPlan plan_of_peers(const Options& options, const Model& model, const FederatedData& data) {
  const auto topology = topologies().make(options);
  const int peers = static_cast<int>(options.integer("data.clients"));
  const DeviceModel devices(options);
  PeerWires wires(devices, peers);
  std::vector<Seconds> at(static_cast<std::size_t>(peers));
  const bool every_step = algorithms().make(options)->traits().exchanges_gradients;
  StepFloats floats{model.layout()->size(), 0};
  std::vector<RoutedMessages> means;
  if (every_step) {
    const StepPlan step(options, model, *topology, peers);
    floats = step.floats();
    means = step.means();
  }
  PeerPlan plan;
  if (const auto gossip = topology->gossip_plan(peers)) {
    const auto payload = down_compressors().make(options, *model.layout())->payload_bytes();
    const std::size_t frame = kFrameHeaderBytes + payload.value_or(floats.summed * sizeof(float));
    std::vector<PeerWires::Message> messages;
    for (Rank peer = 0; peer < peers; ++peer) {
      for (const MixingWeight& entry : gossip->row(peer, 1)) {
        if (entry.peer != peer) messages.push_back({peer, entry.peer, frame, 0});
      }
    }
    plan.known = payload.has_value() && options.text("topology.gossip.method") != "gaia";
    plan.bytes = messages.size() * frame;
    wires.deliver(std::move(messages), 1, at);
  } else if (options.text("compression.up") != "none" && !every_step) {
    plan_compressed_mean(options, *model.layout(), *topology, wires, at, plan);
  } else {
    const std::int64_t steps = every_step ? common_steps_per_round(options, data) : 1;
    const auto shares = static_cast<std::size_t>(peers);
    for (Rank peer = 0; peer < peers; ++peer) {
      ExchangeBytes bytes = all_reduce_bytes(*topology, peer, peers, floats.summed + 1);
      bytes += gather_bytes(*topology, peer, peers, floats.gathered, (floats.gathered + shares - 1) / shares);
      plan.bytes += static_cast<std::uint64_t>(steps) * bytes.sent;
    }
    for (const RoutedMessages& mean : means) plan.bytes += static_cast<std::uint64_t>(steps) * mean.bytes;
    // The batch sizes of all steps go in one all-reduce per round, so they add no hops to a step.
    const std::size_t summed_per_step = every_step ? floats.summed : floats.summed + 1;
    for (std::int64_t step = 0; step < steps && topology->kind() == TopologyKind::all_reduce; ++step) {
      wires.all_reduce(*topology, summed_per_step, 1, at);
      wires.gather(*topology, floats.gathered, 1, at);
      for (const RoutedMessages& mean : means) wires.pass(mean, 1, at);
    }
  }
  plan.exchange = *std::ranges::max_element(at);
  return plan;
}

}  // namespace gossamer
