// The stories of chaos_test.cpp with secure aggregation: each round has the exact sum of the clients that it
// counts, or is given up. The keys make a story about a hundred times as long, so there are fewer.
//   GOSSAMER_CHAOS_SEED=N summed_tests --gtest_filter=...     replays one
//   GOSSAMER_CHAOS_SEEDS=N                                    tries a hundredth of so many
#include <gtest/gtest.h>

#include <array>
#include <cstdlib>

#include "core/cohort/cohort_size.h"
#include "core/cohort/turn_list.h"
#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "core/rng.h"
#include "tests/server/summed_fleet.h"

namespace gossamer {
namespace {

constexpr std::int64_t kStoryClients = 5;
constexpr Round kStoryRounds = 6;

#ifdef GOSSAMER_SANITIZED
constexpr std::uint64_t kSummedSeeds = 3;
#else
constexpr std::uint64_t kSummedSeeds = 16;
#endif

Result<CompressedUpdate> one_example(const Assignment& question) {
  FeatureSums sums(1);
  sums.add(std::array{static_cast<float>(question.client)});
  return CompressedUpdate{{}, sums.encode()};
}

class SummedStory {
 public:
  SummedStory(SumKeys keys, std::uint64_t seed)
      : rng_(seed, Purpose::test), fleet_(kStoryClients, std::move(keys), {.features = 1}) {
    fleet_.on_question = [this](const Frame& question) { return !away_.contains(question.header.client); };
    fleet_.checkpoints = [this] { return chance(0.3); };
    fleet_.sites.handlers[WorkTerms::kEvaluate] = {.subject = "an evaluation",
                                                   .answer = [](const Assignment&) {
                                                     CompressedUpdate answer;
                                                     answer.info.notes.set(AccuracyReport{1, 4, 2});
                                                     return answer;
                                                   }};
    for (const std::int64_t task : {WorkTerms::kMeasure, WorkTerms::kScale})
      fleet_.sites.handlers[task] = {.subject = "a scale", .takes_model = false, .answer = one_example};
    fleet_.join_all();
    // A run may fail without a scale, so its troubles begin after that.
    while (fleet_.sites.options.raw("data.standardize") == "shared" && fleet_.scale.empty() &&
           fleet_.deliver()) {
    }
  }

  // What went wrong; empty if nothing did.
  std::string run() {
    while (!fleet_.end && fault_.empty() && std::ssize(fleet_.commits) < kStoryRounds - 2) {
      if (++steps_ > 20'000) return "the run is stuck";
      trouble();
    }
    // By turns, a round with too many empty places ends at once, so the last one may have begun.
    const bool come_too_late =
        takes_turns(fleet_.sites.options) && !away_.empty() && std::ssize(fleet_.commits) >= kStoryRounds - 1;
    while (!away_.empty()) come_back(*away_.begin());
    fleet_.run();
    if (!fault_.empty()) return fault_;
    if (!fleet_.end) return "nobody has anything left to do";
    const auto lost =
        std::ranges::count_if(fleet_.commits, [](const Commit& one) { return one.metrics.clients == 0; });
    if (fleet_.end->success == (2 * lost > kStoryRounds))
      return "the run ends wrongly: " + fleet_.end->reason;
    if (std::ssize(fleet_.commits) != kStoryRounds) return "the run has other rounds";
    if (!come_too_late && fleet_.commits.back().metrics.clients != cohort_size(fleet_.sites.options))
      return "who came back does not take part";
    for (Round round = 1; round <= kStoryRounds && fault_.empty(); ++round) check(round);
    return fault_;
  }

  std::int64_t given_up = 0, with_losses = 0;

 private:
  bool chance(double p) { return rng_.uniform() < p; }
  std::size_t any_frame() { return static_cast<std::size_t>(rng_.below(fleet_.frames.size())); }

  void trouble() {
    fleet_.now += rng_.uniform() / 100;
    const auto client = static_cast<ClientId>(rng_.below(kStoryClients));
    const double what = rng_.uniform();
    if (what < 0.015) {
      crash(client);
    } else if (what < 0.1) {
      if (away_.contains(client)) come_back(client);
    } else if (what < 0.115) {
      crash_server();
    } else if (what < 0.12 || fleet_.frames.empty()) {
      fleet_.pass_deadline();
    } else if (what < 0.125) {
      Frame& frame = fleet_.frames[any_frame()];
      if (frame.header.type == FrameType::update)
        frame.payload.bytes = frame.payload.bytes.first(frame.payload.size() / 2);
    } else if (what < 0.2) {
      fleet_.frames.push_back(Frame(fleet_.frames[any_frame()]));
    } else {
      fleet_.deliver(any_frame());
    }
  }

  void crash(ClientId client) {
    if (away_.size() >= 2 || !away_.insert(client).second) return;
    std::erase_if(fleet_.frames, [&](const Frame& frame) {
      // No transport lets an earlier process acknowledge the scale for a later one.
      const bool may_arrive = frame.header.type == FrameType::update &&
                              frame.header.notes.get_or_default<AnswerNote>().task != WorkTerms::kScale;
      return frame.header.client == client && (!may_arrive || chance(0.5));
    });
    fleet_.sites.restart(client, chance(0.5));
    fleet_.tell(Left{client, "crashed"});
  }
  void come_back(ClientId client) {
    away_.erase(client);
    fleet_.tell(Joined{client});
  }
  void crash_server() {
    const auto model = fleet_.coordinator->model();
    const Round version = fleet_.coordinator->version();
    fleet_.restart_server();
    if (fleet_.coordinator->version() != version || fleet_.coordinator->model()->values != model->values)
      fault_ = "a server that was started again has another model";
    std::erase_if(fleet_.frames, [&](const Frame&) { return chance(0.5); });
    for (ClientId client = 0; client < kStoryClients; ++client) {
      if (!away_.contains(client)) fleet_.tell(Joined{client});
    }
  }

  void check(Round round) {
    const Commit& commit = fleet_.commits[static_cast<std::size_t>(round) - 1];
    const std::set<ClientId> clients = fleet_.clients_in(round);
    const auto fail = [&](const char* what) { fault_ = "round " + std::to_string(round) + what; };
    if (commit.metrics.round != round) fail(" is left out, or made twice");
    if (std::ssize(clients) != commit.metrics.clients) fail(" has other clients than it says");
    if (commit.metrics.test_accuracy.value_or(0.25) != 0.25) fail(" has a wrong evaluation");
    if (clients.empty()) {
      ++given_up;
      if (commit.metrics.sums_given_up == 0 || commit.note.empty()) fail(" is given up without a word");
    } else {
      with_losses += commit.metrics.dropped + commit.metrics.rejected > 0 ? 1 : 0;
      if (clients.size() < 3) fail(" has unmasked too few clients");
      if (!fleet_.is_exact(round, clients)) fail(" has a wrong sum");
    }
  }

  Rng rng_;
  SummedFleet fleet_;
  std::set<ClientId> away_;
  int steps_ = 0;
  std::string fault_;
};

const std::map<std::string, SumKeys> kSummedModes{
    {"bonawitz", {}},
    {"roster_with_deadlines", {{"privacy.signed", "true"}, {"cohort.deadline_s", "3"}}},
    {"evaluated", {{"server.evaluate", "clients"}, {"run.eval_every", "2"}, {"cohort.deadline_s", "3"}}},
    {"scaled", {{"data.dataset", "csv"}, {"data.standardize", "shared"}}},
    {"turns", {{"cohort.sampler", "turns"}, {"cohort.fraction", "0.8"}}},
    {"two_servers",
     {{"privacy.secure_aggregation", "two_servers"},
      {"server.evaluate", "clients"},
      {"cohort.deadline_s", "3"}}}};

class SummedChaos : public ::testing::TestWithParam<std::string> {};

TEST_P(SummedChaos, EachRoundIsExactOrGivenUp) {
  SumKeys keys = kSummedModes.at(GetParam());
  keys["run.rounds"] = std::to_string(kStoryRounds);
  std::uint64_t first = 1, last = kSummedSeeds;
  if (const char* const seeds = std::getenv("GOSSAMER_CHAOS_SEEDS"))
    last = std::strtoull(seeds, nullptr, 10) / 100;
  if (const char* const seed = std::getenv("GOSSAMER_CHAOS_SEED"))
    first = last = std::strtoull(seed, nullptr, 10);
  std::int64_t given_up = 0, with_losses = 0;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    SummedStory story(keys, seed);
    ASSERT_EQ(story.run(), "") << "GOSSAMER_CHAOS_SEED=" << seed << " summed_tests --gtest_filter=*Chaos*/"
                               << GetParam();
    given_up += story.given_up;
    with_losses += story.with_losses;
  }
  if (last - first < 10) return;
  EXPECT_GT(given_up, 0);
  EXPECT_GT(with_losses, 0);
}

INSTANTIATE_TEST_SUITE_P(Sums, SummedChaos,
                         ::testing::Values("bonawitz", "roster_with_deadlines", "evaluated", "scaled",
                                           "turns", "two_servers"),
                         [](const auto& mode) { return mode.param; });

}  // namespace
}  // namespace gossamer
