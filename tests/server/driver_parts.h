#pragma once

#include <gmock/gmock.h>

#include <sstream>

#include "core/overloaded.h"
#include "server/driver/client_actions.h"
#include "server/driver/client_events.h"
#include "tests/comms/scripted_transport.h"
#include "tests/core/temporary_folder.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {

// "joined 0, ready 0"
inline std::string names_of(const std::vector<Event>& events) {
  const Overloaded name{[](const Joined&) { return "joined "; }, [](const Left&) { return "left "; },
                        [](const Arrived&) { return "arrived "; }, [](const Ready&) { return "ready "; },
                        [](const auto&) { return "other "; }};
  std::string text;
  for (const Event& event : events) {
    if (!text.empty()) text += ", ";
    text += std::visit(name, event) + std::to_string(client_of(event).value_or(-1));
  }
  return text;
}

// One process of a server with two clients and a model of two floats, without its driver.
struct DriverParts {
  using Keys = std::map<std::string, std::string>;

  explicit DriverParts(const TemporaryFolder& folder, Keys keys = {}, LocalClients own = {})
      : options(configured(folder, std::move(keys))), local(std::move(own), shard_count()) {
    keeper.resume(*coordinator, true);
    RunServices services;
    services.evaluate = [this](const Parameters&) {
      on_evaluation();
      return Evaluation{};
    };
    services.save_model = [](const Parameters&, const std::filesystem::path&) {};
    keeper.set_services(std::move(services));
    run.emplace(*coordinator, &keeper, clock);
    relay.emplace(options, transport, shards.get(), connections, *run, local);
    events.emplace(options, connections, *run, *relay, &board);
    actions.emplace(options, connections, *run, *relay, local, &board);
  }

  static Options configured(const TemporaryFolder& folder, Keys keys) {
    keys.insert({{"run.out", (folder / "run").string()},
                 {"run.resume", "true"},
                 {"data.clients", "2"},
                 {"cohort.fraction", "1"},
                 {"server.checkpoint_every", "0"}});
    return server_options(keys);
  }
  std::size_t shard_count() const { return static_cast<std::size_t>(options.integer("server.shards")); }
  Message hello(Rank from, ClientId client) const {
    const Hello content{options.digest(), initial->layout->fingerprint(), 0, kProtocolVersion,
                        options.integer("server.shards")};
    return {from, encode_hello(0, client, content)};
  }
  void connect(Rank from, ClientId client) {
    connections.seat(std::get<Connections::Applicant>(connections.take(hello(from, client))));
  }
  Actions take_up() {
    journal.emplace(keeper.folder().journal(), options.digest(), coordinator->version());
    return run->take_up(*journal);
  }
  RunSummary summary() { return keeper.finish(*coordinator, "signal"); }

  Options options;
  std::shared_ptr<const Parameters> initial = model_of({1, 2});
  std::function<void()> on_evaluation = [] {};
  std::ostringstream out;
  ProgressPrinter progress{out, ProgressStyle::quiet, 1};
  RunKeeper keeper{options, RunFolder::create(options), "wall", progress};
  std::unique_ptr<Coordinator> coordinator = make_server_coordinator(options, initial);
  std::optional<Journal> journal;
  ScriptedTransport transport;
  std::shared_ptr<RemoteShards> shards = make_remote_shards(options, initial, transport, std::nullopt);
  StatusBoard board{2, 1};
  RunClock clock;
  LocalQueue local;
  Connections connections{options, *initial->layout, transport, {.population = 2}};
  std::optional<JournaledRun> run;
  std::optional<ShardRelay> relay;
  std::optional<ClientEvents> events;
  std::optional<ClientActions> actions;
};

}  // namespace gossamer
