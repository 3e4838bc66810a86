#include "tests/server/copies_fleet.h"

#include <algorithm>
#include <cmath>
#include <sstream>
#include <stdexcept>

#include "core/errors/run_ended.h"
#include "core/logging.h"
#include "engine/settings/configuration.h"
#include "server/copies/replicated_shards.h"
#include "server/driver/transport_driver.h"
#include "server/shards/sharded_coordinator.h"

namespace gossamer::copies {
namespace {

using namespace std::chrono_literals;

constexpr int kFirstSite = 100;  // the node of client 0
const std::string kFirstAddress = "first";

struct Killed {};

Options options_of_fleet(const std::filesystem::path& folder, Keys keys) {
  if (!keys.contains("run.resume")) std::filesystem::remove_all(folder);
  keys.insert({{"run.out", folder.string()},
               {"run.resume", "true"},
               {"run.rounds", std::to_string(Fleet::kRounds)},
               {"data.clients", std::to_string(Fleet::kClients)},
               {"cohort.fraction", "1"},
               {"server.shards", "3"},
               {"server.replicas", "1"},
               {"server.client_timeout_s", "3600"},
               {"server.checkpoint_every", "4"}});
  Options options(full_schema());
  for (const auto& [key, value] : keys) options.set(key, value);
  resolve(options);
  return options;
}

std::shared_ptr<const Parameters> first_model() {
  auto layout = std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"a", {4, 8}, 0, 0, TensorRole::parameter},
                              {"b", {4, 8}, 0, 0, TensorRole::parameter},
                              {"c", {4, 8}, 0, 0, TensorRole::parameter}});
  return std::make_shared<const Parameters>(Parameters{std::move(layout), FloatBuffer(Fleet::kFloats, 1.0F)});
}

std::string role_of(int node) { return node == 0 ? "first" : node < kFirstSite ? "shard" : "client"; }

std::string name_of_frame(const Frame& frame) {
  static const std::map<FrameType, std::string> names{
      {FrameType::hello, "hello"},    {FrameType::welcome, "welcome"}, {FrameType::model, "model"},
      {FrameType::update, "update"},  {FrameType::ready, "ready"},     {FrameType::state, "state"},
      {FrameType::section, "section"}};
  static const std::vector<std::string> messages{"registration", "roster", "order", "done", "notice"};
  const FrameType type = frame.header.type;
  if (type == FrameType::copies) return messages.at(decode_copy_message(frame).value().index());
  return names.contains(type) ? names.at(type) : "other";
}

}  // namespace

struct Fleet::Site {
  Site(const Options& options, const Parameters& initial, ClientId client, Network::Port& own)
      : port(own),
        journey(options, initial.layout),
        host(options, journey),
        session(host, port, settings(client)) {}

  SessionSettings settings(ClientId client) {
    return {{client}, 1h, [this](ClientId, const std::vector<std::string>& addresses) {
              for (Rank shard = 1; shard < std::ssize(addresses); ++shard)
                port.dial(shard, addresses[static_cast<std::size_t>(shard)]);
            }};
  }

  Network::Port& port;
  Journey journey;
  ClientHost host;
  ClientSession session;
};

Fleet::Fleet(const std::filesystem::path& folder, Keys keys, std::uint64_t seed)
    : options_(options_of_fleet(folder, std::move(keys))),
      initial_(first_model()),
      shards_(static_cast<int>(options_.integer("server.shards"))),
      network_(seed),
      holders_(static_cast<std::size_t>(shards_)) {
  set_up_logging(-2);
  step = [](ClientId client, Round round, std::size_t index, float model) {
    return std::sin(static_cast<float>(client + 5 * round) + static_cast<float>(index * index)) -
           0.1F * model;
  };
  network_.sent = [this](auto&&... what) { hear(what...); };
}

Fleet::~Fleet() = default;

Fleet::Outcome Fleet::run() {
  Outcome outcome;
  for (int shard = 1; shard < shards_; ++shard) start_holder(shard);
  for (ClientId client = 0; client < kClients; ++client) start_site(client);
  for (;;) {
    first_ = &network_.open(0, kFirstAddress);
    first_->wait = [this] {
      while (first_->is_open && first_->inbox.empty() && silences_ == 0) advance();
      if (!first_->is_open) throw Killed{};
      if (!first_->inbox.empty()) silences_ = 0;
      if (silences_ > 0 && ++silences_ > 5 && !is_ending_) throw std::logic_error("all wait for each other");
    };
    try {
      run_first(outcome);
      return outcome;
    } catch (const Killed&) {
      for (const auto& [key, value] : after_kill) options_.set(key, value);
      for (auto steps = below(60); steps > 0; --steps) advance();
      silences_ = 0;
    }
  }
}

// As serve() does it.
void Fleet::run_first(Outcome& outcome) {
  const ReplicatedShards::Waits waits{stay_dead.empty() ? 1h : 0h, 1h};
  const auto shards = std::make_shared<ReplicatedShards>(options_, *initial_->layout, *first_, waits);
  ShardedCoordinator coordinator(options_, initial_, shards);
  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, kRounds);
  RunKeeper keeper(options_, RunFolder::create(options_), "wall", progress);
  keeper.resume(coordinator, true);
  Journal journal(keeper.folder().journal(), options_.digest(), coordinator.version(), std::nullopt, shards_);

  std::map<Round, RoundMetrics> rounds;
  RunServices services;
  services.evaluate = [&](const Parameters&) {
    outcome.evaluated.push_back(coordinator.version());
    return Evaluation{.correct = coordinator.version() == 2 ? 9.0 : 5.0, .count = 10};
  };
  services.save_model = [&](const Parameters& model, const std::filesystem::path& path) {
    (path == keeper.folder().model() ? outcome.model : outcome.best)
        .assign(model.values.begin(), model.values.end());
  };
  services.saved = [&](Round version) { journal.rest_on(version); };
  services.recorded = [&](const RoundMetrics& metrics) { rounds[metrics.round] = metrics; };
  keeper.set_services(std::move(services));

  TransportDriver driver(options_, *shards, {}, {1h, ""});
  const auto never = [] { return false; };
  try {
    shards->run(journal, keeper, never, [&] { return driver.run(coordinator, keeper, never, &journal); });
  } catch (const RunError& error) {
    outcome.error = error.what();
  }
  is_ending_ = true;
  silences_ = 0;
  keeper.finish(coordinator, "test");
  for (const auto& [round, metrics] : rounds) {
    outcome.bytes_up += metrics.bytes_up;
    outcome.bytes_down += metrics.bytes_down;
    outcome.bytes_control += metrics.bytes_control;
    outcome.rejected += metrics.rejected;
  }
}

// Every other start is at a new address.
void Fleet::start_holder(int shard) {
  Holder& holder = holders_[static_cast<std::size_t>(shard)];
  const bool moves = holder.port == nullptr || below(2) == 0;
  holder.port = &network_.open(shard, moves ? "start" + std::to_string(++starts_) : holder.port->address);
  holder.port->dial(0, kFirstAddress);
  holder.process = std::make_shared<HolderProcess>(options_, *initial_, shard, *holder.port);
  step_holder(shard);
}

void Fleet::start_site(ClientId client) {
  Network::Port& port = network_.open(kFirstSite + static_cast<int>(client), "site" + std::to_string(client));
  port.dial(0, kFirstAddress);
  step_site(*sites_.emplace_back(std::make_unique<Site>(options_, *initial_, client, port)));
}

void Fleet::advance() {
  if (below(30) == 0 && start_the_dead()) return;
  const Network::Port* const port = network_.deliver();
  if (port == nullptr && sleeper && kills > 0) {
    Site& site = *sites_[static_cast<std::size_t>(*std::exchange(sleeper, std::nullopt))];
    while (!site.port.inbox.empty() && !site.session.end()) step_site(site);
  } else if (port == nullptr) {
    if (!start_the_dead()) silences_ = 1;
  } else if (port->node >= kFirstSite) {
    const ClientId client = port->node - kFirstSite;
    if (client != sleeper || kills == 0) step_site(*sites_[static_cast<std::size_t>(client)]);
  } else if (port->node > 0) {
    step_holder(port->node);
  }
}

// A new process whose predecessor is still registered would have to wait for its next hello.
bool Fleet::start_the_dead() {
  for (int shard = 1; shard < shards_ && !is_ending_; ++shard) {
    const Network::Port& port = *holders_[static_cast<std::size_t>(shard)].port;
    if (port.is_open || stay_dead.contains(shard) || network_.is_missed(port)) continue;
    start_holder(shard);
    return true;
  }
  return false;
}

void Fleet::step_holder(int shard) {
  const Holder holder = holders_[static_cast<std::size_t>(shard)];
  // Two more turns: the one after a loss says hello.
  int turns = 0;
  const auto has_done = [&] { return !holder.port->is_open || (holder.port->inbox.empty() && ++turns > 1); };
  try {
    if (holder.process->run(holder.port->address, 1h, has_done) == "signal") return;
  } catch (const RunEnded&) {  // as shard 0 has
  } catch (const RunError& error) {
    throw std::logic_error(std::string("a shard has failed: ") + error.what());
  }
  network_.close(*holder.port, false);
}

void Fleet::step_site(Site& site) {
  try {
    for (int turns = 0; !site.session.end() && turns < 2; ++turns) {
      const auto work = site.session.next(Transport::Clock::now());
      if (!work) continue;
      ++trainings[{work->client, work->round}];
      Update update{{{}, FloatBuffer(kFloats)}};
      update.info.weight = 1;
      for (std::size_t i = 0; i < kFloats; ++i)
        update.values[i] = step(work->client, work->round, i, work->model.values[i]);
      site.session.submit(*work, std::move(update));
      if (site.host.on_request()) site.session.request_model(work->client);
    }
  } catch (const RunEnded&) {  // the session has its end
  }
  if (site.session.end()) network_.close(site.port, false);
}

void Fleet::hear(Network::Wire& wire, const Network::Port& from, const Network::Port& to,
                 const Frame& frame) {
  const FrameType type = frame.header.type;
  if (type == FrameType::finish && std::exchange(dies_at_end, false)) {
    wire.dialler.coming.pop_back();
    kill(0);
    throw Killed{};
  }
  is_ending_ = is_ending_ || type == FrameType::finish;
  if (is_ending_) return;
  if (tamper && type == FrameType::update && to.node > 0)
    tamper(to.node, wire.listener.coming.back().value().frame);
  std::string kind = role_of(from.node) + ' ' + name_of_frame(frame) + ' ';
  if (const auto decoded = decode_copy_message_as<CopyCommand>(frame)) {
    const auto command = decoded.value().kind;
    if (command == CopyCommand::Kind::carry_out) holders_[static_cast<std::size_t>(to.node)].is_whole = true;
    if (command == CopyCommand::Kind::snapshot) ++snapshots;
    kind += std::to_string(static_cast<int>(command)) + ' ';
  }
  watched_ = &wire;
  watch(kind + role_of(to.node));
  if (from.node == 0 && !from.is_open) throw Killed{};
}

bool Fleet::can_lose(int shard) const {
  if (shard == 0) return first_ != nullptr && first_->is_open;
  ShardSet rest = 0;
  for (std::size_t other = 1; other < holders_.size(); ++other) {
    if (std::cmp_not_equal(other, shard) && holders_[other].is_whole) rest |= set_of_one_shard(other);
  }
  const Network::Port* const port = holders_[static_cast<std::size_t>(shard)].port;
  return port != nullptr && port->is_open && !CopyPlan(holders_.size()).first_range_without_holder(rest);
}

void Fleet::kill(int shard) {
  Holder& holder = holders_[static_cast<std::size_t>(shard)];
  ++kills;
  holder.is_whole = false;
  network_.close(shard == 0 ? *first_ : *holder.port, true);
}

bool Fleet::cut() {
  const int dialler = watched_->dialler.port->node;
  if (watched_->listener.port->node == 0) {
    if (dialler >= kFirstSite || !can_lose(dialler)) return false;
    holders_[static_cast<std::size_t>(dialler)].is_whole = false;
  }
  network_.cut(*watched_);
  return true;
}

}  // namespace gossamer::copies
