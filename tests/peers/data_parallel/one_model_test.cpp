// Members and meeting points under seeded failures: a group never trains two models.
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <random>

#include "core/checksum.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "peers/data_parallel/loop_meeting.h"
#include "peers/elastic/member.h"
#include "tests/comms/scripted_transport.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using membership::Member;
using membership::StateId;

class FailingGroup {
 public:
  struct Rules {
    bool needs_majority, restarts_peers;
  };

  FailingGroup(std::uint64_t seed, Rules rules) : random_(seed), rules_(rules), size_(2 + draw(4)) {
    for (ClientId id = 0; id < size_; ++id) start(id);
    restart_meeting();
  }

  void run() {
    const std::int64_t turns_per_failure = 20 * size_ << draw(3);
    for (int turn = 0; turn < 3000; ++turn) draw(turns_per_failure) == 0 ? fail() : act();
    was_whole = !has_left_ && (rules_.restarts_peers || std::ssize(processes_) == size_);
    for (ClientId id = 0; id < size_; ++id) recover(id);
    for (int turn = 0; turn < 10'000 && !processes_.empty() && (finished.empty() || turn < 1000); ++turn)
      act();
  }

  bool has_two_verdicts() const {
    return std::ranges::any_of(verdicts_, [](const auto& entry) { return entry.second.size() > 1; });
  }

  std::set<std::uint64_t> finished;  // the states of the processes that have made all steps
  bool was_whole = false;            // all peers were there at last
  // An absent peer was in later memberships, which only peers knew of that have been restarted since.
  bool has_forgotten = false;

 private:
  static constexpr Round kSteps = 12;

  struct Process {
    Member member;
    Rank rank = 0;  // 0: not connected
    bool is_stopped = false, is_running = false;
    std::deque<Frame> up{}, down{};
  };

  std::int64_t draw(std::int64_t count) {
    return static_cast<std::int64_t>(random_() % static_cast<std::uint64_t>(count));
  }

  void start(ClientId id) {
    processes_.emplace(id, Process{Member(id)}).first->second.member.set_initial_state({0, random_()});
  }

  void recover(ClientId id) {
    if (processes_.contains(id)) {
      processes_.at(id).is_stopped = false;
    } else if (rules_.restarts_peers && !done_.contains(id)) {
      start(id);
    }
  }

  void fail() {
    const ClientId id = draw(size_);
    const std::int64_t kind = draw(16);
    if (kind < 3) return restart_meeting();
    if (kind < 9 || !processes_.contains(id)) return recover(id);
    Process& process = processes_.at(id);
    if (kind == 9) return draw(2) == 0 && !process.is_stopped ? leave(id) : void();
    cut(id);
    process.is_stopped |= kind > 10;
    if (kind > 13) processes_.erase(id);
  }

  void restart_meeting() {
    meeting_.reset();
    for (const auto& entry : processes_) cut(entry.first);
    meeting_.emplace(plain(), transport_, std::chrono::hours(1000));
  }

  // Some of the frames that are under way still arrive.
  void cut(ClientId id) {
    Process& process = processes_.at(id);
    const Rank rank = std::exchange(process.rank, 0);
    if (meeting_ && rank != 0) take(Fault{FaultKind::disconnected, "cut", rank});
    for (auto count = draw(std::ssize(process.down) + 1); count > 0; --count) hear(process);
    process.up = process.down = {};
    process.member.reconnected();
  }

  void leave(ClientId id) {
    Process process = std::move(processes_.extract(id).mapped());
    has_left_ = true;
    done_.insert(id);
    process.up.push_back(encode_text(FrameType::leave, 0, id, "done"));
    if (process.rank == 0) return;
    for (const Frame& frame : process.up) take(Message{process.rank, frame});
  }

  void take(Result<Message> received) {
    meeting_->handle_received(std::move(received), now_);
    for (const Message& message : std::exchange(transport_.sent, {})) {
      const auto order = membership::decode_order(message.frame);
      if (const auto* verdict = order ? std::get_if<membership::Verdict>(&order.value()) : nullptr)
        verdicts_[verdict->state.step].insert(verdict->state.hash);
      if (const auto* formed = order ? std::get_if<membership::Membership>(&order.value()) : nullptr)
        note(*formed);
      for (auto& [id, process] : processes_) {
        if (process.rank == message.from) process.down.push_back(message.frame);
      }
    }
  }

  void note(const membership::Membership& formed) {
    const std::set<ClientId> ids(formed.group.members.begin(), formed.group.members.end());
    has_forgotten |= formed.state.step > 0 && verdicts_.contains(formed.state.step + 1) &&
                     std::ssize(ids) < size_ && formed.quorum.missing_members({}, ids).empty();
  }

  static void hear(Process& process) {
    if (const auto order = membership::decode_order(process.down.front()))
      process.member.handle_order(order.value());
    process.down.pop_front();
  }

  void act() {
    now_ += std::chrono::milliseconds(20);
    const ClientId id = draw(size_);
    if (!processes_.contains(id) || processes_.at(id).is_stopped) return take(Fault{FaultKind::timeout, ""});
    Process& process = processes_.at(id);
    const std::int64_t kind = draw(3);
    if (process.rank == 0) {
      static const Hello hello = loop_hello(plain());
      process.rank = ++connections_;
      process.up = {encode_hello(0, id, hello),
                    membership::encode(0, membership::Introduction{id, size_, 1, 0, process.is_running, "",
                                                                   rules_.needs_majority})};
    } else if (kind == 0 && !process.up.empty()) {
      take(Message{process.rank, process.up.front()});
      process.up.pop_front();
    } else if (kind == 1 && !process.down.empty()) {
      if (process.down.front().header.type == FrameType::finish) return leave(id);
      hear(process);
    } else {
      work(id, process);
    }
  }

  // A copy needs the first member, and a sum all. No two attempts have the same sum.
  void work(ClientId id, Process& process) {
    Member& member = process.member;
    const LinkGroup& group = member.membership().group;
    const std::uint64_t link = checksum_of(joined(group.addresses));
    switch (member.duty()) {
      case Member::Duty::wait:
        break;
      case Member::Duty::listen:
        process.up.push_back(membership::encode(0, member.on_listening("at:" + std::to_string(random_()))));
        break;
      case Member::Duty::connect:
        member.on_connected();
        break;
      case Member::Duty::copy:
        if (id == group.members.front()) copies_.insert(link);
        if (copies_.contains(link)) member.on_copied();
        break;
      case Member::Duty::sum: {
        process.is_running = true;
        if (member.state()->step == kSteps) return finish(id);
        const std::uint64_t sum = link + static_cast<std::uint64_t>(member.state()->step);
        inputs_[sum].insert(id);
        if (inputs_[sum].size() == group.members.size())
          process.up.push_back(membership::encode(0, member.on_summed(sum)));
        break;
      }
      case Member::Duty::apply:
        member.on_applied();
        if (member.state()->step == kSteps) finish(id);
    }
  }

  void finish(ClientId id) {
    finished.insert(processes_.at(id).member.state()->hash);
    leave(id);
  }

  static const Options& plain() {
    static const Options options = (set_up_logging(-2), server_options({}));
    return options;
  }

  std::mt19937_64 random_;
  const Rules rules_;
  const std::int64_t size_;
  ScriptedTransport transport_;
  std::optional<LoopMeeting> meeting_;
  LoopMeeting::Clock::time_point now_{};
  Rank connections_ = 0;
  std::map<ClientId, Process> processes_;
  std::set<ClientId> done_;  // a peer that has closed is not started again
  bool has_left_ = false;
  std::set<std::uint64_t> copies_;
  std::map<std::uint64_t, std::set<ClientId>> inputs_;
  std::map<Round, std::set<std::uint64_t>> verdicts_;
};

// GOSSAMER_SUM_SEEDS gives more.
std::uint64_t group_seeds() {
  const char* const given = std::getenv("GOSSAMER_SUM_SEEDS");
  return given != nullptr ? std::stoull(given) : 300;
}

TEST(OneModel, EachStepHasOneVerdictIfNoPeerIsRestarted) {
  for (std::uint64_t seed = 0; seed < group_seeds(); ++seed) {
    FailingGroup group(seed, {.needs_majority = true, .restarts_peers = false});
    group.run();
    EXPECT_FALSE(group.has_two_verdicts()) << "seed " << seed;
    EXPECT_LE(group.finished.size(), 1U) << "seed " << seed;
    EXPECT_GE(group.finished.size(), group.was_whole ? 1U : 0U) << "seed " << seed;
  }
}

// Steps are repeated if all peers that have made them were killed.
TEST(OneModel, AllThatFinishHoldOneModelAlsoWithRestarts) {
  std::uint64_t forgetful = 0;  // the first limit in docs/internals/memberships.md
  for (std::uint64_t seed = 0; seed < group_seeds(); ++seed) {
    FailingGroup group(seed, {.needs_majority = true, .restarts_peers = true});
    group.run();
    if (group.has_forgotten) {
      ++forgetful;
      continue;
    }
    EXPECT_LE(group.finished.size(), 1U) << "seed " << seed;
    EXPECT_GE(group.finished.size(), group.was_whole ? 1U : 0U) << "seed " << seed;
  }
  EXPECT_LE(forgetful, group_seeds() / 100);
}

TEST(OneModel, TheFailuresSplitAGroupThatGoesOnWithoutAMajority) {
  bool is_split = false;
  for (std::uint64_t seed = 0; seed < 1000 && !is_split; ++seed) {
    FailingGroup group(seed, {.needs_majority = false, .restarts_peers = false});
    group.run();
    is_split = group.has_two_verdicts() && group.finished.size() > 1;
  }
  EXPECT_TRUE(is_split);
}

}  // namespace
}  // namespace gossamer
