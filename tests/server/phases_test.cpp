#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <fstream>
#include <iterator>
#include <sstream>

#include "comms/codec.h"
#include "core/error.h"
#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "core/rng.h"
#include "server/phases/answer_bundle.h"
#include "server/phases/append.h"
#include "server/phases/evaluation.h"
#include "server/phases/registry.h"
#include "server/tree/tree_coordinator.h"
#include "tests/server/coordinator_support.h"
#include "tests/support/folders.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Keys = std::map<std::string, std::string>;

constexpr ClientId kSites = 4;

template <class T>
std::vector<T> all_in(const Actions& actions) {
  std::vector<T> found;
  for (const Action& action : actions) {
    if (const auto* one = std::get_if<T>(&action)) found.push_back(*one);
  }
  return found;
}

// Client c has the example c, moves the model by c, and gets c of 10 test examples right.
CompressedUpdate answer_to(const SendModel& send, ClientId client) {
  CompressedUpdate answer = update_of(client, send.round, {static_cast<float>(client)});
  if (send.terms.task == WorkTerms::kTrain) return answer;
  answer.info.sequence = static_cast<std::uint64_t>(send.terms.steps);
  answer.info.notes.set(AnswerNote{send.terms.task});
  answer.content = {};
  if (send.terms.task == WorkTerms::kEvaluate)
    answer.info.notes.set(AccuracyReport{static_cast<double>(client), 10, 1});
  if (send.terms.task == WorkTerms::kMeasure) {
    FeatureSums sums(1);
    sums.add(std::array{static_cast<float>(client)});
    answer.content = sums.encode();
  }
  return answer;
}

std::unique_ptr<Coordinator> with_both_phases(const Options& options) {
  return phased_coordinator(options, std::vector<float>());
}

// Clients that answer in any order, leave, and are started again without the scale.
class PhasedFleet {
 public:
  PhasedFleet(std::unique_ptr<Coordinator> driven, std::uint64_t seed)
      : coordinator(std::move(driven)), rng_(seed, Purpose::test) {
    for (ClientId client = 0; client < kSites; ++client) tell(Joined{client});
  }

  void step() {
    const auto client = static_cast<ClientId>(rng_.below(kSites));
    const double what = rng_.uniform();
    if (what < 0.06) {
      sites_[client] = {};
      tell(Joined{client});
    } else if (what < 0.09 && client % 2 == 1 && sites_.erase(client) > 0) {
      tell(Left{client, "gone"});
    } else {
      answer(client);
    }
  }
  bool answer(ClientId client) {
    const auto site = sites_.find(client);
    if (site == sites_.end() || site->second.work.empty()) return false;
    const SendModel send = site->second.work.front();
    const std::int64_t task = send.terms.task;
    site->second.work.pop_front();
    if (task == WorkTerms::kScale) site->second.has_scale = true;
    if (task != WorkTerms::kMeasure && !site->second.has_scale) ++unscaled;
    tell(Arrived{answer_to(send, client)});
    return true;
  }
  std::string story() const {
    std::string text = ":";
    for (const Event& event : journal) {
      const auto* arrived = std::get_if<Arrived>(&event);
      if (arrived != nullptr)
        text += " task" + std::to_string(arrived->update.info.notes.get_or_default<AnswerNote>().task);
      if (std::holds_alternative<Joined>(event)) text += " joined";
      if (std::holds_alternative<Left>(event)) text += " left";
      text += client_of(event) ? "@" + std::to_string(*client_of(event)) : " |";
    }
    return text;
  }
  bool is_idle() const {
    return std::ranges::all_of(sites_, [](const auto& site) { return site.second.work.empty(); });
  }

  std::unique_ptr<Coordinator> coordinator;
  std::vector<Event> journal;
  std::vector<RoundMetrics> rounds;
  std::vector<float> models, scale;
  int unscaled = 0;  // models that a client has worked on without the scale
  std::function<void()> on_commit = [] {};

 private:
  struct Site {
    std::deque<SendModel> work;
    bool has_scale = false;
  };

  void tell(const Event& event) {
    journal.push_back(event);
    const Actions actions = coordinator->handle(event, 0);
    for (const Scaled& scaled : all_in<Scaled>(actions)) scale = scaled.scale;
    for (const SendModel& send : all_in<SendModel>(actions)) {
      for (const ClientId client : send.clients) {
        if (sites_.contains(client)) sites_[client].work.push_back(send);
      }
    }
    if (const Commit* const commit = commit_in(actions)) {
      rounds.push_back(commit->metrics);
      models.push_back(coordinator->model()->values[0]);
      on_commit();
      tell(Committed{});
    }
  }

  Rng rng_;
  std::map<ClientId, Site> sites_{{0, {}}, {1, {}}, {2, {}}, {3, {}}};
};

Options fleet_options(Keys keys) {
  keys.insert({{"server.evaluate", "clients"}, {"cohort.fraction", "0.5"}, {"run.rounds", "1000"}});
  return server_options(keys);
}

// The models at the journal's commits; it ends if a commit is not there in time.
std::vector<float> replayed(Coordinator& coordinator, std::span<const Event> journal) {
  std::vector<float> models;
  bool is_open = false;
  for (const Event& event : journal) {
    if (std::holds_alternative<Committed>(event)) {
      if (!std::exchange(is_open, false)) break;
      models.push_back(coordinator.model()->values[0]);
    }
    is_open = commit_in(coordinator.handle(event, 0)) != nullptr || is_open;
  }
  return models;
}

const Keys kFlat{}, kTree{{"topology.name", "tree"}, {"topology.tree.fanout", "2"}},
    kDeepTree{{"topology.name", "tree"}, {"topology.tree.fanout", "2,1"}, {"topology.tree.rounds", "2"}};

TEST(Phases, NobodyWorksWithoutTheScaleAndNoRoundHangs) {
  for (const Keys& keys : {kFlat, kTree, kDeepTree}) {
    const Options options = fleet_options(keys);
    std::size_t rounds = 0;
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
      PhasedFleet fleet(with_both_phases(options), seed);
      for (int step = 0; step < 300; ++step) {
        fleet.step();
        ASSERT_FALSE(fleet.is_idle()) << ::testing::PrintToString(keys) << ", seed " << seed << fleet.story();
      }
      ASSERT_EQ(fleet.unscaled, 0) << "seed " << seed;
      rounds += fleet.rounds.size();
    }
    EXPECT_GT(rounds, 200U);
  }
}

TEST(Phases, ATreeGetsTheScaleAndTheEvaluationOfAllClients) {
  for (Keys keys : {kFlat, kTree, kDeepTree}) {
    keys.insert({"run.rounds", "2"});
    PhasedFleet fleet(with_both_phases(fleet_options(keys)), 1);
    for (ClientId turn = 0; !fleet.is_idle(); ++turn) fleet.answer(turn % kSites);
    EXPECT_THAT(fleet.scale, ElementsAre(1.5, ::testing::FloatEq(std::sqrt(1.25F))));
    ASSERT_EQ(fleet.rounds.size(), 2U);
    const RoundMetrics& last = fleet.rounds.back();
    EXPECT_EQ(last.client_accuracy, (std::map<ClientId, double>{{0, 0}, {1, 0.1}, {2, 0.2}, {3, 0.3}}));
    EXPECT_EQ(last.test_accuracy, 0.15);
    EXPECT_EQ(last.absent_clients, 0);
  }
}

// Reads events of older_journals.txt up to the word "=".
std::vector<Event> read_older_journal(std::istream& words) {
  std::vector<Event> journal;
  ClientId client = 0;
  for (char kind = 0; words >> kind && kind != '=';) {
    if (kind != '|') words >> client;
    if (kind == 'a') {
      SendModel send;
      words >> send.terms.task >> send.round >> send.terms.steps;
      journal.emplace_back(Arrived{answer_to(send, client)});
    }
    if (kind == 'j') journal.emplace_back(Joined{client});
    if (kind == 'l') journal.emplace_back(Left{client, "gone"});
    if (kind == '|') journal.emplace_back(Committed{});
  }
  return journal;
}

TEST(Phases, ReplayTheJournalsOfOlderServers) {
  std::ifstream file(source_folder() / "tests/server/older_journals.txt");
  std::size_t rounds = 0;
  for (std::string line, evaluate; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    std::istringstream words(line);
    words >> evaluate;
    const std::vector<Event> journal = read_older_journal(words);
    const std::vector<float> models{std::istream_iterator<float>(words), {}};
    EXPECT_EQ(replayed(*with_both_phases(fleet_options({{"server.evaluate", evaluate}})), journal), models)
        << line;
    rounds += models.size();
  }
  EXPECT_GT(rounds, 100U);
}

TEST(Phases, ACheckpointAndItsRollCallReplayTheRestOfTheJournal) {
  const Options options = fleet_options({});
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    PhasedFleet fleet(with_both_phases(options), seed);
    const auto twin = with_both_phases(options);
    const std::size_t saved = 1 + seed % 3;
    std::vector<Event> rest;
    std::size_t from = 0;
    fleet.on_commit = [&] {
      if (fleet.rounds.size() != saved) return;
      CheckpointWriter writer;
      fleet.coordinator->save(writer);
      twin->restore(CheckpointReader(writer.encode(), "checkpoint"));
      rest = fleet.coordinator->roll_call();
      from = fleet.journal.size() + 1;  // in place of the Committed
    };
    for (int step = 0; fleet.rounds.size() < saved + 4 && step < 5000; ++step) fleet.step();
    ASSERT_GE(fleet.rounds.size(), saved + 4);
    std::ranges::copy(std::span(fleet.journal).subspan(from), std::back_inserter(rest));
    EXPECT_THAT(replayed(*twin, rest), ::testing::ElementsAreArray(std::span(fleet.models).subspan(saved)))
        << "seed " << seed;
  }
}

TEST(Phases, TheDeadlineOfARoundOutlastsTheRestartOfItsOnlyClient) {
  const auto coordinator =
      with_both_phases(fleet_options({{"data.clients", "1"}, {"cohort.deadline_s", "5"}}));
  const auto only = [](const Actions& actions) { return all_in<SendModel>(actions).at(0); };
  const SendModel measure = only(coordinator->joined(0, 0));
  EXPECT_EQ(only(coordinator->arrived(answer_to(measure, 0), 1)).terms.task, WorkTerms::kScale);
  const SendModel brief = only(coordinator->joined(0, 2));
  EXPECT_EQ(brief.terms.task, WorkTerms::kScale);
  const SendModel work = only(coordinator->arrived(answer_to(brief, 0), 3));
  EXPECT_EQ(work.terms.task, WorkTerms::kTrain);
  EXPECT_EQ(work.deadline, 8);
}

TEST(Phases, AGivenScaleIsAnnouncedAndSentAtOnce) {
  RoundPhases phases;
  phases.push_back(make_scaling_phase(1, {2, 1}));
  const auto coordinator = make_server_coordinator(server_options({}), model_of({0}), {}, std::move(phases));
  const Actions actions = join_all(*coordinator);
  EXPECT_THAT(all_in<Scaled>(actions).at(0).scale, ElementsAre(2, 1));
  EXPECT_THAT(values_of(all_in<SendModel>(actions).at(0)), ElementsAre(2, 1));
  EXPECT_THAT(all_in<SendModel>(actions).at(0).clients, ElementsAre(0, 1, 2, 3));
}

// Asks each client for its own number until its verdicts are used up, and then makes the model 42.
class ScriptedPhase final : public RoundPhase {
 public:
  static constexpr std::int64_t kTask = 200;

  ScriptedPhase(Moment moment, std::deque<Verdict> verdicts, std::vector<std::size_t>& answered)
      : moment_(moment), verdicts_(std::move(verdicts)), answered_(answered) {}

  Moment moment() const override { return moment_; }
  Poll ask(RoundView& view) override {
    Poll poll{kTask, {}, 5};
    poll.questions.reserve(view.cohort.size());
    for (const ClientId client : view.cohort)
      poll.questions.push_back({update_of(0, 0, {static_cast<float>(client)}).content, std::vector{client}});
    return poll;
  }
  Verdict close(const Answers& answers, RoundView& view) override {
    answered_.push_back(answers.size());
    view.note = "scripted";
    if (moment_ == Moment::settle) view.next_model = model_of({42});
    const Verdict verdict = verdicts_.front();
    verdicts_.pop_front();
    return verdict;
  }

 private:
  const Moment moment_;
  std::deque<Verdict> verdicts_;
  std::vector<std::size_t>& answered_;
};

class OnePhase : public ::testing::Test {
 protected:
  void start(Moment moment, std::deque<Verdict> verdicts, Keys keys = {}) {
    keys.insert({{"data.clients", "2"}, {"cohort.fraction", "1"}});
    RoundPhases phases;
    phases.push_back(std::make_unique<ScriptedPhase>(moment, std::move(verdicts), answered_));
    coordinator_ = make_server_coordinator(server_options(keys), model_of({0}), {}, std::move(phases));
    actions_ = join_all(*coordinator_);
  }
  void answer_all(Seconds now = 1) {
    for (const SendModel& send : all_in<SendModel>(std::exchange(actions_, {}))) {
      for (const ClientId client : send.clients)
        append(actions_, coordinator_->arrived(answer_to(send, client), now));
    }
  }
  float model() const { return coordinator_->model()->values[0]; }

  std::vector<std::size_t> answered_;
  std::unique_ptr<ServerCoordinator> coordinator_;
  Actions actions_;
};

TEST_F(OnePhase, SettlesBeforeTheModelChanges) {
  start(Moment::settle, {Verdict::again, Verdict::next});
  answer_all();
  const std::vector<SendModel> first = all_in<SendModel>(actions_);
  ASSERT_EQ(first.size(), 2U);
  answer_all();
  EXPECT_EQ(model(), 0);
  for (const SendModel& send : first)
    EXPECT_THAT(coordinator_->arrived(answer_to(send, send.clients[0]), 1), IsEmpty()) << "an earlier poll";
  answer_all();
  ASSERT_NE(commit_in(actions_), nullptr);
  EXPECT_EQ(commit_in(actions_)->note, "scripted");
  EXPECT_EQ(model(), 42);
  EXPECT_THAT(answered_, ElementsAre(2, 2));
}

TEST_F(OnePhase, AReturningClientGetsItsOwnQuestion) {
  start(Moment::prepare, {Verdict::next});
  for (const ClientId client : {0, 1})
    EXPECT_THAT(values_of(all_in<SendModel>(coordinator_->joined(client, 1)).at(0)), ElementsAre(client));
}

TEST_F(OnePhase, ALaterPollLeavesOutWhoHasLeft) {
  start(Moment::settle, {Verdict::again, Verdict::next});
  answer_all();
  coordinator_->left(1, "gone", 1);
  answer_all();
  EXPECT_EQ(all_in<SendModel>(actions_).size(), 1U);
  answer_all();
  EXPECT_NE(commit_in(actions_), nullptr);
  EXPECT_THAT(answered_, ElementsAre(1, 1));
}

TEST_F(OnePhase, ARoundThatIsGivenUpKeepsItsModel) {
  for (const Moment moment : {Moment::prepare, Moment::settle}) {
    start(moment, {Verdict::give_up});
    if (moment == Moment::settle) answer_all();
    answer_all();
    ASSERT_NE(commit_in(actions_), nullptr);
    EXPECT_EQ(commit_in(actions_)->weight, 0);
    EXPECT_EQ(model(), 0);
    EXPECT_EQ(all_in<SendModel>(coordinator_->committed(std::nullopt, 2)).at(0).round, 2);
  }
}

TEST_F(OnePhase, FailsTheRunWithItsNote) {
  start(Moment::prepare, {Verdict::fail});
  answer_all();
  EXPECT_FALSE(all_in<Finish>(actions_).at(0).success);
  EXPECT_EQ(all_in<Finish>(actions_).at(0).reason, "scripted");
}

TEST_F(OnePhase, ItsDeadlineDoesNotEndTheTraining) {
  start(Moment::prepare, {Verdict::next}, {{"cohort.deadline_s", "5"}});
  answer_all(2);
  EXPECT_EQ(all_in<SendModel>(actions_).at(0).deadline, 7);
  EXPECT_THAT(coordinator_->deadline(1, 5), IsEmpty());
  const Actions late = coordinator_->deadline(1, 7);
  EXPECT_NE(commit_in(late), nullptr);
}

TEST_F(OnePhase, EndsAtItsDeadline) {
  start(Moment::review, {Verdict::next});
  answer_all();
  actions_ = coordinator_->deadline(1, 6);
  EXPECT_THAT(all_in<Abandon>(actions_).at(0).clients, ElementsAre(0, 1));
  EXPECT_NE(commit_in(actions_), nullptr);
  EXPECT_THAT(answered_, ElementsAre(0));
}

TEST(AnswerBundle, IsReadOnlyIfItIsWholeAndOfKnownClients) {
  const Compressed bundle = bundle_answers({{1, update_of(1, 7, {2, 3}, 5)}, {3, update_of(3, 7, {4})}});
  const Answers answers = read_answer_bundle(bundle, 4).value();
  ASSERT_EQ(answers.size(), 2U);
  EXPECT_EQ(answers.at(1).info.weight, 5);
  EXPECT_EQ(answers.at(3).content.payload.size(), sizeof(float));
  EXPECT_LE(bundle.payload.size(), most_bundle_bytes(2, 2 * sizeof(float)));
  EXPECT_FALSE(read_answer_bundle(bundle, 3));
  int whole = 0;
  for (std::size_t size = 1; size < bundle.payload.size(); ++size) {
    Compressed cut = bundle;
    cut.payload.bytes = cut.payload.bytes.first(size);
    if (read_answer_bundle(cut, 4)) ++whole;
  }
  EXPECT_EQ(whole, 1) << "after the first answer";
}

TEST(Phases, NeedLockstepAtEveryLevel) {
  Keys keys = kDeepTree;
  EXPECT_NO_THROW(check_evaluation(fleet_options(keys)));
  keys["topology.tree.sync"] = "bsp,async";
  EXPECT_THAT([&] { check_evaluation(fleet_options(keys)); },
              ::testing::ThrowsMessage<ConfigError>(HasSubstr("topology.tree.sync = bsp,async")));
}

}  // namespace
}  // namespace gossamer
