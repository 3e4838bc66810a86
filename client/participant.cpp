#include "client/participant.h"

#include <algorithm>
#include <array>
#include <limits>

#include "client/datasets/data_changes.h"
#include "client/intervals.h"
#include "client/trainers/federated_model.h"
#include "comms/codec.h"
#include "comms/final_model.h"
#include "comms/peer_codec.h"
#include "comms/topologies/tree.h"
#include "core/agreed_digest.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/memory.h"
#include "core/processors.h"
#include "core/run_ended.h"
#include "core/work_terms.h"

namespace gossamer {
namespace {

using Clock = Transport::Clock;

constexpr std::size_t kMostSettings = 16;
constexpr std::chrono::milliseconds kLookInterval{10};  // how often a trainer looks up

Round client_rounds_per_version(const Options& options) {
  if (options.text("topology.name") != "tree") return 1;
  const TreePlan plan(options.integer("data.clients"), tree_fanout(options));
  Round rounds = 1;
  for (std::int64_t level = 0; level < plan.levels(); ++level) {
    // No run comes as far as a product that overflows.
    if (__builtin_mul_overflow(rounds, options.integer("topology.tree.rounds"), &rounds))
      return std::numeric_limits<Round>::max();
  }
  return rounds;
}

}  // namespace

Participant::Participant(const Options& options, const FederatedData& data)
    : Participant(options, data, make_federated_model(options, data.shape())) {}

Participant::Participant(const Options& options, const FederatedData& data, std::unique_ptr<Model> model)
    : options_(options),
      data_(data),
      client_(options, data, std::move(model)),
      saves_state_(saves_client_state(options, false)),
      on_request_(options.text("sync.pull") == "on_request"),
      lockstep_(options.text("sync.mode") == "bsp"),
      schedule_(options),
      rounds_per_version_(client_rounds_per_version(options)),
      attempt_(first_attempt()),
      models_(client_.shards().shards()),
      processors_(usable_threads()),
      memory_bytes_(usable_memory()) {
  const Placement placement = privacy_plan(options).placement;
  if (placement == Placement::client || placement == Placement::example)
    ledger_.emplace(options, CountingPlan{});
  const std::string& folder = options.text("client.state_dir");
  if (folder.empty()) return;
  if (on_request_)
    throw ConfigError(
        "client.state_dir = " + folder +
        ": with sync.pull = on_request clients are in the middle of their training at any time; "
        "leave it out");
  if (client_.keeps_state()) folder_.emplace(options, folder, rounds_per_version_);
  saves_state_ = false;
}

Result<Parcel> Participant::answer(const Parcel& models, std::function<bool()> called_off) {
  const ClientId client = models.header().client;
  const Round round = models.header().round;
  if (checked_.insert(client).second) check_site_data(options_, data_, client, round);
  const std::int64_t task = models.header().notes.get_or_default<WorkTerms>().task;
  if (task == WorkTerms::kEvaluate)
    return client_.take_part(models, state_to_evaluate(client, round), std::move(called_off));
  if (task != WorkTerms::kTrain) return client_.take_part(models, state_of(client), std::move(called_off));
  const auto last = answers_.find(client);
  if (has_answered(models.header())) return last->second;
  const bool went_back = last != answers_.end() && last->second.header().round > round;
  if (lockstep_) {
    std::erase_if(answers_, [&](const auto& answer) { return answer.second.header().round != round; });
  }

  if (!may_release(client, round)) {
    return Fault{FaultKind::malformed, "client " + std::to_string(client) +
                                           " is asked for more than privacy.target_epsilon allows"};
  }
  if (lockstep_) client_.rewind(client, round);
  prepare_state(client, round, went_back);
  ClientState* const state = with_first_layers(state_of(client));
  auto update = client_.take_part(models, state, std::move(called_off));
  if (update && folder_) folder_->save(client, round, *state);
  if (update) answers_[client] = update.value();
  trained_ = round;
  return update;
}

// A client counts for itself, so that its own budget does not rest on an honest coordinator.
bool Participant::may_release(ClientId client, Round round) {
  if (!ledger_) return true;
  const std::array asked{client};
  if (!ledger_->allows(asked)) return false;
  static_cast<void>(ledger_->spend(round, asked));
  return true;
}

void Participant::go_on(const FrameHeader& model, std::function<bool()> called_off) {
  client_.go_on(model, state_of(model.client), std::move(called_off));
}

bool Participant::has_answered(const FrameHeader& model) const {
  const auto last = answers_.find(model.client);
  return last != answers_.end() && last->second.header().round == model.round;
}

std::string Participant::serve(Transport& transport, std::vector<ClientId> clients,
                               std::chrono::seconds patience, const std::function<bool()>& stop_requested,
                               const Reach& reach) {
  // Under mpirun, where nothing has an address, no client outlives its coordinator.
  keeps_for_return_ = saves_state_ && lockstep_ && !transport.endpoint().empty();
  bool has_resumed = false;
  std::vector<std::set<ClientId>> welcome(client_.shards().shards());
  std::size_t reached = 1;  // shards; the others are known once shard 0 says where they are
  Clock::time_point last_heard = Clock::now();
  Clock::time_point last_registration{};
  bool greeted = !set_aside_.empty();  // on standby
  std::vector<std::string> settings;  // which the server sends before it refuses this client
  // One client less; the others of this process go on.
  const auto remove = [&](ClientId client) {
    std::erase(clients, client);
    for (auto& of_shard : welcome) of_shard.erase(client);
    is_out_ = clients.empty();
  };
  const auto register_again = [&](ClientId client) {
    for (auto& of_shard : welcome) of_shard.erase(client);
    ++attempt_;
    last_registration = {};
  };
  for (;;) {
    const Clock::time_point now = Clock::now();
    if (stop_requested()) {
      for (const ClientId client : clients) {
        static_cast<void>(transport.send(0, encode_text(FrameType::leave, 0, client, "stopped by a signal")));
      }
      static_cast<void>(transport.flush(now + kFlushTime));
      return "signal";
    }
    // What comes in slowly is a word too, from who has let this process in.
    if (!welcome[0].empty()) last_heard = std::max(last_heard, transport.last_heard());
    if (now - last_heard > patience) {
      throw RunError("no word from the server at " + transport.endpoint() + " for " +
                     std::to_string(patience.count()) + " s");
    }
    if (now - last_registration > kRegistrationInterval) {
      for (std::size_t s = 0; s < reached; ++s) {
        if (welcome[s].size() < clients.size()) register_clients(transport, static_cast<Rank>(s), clients);
      }
      last_registration = now;
    }
    auto message = next(transport, now + kPollInterval);
    if (!message) {
      if (message.fault().kind == FaultKind::malformed)
        log_warning("dropped a frame: " + message.fault().reason);
      if (message.fault().kind == FaultKind::disconnected) {
        log_warning("connection to the server lost: " + message.fault().reason);
        const auto shard = static_cast<std::size_t>(std::max(0, message.fault().peer));
        if (shard < welcome.size()) welcome[shard].clear();
        models_.clear();
        ++attempt_;
      }
      continue;
    }
    last_heard = Clock::now();
    const auto shard = static_cast<std::size_t>(message.value().from);
    if (shard >= welcome.size()) continue;  // nobody that serves
    const Frame& frame = message.value().frame;
    switch (frame.header.type) {
      case FrameType::welcome:
        if (clients.size() == 1 && clients[0] == kUnassignedClient)
          assigned_ = clients[0] = frame.header.client;
        if (shard == 0 && frame.header.sequence != kPreliminaryWelcome && !std::exchange(has_resumed, true))
          resume(frame.header.round, clients, takes_folders_ ? decode_text(frame).value_or("") : "");
        // Under mpirun nobody waits for others, and nothing has an address.
        if (!std::exchange(greeted, true) && !transport.endpoint().empty())
          log_info("taking part as client " + std::to_string(frame.header.client) + " of the server at " +
                   transport.endpoint() + "; waiting for its first model");
        if (!welcome[shard].insert(frame.header.client).second) break;
        served_.erase(frame.header.client);
        // A server in several shards knows who wants the model once all have heard of it.
        if (on_request_ && welcome.size() == 1)
          static_cast<void>(transport.send(0, encode_signal(FrameType::ready, 0, frame.header.client)));
        break;
      case FrameType::roster:
        if (reached < welcome.size()) {
          const auto shards = decode_roster(frame);
          if (!shards || shards.value().size() != welcome.size())
            throw RunError("the server's list of its shards is not one of " + std::to_string(welcome.size()));
          if (reach) reach(frame.header.client, shards.value());
          reached = welcome.size();
          last_registration = {};
        }
        break;
      case FrameType::model:
        if (!welcome[shard].contains(frame.header.client)) break;  // not from who has let it in
        if (const auto models = models_.add(shard, frame)) {
          const ClientId client = models->header().client;
          const Served served = serve_model(transport, *models);
          if (served == Served::registers_again) register_again(client);
          if (served == Served::has_left) remove(client);
          last_heard = Clock::now();  // training took its time; the server was not asked to speak meanwhile
        }
        break;
      case FrameType::state:
        if (shard == 0 && is_first_layers(frame.header)) take_first_layers(frame);
        break;
      case FrameType::repeat:
        if (!welcome[shard].contains(frame.header.client)) break;
        if (has_answered(frame.header)) {
          static_cast<void>(transport.send(0, answers_.at(frame.header.client).first));
        } else {
          register_again(frame.header.client);
        }
        break;
      case FrameType::show:
        save_states(frame.header.round, clients);
        static_cast<void>(transport.send(0, encode_saved(0, frame.header.client, frame.header.round)));
        break;
      case FrameType::rejected:
        log_error(
            (frame.header.round > 0 ? "round " + std::to_string(frame.header.round) + ": " : std::string()) +
            "the server refuses what client " + std::to_string(frame.header.client) +
            " has sent: " + decode_text(frame).value_or("no reason"));
        if (gossamer::is_out(frame)) remove(frame.header.client);
        break;
      case FrameType::cancel:
        models_.drop(frame.header.client, frame.header.round);
        break;
      case FrameType::refuse:
        if (is_setting(frame)) {
          if (settings.size() < kMostSettings) settings.push_back(decode_text(frame).value_or(""));
          break;
        }
        throw RefusedByServer(decode_text(frame).value_or("no reason"), std::move(settings));
      case FrameType::finish: {
        std::string reason = decode_text(frame).value_or("no reason");
        if (is_failure(frame)) throw RunEnded(reason);
        return reason;
      }
      default:
        break;
    }
    if (is_out_) {
      static_cast<void>(transport.flush(Clock::now() + kFlushTime));
      return "out of the run";
    }
  }
}

Participant::Served Participant::serve_model(Transport& transport, const Parcel& models) {
  const FrameHeader& work = models.header();
  const ClientId client = work.client;
  const bool again = has_answered(work);
  const auto called_off = [&] { return is_over(transport, work); };
  try {
    const Result<Parcel> update = answer(models, called_off);
    if (!update) {
      log_error(update.fault().reason);
      static_cast<void>(transport.send(0, encode_text(FrameType::leave, 0, client, update.fault().reason)));
      // A difference that makes no model here: who comes back is given one as a whole.
      const bool lacks_base = base_of(work) != 0 && update.fault().kind == FaultKind::malformed;
      return lacks_base ? Served::registers_again : Served::has_left;
    }
    for (std::size_t s = 0; s < update.value().frames(); ++s)
      static_cast<void>(transport.send(static_cast<Rank>(s), update.value()[s]));
    if (!on_request_) return Served::well;
    // A repeated update has used up the request of a new connection. On an old one the next request is under
    // way.
    if (!served_.insert(client).second && again) return Served::well;
    if (!again) go_on(work, called_off);
    static_cast<void>(transport.send(0, encode_signal(FrameType::ready, 0, client)));
  } catch (const WorkCalledOff&) {
  }
  return Served::well;
}

Result<Message> Participant::next(Transport& transport, Clock::time_point deadline) {
  if (set_aside_.empty()) return transport.receive(deadline);
  Result<Message> first = std::move(set_aside_.front());
  set_aside_.pop_front();
  return first;
}

// Looks at what comes in while this process trains, at most every few milliseconds: whether the work is
// called off, or the run is over. Everything else is set aside, in order.
bool Participant::is_over(Transport& transport, const FrameHeader& work) {
  if (Clock::now() - last_look_ < kLookInterval) return false;
  last_look_ = Clock::now();
  for (;;) {
    auto message = transport.receive(last_look_);
    if (!message && message.fault().kind == FaultKind::timeout) return false;
    if (!message || message.value().frame.header.type != FrameType::cancel) {
      const bool run_is_over = message && message.value().frame.header.type == FrameType::finish;
      if (run_is_over) set_aside_.clear();
      set_aside_.push_back(std::move(message));
      if (run_is_over) return true;
      continue;
    }
    const FrameHeader called_off = message.value().frame.header;
    if (called_off.client == work.client && called_off.round == work.round) return true;
    // Of another client of this process, whose work has not begun.
    std::erase_if(set_aside_, [&](const Result<Message>& waiting) {
      if (!waiting) return false;
      const FrameHeader& header = waiting.value().frame.header;
      return header.type == FrameType::model && header.client == called_off.client &&
             header.round == called_off.round;
    });
  }
}

void Participant::take_over(std::uint64_t attempt, std::vector<Message> messages) {
  attempt_ = attempt;
  for (Message& message : messages) set_aside_.emplace_back(std::move(message));
}

void Participant::register_clients(Transport& transport, Rank shard, const std::vector<ClientId>& clients) {
  for (const ClientId client : clients)
    static_cast<void>(transport.send(shard, encode_hello(0, client, hello_of(client), attempt_)));
}

Hello Participant::hello_of(ClientId client) {
  Hello hello{agreed_digest(options_), client_.model().layout()->fingerprint(), 0, kProtocolVersion,
              static_cast<std::int64_t>(client_.shards().shards())};
  if (!privacy_plan(options_).is_private()) {
    hello.processors = processors_;
    hello.memory_bytes = memory_bytes_;
    // The share of a client that asks for a number is not known yet.
    const ClientId owner = options_.flag("data.own") ? 0 : client;
    if (owner < data_.clients()) hello.examples = static_cast<double>(data_.examples(owner));
  }
  // So that it need not be sent the model again if only the update was lost.
  const auto last = answers_.find(client);
  const bool can_repeat = last != answers_.end() && !on_request_ && hello.shards == 1;
  hello.held = can_repeat ? last->second.header().round : 0;
  return hello;
}

}  // namespace gossamer
