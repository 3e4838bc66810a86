// A coordinator that crashes and goes on from its checkpoint and its journal, between clients that crash,
// stall and come back, over links that lose, double and reorder messages. Each seed is another story; what
// must hold in all of them is in check_round() and finish().
//   GOSSAMER_CHAOS_SEED=N server_tests --gtest_filter=...     replays one
//   GOSSAMER_CHAOS_SEEDS=N                                    tries so many
#include <gtest/gtest.h>

#include <cmath>
#include <cstdlib>
#include <functional>
#include <numeric>

#include "core/cohort/turn_list.h"
#include "core/rng.h"
#include "server/journal/replay.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

constexpr std::int64_t kAllClients = 5;
constexpr Round kAllRounds = 12;
constexpr int kTroubledSteps = 150, kMostSteps = 5000;

#ifdef GOSSAMER_SANITIZED
constexpr std::uint64_t kSeeds = 200;
#else
constexpr std::uint64_t kSeeds = 2500;
#endif

std::uint64_t number_in(const char* variable, std::uint64_t otherwise) {
  const char* const text = std::getenv(variable);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

// What a faulty program might do to events and actions. Each fault has to be found.
struct Planted {
  std::string name;
  std::function<bool(Event&, Coordinator&, Rng&)> event;  // false: it is lost
  std::function<bool(Action&, Rng&)> action;
};

// A client's update says who made it and for which round: the model shows which updates it was made of.
CompressedUpdate honest_update(ClientId client, Round round) {
  std::vector<float> values(kAllClients + 1);
  values[static_cast<std::size_t>(client)] = 1;
  values[kAllClients] = static_cast<float>(round);
  return update_of(client, round, std::move(values));
}

class Story {
 public:
  Story(const std::map<std::string, std::string>& keys, std::uint64_t seed, const Planted* planted)
      : rng_(seed, Purpose::test),
        planted_(planted),
        options_(server_options(with_defaults(keys))),
        coordinator_(make_server_coordinator(options_, model_of(std::vector<float>(kAllClients + 1)))),
        lockstep_(options_.text("sync.mode") == "bsp"),
        before_(coordinator_->model()) {
    for (ClientId client = 0; client < kAllClients; ++client) tell(Joined{client});
  }

  // What went wrong; empty if nothing did.
  std::string run() {
    int step = 0;
    while (!end_ && fault_.empty() && step++ < kTroubledSteps) trouble();
    for (ClientId client = 0; client < kAllClients && !end_; ++client) {
      if (away_.contains(client) && !gone_.contains(client)) come_back(client);
    }
    healed_ = coordinator_->version();
    while (!end_ && fault_.empty() && step++ < kMostSteps) {
      if (!deliver(0) && !pass_deadline()) return fault_.empty() ? "nobody has anything left to do" : fault_;
    }
    if (!fault_.empty()) return fault_;
    if (!end_) return "the run does not end";
    if (!end_->success && counted_ == 0) return {};  // a model that nobody has trained is no success
    if (!end_->success) return "the run fails: " + end_->reason;
    if (coordinator_->version() != kAllRounds) return "the run ends too early";
    if (lockstep_ && options_.real("cohort.fraction") == 1 && healed_ + 2 < kAllRounds &&
        last_clients_ != kAllClients - std::ssize(gone_))
      return "who came back does not take part";
    return replayed();
  }

 private:
  struct Message {
    ClientId client;
    Round round;
    bool to_client;
    CompressedUpdate update{};
  };

  static std::map<std::string, std::string> with_defaults(std::map<std::string, std::string> keys) {
    keys.insert({{"data.clients", std::to_string(kAllClients)},
                 {"cohort.fraction", "1"},
                 {"run.rounds", std::to_string(kAllRounds)}});
    return keys;
  }
  bool chance(double p) { return rng_.uniform() < p; }
  ClientId anybody() { return static_cast<ClientId>(rng_.below(kAllClients)); }

  void trouble() {
    now_ += rng_.uniform();
    const double what = rng_.uniform();
    if (what < 0.6) {
      if (!messages_.empty()) deliver(static_cast<std::size_t>(rng_.below(messages_.size())));
    } else if (what < 0.7) {
      if (!messages_.empty())
        messages_.push_back(messages_[static_cast<std::size_t>(rng_.below(messages_.size()))]);
    } else if (what < 0.8) {
      crash(anybody());
    } else if (what < 0.92) {
      const ClientId client = anybody();
      if (away_.contains(client) && !gone_.contains(client)) come_back(client);
    } else if (what < 0.95) {
      pass_deadline();
    } else if (what < 0.96) {
      crash_server();
    } else if (what < 0.98) {
      const ClientId client = anybody();
      if (!away_.contains(client)) tell(Dropped{client, coordinator_->version() + 1});
    } else {
      CompressedUpdate cut = honest_update(anybody(), coordinator_->version() + 1);
      cut.content.payload.bytes = cut.content.payload.bytes.first(5);
      if (!away_.contains(cut.info.client)) tell(Arrived{std::move(cut)});
    }
  }

  // A message under way to or from a client that crashes may be lost with it, or come later.
  void crash(ClientId client) {
    if (away_.contains(client) || std::ssize(away_) + 2 >= kAllClients) return;
    away_.insert(client);
    if (chance(0.2)) gone_.insert(client);
    std::erase_if(messages_, [&](const Message& message) {
      return message.client == client && (message.to_client || chance(0.5));
    });
    tell(Left{client, "crashed"});
  }
  // What it has been told since its last checkpoint makes the next process what this one was. Its clients
  // connect again.
  void crash_server() {
    const auto lost = std::exchange(
        coordinator_, make_server_coordinator(options_, model_of(std::vector<float>(kAllClients + 1))));
    if (!checkpoint_.empty()) coordinator_->restore(CheckpointReader(checkpoint_, "the last checkpoint"));
    for (const auto& [event, now] : journal_) coordinator_->handle(event, now);
    if (coordinator_->version() != lost->version() || coordinator_->model()->values != lost->model()->values)
      fault_ = "a server that was started again has another model";
    std::erase_if(messages_, [&](const Message&) { return chance(0.5); });
    for (ClientId client = 0; client < kAllClients; ++client) {
      if (coordinator_->is_present(client) != lost->is_present(client))
        fault_ = "a server that was started again has other clients";
      if (!away_.contains(client)) tell(Joined{client});
    }
  }
  void come_back(ClientId client) {
    away_.erase(client);
    tell(Joined{client});
  }

  bool deliver(std::size_t index) {
    if (messages_.empty()) return false;
    const Message message = std::move(messages_[index]);
    messages_.erase(messages_.begin() + static_cast<std::ptrdiff_t>(index));
    if (!message.to_client) {
      tell(Arrived{message.update});
    } else if (!away_.contains(message.client)) {
      messages_.push_back(
          {message.client, message.round, false, honest_update(message.client, message.round)});
    }
    return true;
  }
  bool pass_deadline() {
    if (!deadline_) return false;
    const auto [round, time] = *std::exchange(deadline_, std::nullopt);
    now_ = std::max(now_, time);
    tell(Deadline{round});
    return true;
  }

  void tell(Event event) {
    if (end_) return;
    if (planted_ != nullptr && planted_->event && !planted_->event(event, *coordinator_, rng_)) return;
    log_.emplace_back(event, now_);
    journal_.emplace_back(event, now_);
    for (Actions actions = coordinator_->handle(std::move(event), now_); !actions.empty();) {
      Actions next;
      for (Action& action : actions) {
        if (planted_ != nullptr && planted_->action && !planted_->action(action, rng_)) continue;
        perform(action, next);
      }
      actions = std::move(next);
    }
  }

  void perform(const Action& action, Actions& next) {
    if (const auto* send = std::get_if<SendModel>(&action)) {
      if (send->deadline) deadline_ = {send->round, *send->deadline};
      const auto& model = coordinator_->model()->values;
      if (lockstep_ && values_of(*send) != std::vector<float>(model.begin(), model.end()))
        fault_ = "a client is sent another model than the newest";
      for (const ClientId client : send->clients) messages_.push_back({client, send->round, true});
      if (takes_turns(options_) &&
          !std::ranges::includes(TurnList(TurnList::Terms::of(options_)).cohort(send->round), send->clients))
        fault_ = "a client is asked out of turn";
    }
    if (const auto* commit = std::get_if<Commit>(&action)) {
      check_round(*commit);
      log_.emplace_back(Committed{std::nullopt}, now_);
      if (chance(0.3)) {
        CheckpointWriter writer;
        coordinator_->save(writer);
        checkpoint_ = writer.encode();
        journal_.clear();
        for (Event& event : coordinator_->roll_call()) journal_.emplace_back(std::move(event), now_);
      } else {
        journal_.emplace_back(Committed{std::nullopt}, now_);
      }
      next = coordinator_->handle(Committed{std::nullopt}, now_);
    }
    if (const auto* finish = std::get_if<Finish>(&action)) end_ = *finish;
  }

  // Each update counts once and alike, in its round alone.
  void check_round(const Commit& commit) {
    if (commit.metrics.round != ++version_)
      fault_ = "round " + std::to_string(version_) + " is left out, or made twice";
    last_clients_ = commit.metrics.clients;
    counted_ += last_clients_;
    const auto model = coordinator_->model();
    if (lockstep_ && commit.metrics.clients > 0) {
      const double share = 1.0 / static_cast<double>(commit.metrics.clients);
      std::int64_t counted = 0;
      for (std::size_t i = 0; i < kAllClients; ++i) {
        const double moved = static_cast<double>(model->values[i]) - static_cast<double>(before_->values[i]);
        if (std::abs(moved) < 1e-6) continue;
        ++counted;
        if (std::abs(moved - share) > 1e-5) fault_ = "an update counts more or less than the others";
      }
      if (counted != commit.metrics.clients) fault_ = "a round has other clients than it says";
      const double round =
          static_cast<double>(model->values[kAllClients]) - static_cast<double>(before_->values[kAllClients]);
      if (std::abs(round - static_cast<double>(version_)) > 1e-3)
        fault_ = "an update of another round counts";
    }
    before_ = model;
  }

  std::string replayed() const {
    const auto again = make_server_coordinator(options_, model_of(std::vector<float>(kAllClients + 1)));
    for (const auto& [event, now] : log_) again->handle(event, now);
    return again->model()->values == coordinator_->model()->values ? ""
                                                                   : "the same events make another model";
  }

  Rng rng_;
  const Planted* planted_;
  Options options_;
  std::unique_ptr<Coordinator> coordinator_;
  bool lockstep_;
  std::shared_ptr<const Parameters> before_;
  std::vector<Message> messages_;
  std::set<ClientId> away_, gone_;
  std::optional<std::pair<Round, Seconds>> deadline_;
  std::vector<std::pair<Event, Seconds>> log_;
  std::vector<std::pair<Event, Seconds>> journal_;  // since the checkpoint
  ByteBuffer checkpoint_;
  Seconds now_ = 0;
  Round version_ = 0, healed_ = 0;
  std::int64_t last_clients_ = 0, counted_ = 0;
  std::string fault_;
  std::optional<Finish> end_;
};

const std::map<std::string, std::map<std::string, std::string>> kModes{
    {"bsp", {}},
    {"bsp_with_deadlines", {{"cohort.deadline_s", "3"}}},
    {"backups", {{"cohort.size", "3"}, {"cohort.fraction", "0.1"}, {"sync.backup_workers", "1"}}},
    {"turns", {{"cohort.sampler", "turns"}, {"cohort.fraction", "0.2"}, {"sync.backup_workers", "1"}}},
    {"ssp", {{"sync.mode", "ssp"}}},
    {"async", {{"sync.mode", "async"}}},
    {"buffered", {{"sync.mode", "buffered"}, {"sync.buffer", "2"}}}};

class Chaos : public ::testing::TestWithParam<std::string> {};

TEST_P(Chaos, NothingIsLostCountedTwiceOrStuck) {
  const std::uint64_t first = number_in("GOSSAMER_CHAOS_SEED", 0);
  const std::uint64_t seeds = first > 0 ? 1 : number_in("GOSSAMER_CHAOS_SEEDS", kSeeds);
  for (std::uint64_t seed = std::max<std::uint64_t>(1, first);
       seed < std::max<std::uint64_t>(1, first) + seeds; ++seed) {
    const std::string fault = Story(kModes.at(GetParam()), seed, nullptr).run();
    ASSERT_EQ(fault, "") << "GOSSAMER_CHAOS_SEED=" << seed << " server_tests --gtest_filter=*Chaos*/"
                         << GetParam();
  }
}

INSTANTIATE_TEST_SUITE_P(Modes, Chaos,
                         ::testing::Values("bsp", "bsp_with_deadlines", "backups", "turns", "ssp", "async",
                                           "buffered"),
                         [](const auto& mode) { return mode.param; });

template <class T>
auto on_event(std::function<bool(T&, Coordinator&, Rng&)> change) {
  return [change = std::move(change)](Event& event, Coordinator& coordinator, Rng& rng) {
    T* const found = std::get_if<T>(&event);
    return found == nullptr || change(*found, coordinator, rng);
  };
}
template <class T>
auto on_action(std::function<bool(T&, Rng&)> change) {
  return [change = std::move(change)](Action& action, Rng& rng) {
    T* const found = std::get_if<T>(&action);
    return found == nullptr || change(*found, rng);
  };
}

std::vector<Planted> planted_faults() {
  return {{"an update of an earlier round is taken for one of this round",
           on_event<Arrived>([](Arrived& event, Coordinator& coordinator, Rng&) {
             event.update.info.round = coordinator.version() + 1;
             return true;
           }),
           {}},
          {"an update counts for another client",
           on_event<Arrived>([](Arrived& event, Coordinator&, Rng& rng) {
             if (rng.uniform() < 0.1) event.update.info.client = (event.update.info.client + 1) % kAllClients;
             return true;
           }),
           {}},
          {"an update counts twice as much",
           on_event<Arrived>([](Arrived& event, Coordinator&, Rng& rng) {
             if (rng.uniform() < 0.1) event.update.info.weight *= 2;
             return true;
           }),
           {}},
          {"a truncated update is filled up",
           on_event<Arrived>([](Arrived& event, Coordinator&, Rng&) {
             if (event.update.content.payload.size() == 5)
               event.update.content = update_of(0, 1, std::vector<float>(kAllClients + 1)).content;
             return true;
           }),
           {}},
          {"nobody hears of a client that is lost",
           on_event<Left>([](Left&, Coordinator&, Rng&) { return false; }),
           {}},
          {"who comes back is not let in",
           on_event<Joined>([](Joined& event, Coordinator& coordinator, Rng&) {
             return coordinator.version() == 0 || event.client != 0;
           }),
           {}},
          {"one of a cohort is not asked", {}, on_action<SendModel>([](SendModel& send, Rng& rng) {
             if (rng.uniform() < 0.05) send.clients.pop_back();
             return true;
           })},
          {"a model gets lost", {}, on_action<SendModel>([](SendModel&, Rng& rng) {
             return rng.uniform() > 0.05;
           })},
          {"a client is sent an old model", {}, on_action<SendModel>([](SendModel& send, Rng& rng) {
             if (rng.uniform() < 0.05)
               send.model = update_of(0, 1, std::vector<float>(kAllClients + 1, 7)).content;
             return true;
           })},
          {"a round's end is not recorded", {}, on_action<Commit>([](Commit&, Rng& rng) {
             return rng.uniform() > 0.05;
           })},
          {"a round is counted twice", {}, on_action<Commit>([](Commit& commit, Rng& rng) {
             if (rng.uniform() < 0.05) ++commit.metrics.round;
             return true;
           })},
          {"the run ends with its first round", {}, [](Action& action, Rng&) {
             if (std::holds_alternative<Commit>(action)) action = Finish{true, "rounds"};
             return true;
           }}};
}

TEST(ChaosOf, PlantedFaultsIsSeen) {
  for (const Planted& planted : planted_faults()) {
    std::uint64_t seed = 1;
    while (seed < 2000 && Story(kModes.at("bsp"), seed, &planted).run().empty()) ++seed;
    EXPECT_LT(seed, 2000) << planted.name;
  }
}

}  // namespace
}  // namespace gossamer
