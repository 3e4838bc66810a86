// At each commit a twin is made from a checkpoint and the roll call. It has to act as the original does,
// whatever the clients do next.
#include <gtest/gtest.h>

#include "compression/model_codec.h"
#include "core/notes/clip_report.h"
#include "core/rng.h"
#include "core/settings/run_kind.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

const std::map<std::string, std::map<std::string, std::string>> kKindsOfRuns{
    {"scale", {}},
    {"evaluation", {{"server.evaluate", "clients"}}},
    {"scale_and_evaluation", {{"server.evaluate", "clients"}}},
    {"async", {{"sync.mode", "async"}}},
    {"on_request", {{"sync.mode", "async"}, {"sync.pull", "on_request"}}},
    {"central",
     {{"privacy.mechanism", "gaussian"},
      {"privacy.placement", "central"},
      {"privacy.clip_norm", "1"},
      {"privacy.noise_multiplier", "1"},
      {"privacy.clipping", "adaptive"},
      {"cohort.sampler", "poisson"}}}};

class Twins {
 public:
  Twins(const std::string& kind, std::uint64_t seed)
      : options_(server_options(kKindsOfRuns.at(kind))),
        scales_(kind.starts_with("scale")),
        rng_(seed, Purpose::test) {
    options_.set("cohort.fraction", "0.5");
    options_.set("run.rounds", "1000");
    original_ = make();
    twin_ = make();
    for (ClientId client = 0; client < original_->population(); ++client) tell(Joined{client});
  }

  void step() {
    const auto client = static_cast<ClientId>(rng_.below(4));
    const double what = rng_.uniform();
    if (what < 0.1) {
      tell(Joined{client});
    } else if (what < 0.15 && client > 0) {
      tell(Left{client, "gone"});
    } else if (auto answer = answers_.extract(client)) {
      tell(Arrived{answer.mapped()});
    } else {
      tell(Ready{client});
    }
  }
  Round version() const { return original_->version(); }

 private:
  std::unique_ptr<Coordinator> make() const {
    return scales_ ? phased_coordinator(options_, std::vector<float>{0, 1}) : phased_coordinator(options_);
  }

  // Work that a checkpoint has is given out again, and left out here.
  static std::string summary(const Actions& actions, const Coordinator& coordinator) {
    std::string text = "model " + std::to_string(mark_of(coordinator.model()->values));
    for (const Action& action : actions) {
      if (const auto* send = std::get_if<SendModel>(&action); send != nullptr && !send->again)
        text +=
            ", task " + std::to_string(send->terms.task) + " to " + ::testing::PrintToString(send->clients);
      if (std::holds_alternative<Commit>(action)) text += ", commit";
    }
    return text;
  }

  void renew_key() {
    Keyed keyed{};
    for (auto& byte : keyed.key) byte = static_cast<unsigned char>(rng_.below(256));
    original_->handle(keyed, 0);
    twin_->handle(keyed, 0);
  }

  void tell(const Event& event) {
    renew_key();
    Actions actions = original_->handle(event, 0), of_twin = twin_->handle(event, 0);
    for (;;) {
      ASSERT_EQ(summary(actions, *original_), summary(of_twin, *twin_));
      prepare_answers(actions);
      if (commit_in(actions) == nullptr) return;
      CheckpointWriter writer;
      original_->save(writer);
      twin_ = make();
      twin_->restore(CheckpointReader(writer.encode(), "checkpoint"));
      renew_key();
      of_twin.clear();
      for (const Event& call : original_->roll_call())
        std::ranges::move(twin_->handle(call, 0), std::back_inserter(of_twin));
      actions = original_->committed(std::nullopt, 0);
      if (!scales_ || !evaluates_at_clients(options_)) continue;
      // The twin hears the events that an evaluation held singly, so it also serves a client that is about to
      // join again. A replay sends nothing, and all later actions must be equal.
      prepare_answers(actions);
      for (Actions* some : {&actions, &of_twin})
        std::erase_if(*some, [](const Action& action) { return std::holds_alternative<SendModel>(action); });
    }
  }

  void prepare_answers(const Actions& actions) {
    for (const Action& action : actions) {
      const auto* send = std::get_if<SendModel>(&action);
      if (send == nullptr) continue;
      for (const ClientId client : send->clients) {
        CompressedUpdate& answer = answers_[client] =
            update_of(client, send->round, {static_cast<float>(rng_.uniform())});
        answer.info.notes.set(ClipReport{1});
        if (send->terms.task != WorkTerms::kTrain) answer.info.notes.set(AnswerNote{send->terms.task});
      }
    }
  }

  Options options_;
  bool scales_;
  Rng rng_;
  std::unique_ptr<Coordinator> original_, twin_;
  std::map<ClientId, CompressedUpdate> answers_;
};

class RollCall : public ::testing::TestWithParam<std::string> {};

TEST_P(RollCall, MakesATwin) {
  constexpr std::uint64_t kStories = 100;
  Round rounds = 0;
  for (std::uint64_t seed = 1; seed <= kStories && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Twins twins(GetParam(), seed);
    for (int step = 0; step < 300 && !HasFailure(); ++step) twins.step();
    rounds += twins.version();
  }
  EXPECT_GT(rounds, 5 * kStories);
}

INSTANTIATE_TEST_SUITE_P(Runs, RollCall,
                         ::testing::Values("scale", "evaluation", "scale_and_evaluation", "async",
                                           "on_request", "central"),
                         [](const auto& kind) { return kind.param; });

}  // namespace
}  // namespace gossamer
