// gossamer train where the ranks are peers: client k lives on rank k mod N; rank 0 keeps the run too.
#include "cli/peers.h"
#include "cli/run/shared_evaluation.h"
#include "gpu/libtorch/device.h"
#include "comms/codec.h"
#include "comms/collectives/mpi_link.h"
#include "comms/mpi/mpi_transport.h"
#include "core/error.h"
#include "engine/fleet/emulated_network.h"
#include "engine/settings/limits.h"
#include "peers/coordinator/peer_recorder.h"
#include "peers/process/peer_process.h"
#include "server/keeper/time_book.h"

namespace gossamer {
namespace {

constexpr std::chrono::hours kPatience{24 * 365};  // mpirun watches over the ranks
constexpr std::uint64_t kMostScoreBytes = 1U << 30U;  // of one batch of test examples

void check_ranks(const Options& options, const Topology& topology, int ranks) {
  const std::int64_t clients = options.integer("data.clients");
  // Peers that share a rank train one after the other, so the last would always be late.
  const std::string own_ranks = options.integer("sync.backup_workers") > 0 ? " and backup workers"
                                : options.flag("devices.emulated")         ? " and devices.emulated"
                                                                           : "";
  const std::string chosen = "topology.name = " + options.text("topology.name") + own_ranks;
  if (!options.flag("train.coordinator_trains"))
    throw ConfigError("train.coordinator_trains = false: with " + chosen + " every rank is a peer");
  if (topology.kind() == TopologyKind::gossip && own_ranks.empty()) {
    if (ranks > clients)
      throw ConfigError("data.clients = " + std::to_string(clients) + ": fewer peers than the job's " +
                        std::to_string(ranks) + " ranks; start it with mpirun -n " + std::to_string(clients));
  } else if (ranks != clients) {
    throw ConfigError("data.clients = " + std::to_string(clients) + ": with " + chosen +
                      " each of the job's " + std::to_string(ranks) +
                      " ranks is a client; start it with mpirun -n " + std::to_string(clients) +
                      (options.changed("data.partition_file") ? "" : ", or give data.clients = " + std::to_string(ranks)));
  }
}

}  // namespace

void train_peers(Federation& federation, MpiSession& session) {
  const Options& options = federation.options;
  const auto topology = topologies().make(options);
  check_ranks(options, *topology, session.world_size());
  const auto transport = at_a_distance(options, make_mpi_transport(session, max_payload_bytes(federation)));
  const auto network = make_rank_network(*transport, session.world_size());
  PeerProcess process(options, *federation.data);

  PeerPlace peers;
  peers.network = network.get();
  peers.patience = kPatience;
  peers.device_seconds = training_of_devices(options, federation.examples_of_clients());
  for (ClientId client = session.rank(); client < options.integer("data.clients");
       client += session.world_size())
    peers.clients.push_back(client);
  if (topology->kind() == TopologyKind::all_reduce)
    sum_over(at_a_distance(options, make_mpi_link(session, *topology)), options, *topology, peers);
  if (topology->kind() == TopologyKind::library_all_reduce) peers.all_reduce = make_mpi_all_reduce(session);
  // Peers that gossip go on training while rank 0 evaluates.
  SharedEvaluation evaluation({session.rank() == 0 ? process.model() : *federation.model,
                               federation.data->test(), evaluation_device(options)},
                              make_mpi_transport(session, max_payload_bytes(federation) + kMostScoreBytes),
                              topology->kind() == TopologyKind::gossip ? 1 : session.world_size(),
                              federation.data->source().checksum.value_or(0));
  if (session.rank() != 0) {
    peers.between_frames = [&] { evaluation.help(); };
    process.run(std::move(peers));
    return;
  }

  RunFolder folder = RunFolder::create(options);
  PeerCoordinator coordinator(options, federation.initial);
  federation.evaluate_by([&](const Parameters& model) { return evaluation.evaluate(model.values); });
  Driving driving;
  driving.examples_of_peers = federation.examples_of_clients();
  driving.drive = [&](RunKeeper& keeper) {
    const auto start = std::chrono::steady_clock::now();
    const Seconds offset = keeper.time_offset();
    PeerRecorder recorder(
        options, coordinator, keeper,
        [&](ClientId client, const Frame& frame) { network->send(client, frame); },
        [&] {
          return offset + std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
        });
    peers.record = [&](const Frame& frame) {
      recorder.take(frame);
      if (frame.header.type != FrameType::leave) return;
      // Its rank ends, and the job with it.
      if (recorder.end() && !recorder.end()->success) throw RunError(recorder.end()->reason);
      throw RunError("client " + std::to_string(frame.header.client) + " is lost (" +
                     decode_text(frame).value_or("no reason given") + ")");
    };
    peers.recorded_round = [&] { return coordinator.version(); };
    peers.stop_requested = [&] {
      if (federation.stop_requested()) recorder.stop();
      return false;  // this rank goes on until all can stop
    };
    for (ClientId client = 0; client < options.integer("data.clients"); ++client) {
      const std::int64_t rank = client % session.world_size();
      keeper.times()->join(client, rank, "rank " + std::to_string(rank));
      recorder.join(client);
    }
    return process.run(std::move(peers));
  };
  federation.report(run_to_end(federation, coordinator, std::move(folder), std::move(driving)));
}

}  // namespace gossamer
