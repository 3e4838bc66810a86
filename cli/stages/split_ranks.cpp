// Split learning under mpirun: rank 0 is the edge, and the devices take turns on the ranks that train.
#include <utility>

#include "cli/stages/split_run.h"
#include "comms/mpi/mpi_transport.h"
#include "core/error.h"
#include "core/logging.h"
#include "engine/coordinators.h"
#include "engine/fleet/emulated_network.h"
#include "engine/settings/limits.h"
#include "server/driver/transport_driver.h"

namespace gossamer {
namespace {

std::vector<ClientId> devices_on_rank(const Options& options, const MpiSession& session) {
  const int first = options.flag("train.coordinator_trains") ? 0 : 1;
  if (session.world_size() == first)
    throw ConfigError(
        "train.coordinator_trains = false: with one rank nobody would train; start more with mpirun -n");
  std::vector<ClientId> clients;
  for (ClientId client = session.rank() - first; client >= 0 && client < options.integer("data.clients");
       client += session.world_size() - first)
    clients.push_back(client);
  return clients;
}

void run_edge_rank(Federation& federation, std::unique_ptr<Transport> ranks, std::vector<ClientId> clients) {
  const std::shared_ptr<SplitEdge> edge = become_edge(federation);
  const auto transport = federation.listener(std::move(ranks));
  RunFolder folder = RunFolder::create(federation.options);
  const auto device = clients.empty() ? nullptr : make_split_device(federation);
  const auto answer = [&](const Parcel& model) {
    return device->take_part(model, [&](const Frame& question) { return edge->answer(question); });
  };
  TransportDriver driver(federation.options, *transport, {std::move(clients), answer, {}},
                         {std::nullopt, ""});
  const auto coordinator = choose_coordinator(federation);
  Driving driving;
  driving.drive = [&](RunKeeper& keeper) {
    return driver.run(*coordinator, keeper, federation.stop_requested);
  };
  federation.report(run_to_end(federation, *coordinator, std::move(folder), std::move(driving)));
}

}  // namespace

void train_split(Federation& federation, MpiSession& session) {
  constexpr std::chrono::hours kForever{24 * 365};  // no timeout: mpirun watches over the ranks
  constexpr std::chrono::seconds kForRankZero{5};   // time for rank 0 to end the run after a signal
  std::vector<ClientId> clients = devices_on_rank(federation.options, session);
  auto transport =
      at_a_distance(federation.options, make_mpi_transport(session, max_payload_bytes(federation)));
  if (session.rank() == 0) {
    run_edge_rank(federation, std::move(transport), std::move(clients));
  } else if (clients.empty()) {
    log_warning("rank " + std::to_string(session.rank()) +
                " has no clients: there are more ranks than clients");
  } else {
    run_devices(federation, *transport, {std::move(clients), kForever},
                after_grace(federation.stop_requested, kForRankZero));
  }
}

}  // namespace gossamer
