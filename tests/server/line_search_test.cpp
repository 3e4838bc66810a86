// The line search in a coordinator's rounds, with clients whose losses are quadratics.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <functional>

#include "coordinator_support.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::FloatNear;
using ::testing::HasSubstr;
using Keys = std::map<std::string, std::string>;

// Client k has k + 1 examples, and the loss (w0 - k)^2 / 2 + 10 (w1 + 2 k)^2.
CompressedUpdate quadratic_answer(ClientId client, const SendModel& send) {
  const std::vector<float> w = values_of(send);
  const auto k = static_cast<float>(client);
  const float a = w[0] - k, b = w[1] + 2 * k;
  CompressedUpdate update = update_of(client, send.round, {-a, -20 * b}, k + 1);
  update.info.train_loss = a * a / 2 + 10 * b * b;
  if (send.terms.task == WorkTerms::kTrain) return update;
  update.info.notes.set(AnswerNote{send.terms.task});
  update.info.sequence = static_cast<std::uint64_t>(send.terms.steps);
  return update;
}

struct QuadraticRun {
  explicit QuadraticRun(const Keys& keys = {}) {
    auto schema = std::make_shared<OptionSchema>(server_options({}).schema());
    schema->add(integer_option("algorithm.lbfgs.memory", 10, ""));
    schema->add(real_option("algorithm.lbfgs.tolerance", 1e-4, ""));
    Options options(schema);
    options.set("algorithm.name", "lbfgs");
    options.set("cohort.fraction", "1");
    options.set("server.outlier_factor", "0");
    for (const auto& [key, value] : keys) options.set(key, value);
    const auto model = model_of({5, 5});
    coordinator =
        make_server_coordinator(options, model, Children{}, make_round_phases(options, *model->layout));
  }

  Finish run() {
    std::deque<Event> events;
    for (ClientId client = 0; client < 4; ++client) events.emplace_back(Joined{client});
    for (; !events.empty(); events.pop_front()) {
      for (const Action& action : coordinator->handle(events.front(), 0)) {
        if (const auto* finish = std::get_if<Finish>(&action)) return *finish;
        if (const auto* commit = std::get_if<Commit>(&action)) {
          commits.push_back(*commit);
          models.push_back(coordinator->model()->values);
          events.emplace_back(Committed{});
        } else if (const auto* send = std::get_if<SendModel>(&action)) {
          for (const ClientId client : send->clients) events.push_back(answer(client, *send));
        }
      }
    }
    return {false, "the run hangs"};
  }

  std::unique_ptr<ServerCoordinator> coordinator;
  std::function<Event(ClientId, const SendModel&)> answer = [](ClientId client, const SendModel& send) {
    return Arrived{quadratic_answer(client, send)};
  };
  std::vector<Commit> commits;
  std::vector<FloatBuffer> models;
};

auto is_minimum_at(float mean) { return ElementsAre(FloatNear(mean, 1e-4F), FloatNear(-2 * mean, 1e-4F)); }

TEST(LineSearch, ConvergesToTheMinimumOfThePooledLoss) {
  QuadraticRun by_examples, uniform(Keys{{"server.weighting", "uniform"}});
  const Finish finish = by_examples.run();
  EXPECT_TRUE(finish.success);
  EXPECT_EQ(finish.reason, "converged");
  EXPECT_THAT(by_examples.models.back(), is_minimum_at(2));
  EXPECT_TRUE(by_examples.commits.back().last);
  EXPECT_LE(by_examples.commits.back().metrics.gradient_max.value(), 1e-4);
  uniform.run();
  EXPECT_THAT(uniform.models.back(), is_minimum_at(1.5F));
}

TEST(LineSearch, DropsTheSearchOfALostClientAndGoesOnWithoutIt) {
  QuadraticRun run;
  run.answer = [](ClientId client, const SendModel& send) -> Event {
    if (client == 3 && send.round == 2 && send.terms.task == WorkTerms::kTrial) return Left{client, "killed"};
    return Arrived{quadratic_answer(client, send)};
  };
  EXPECT_EQ(run.run().reason, "converged_on_fewer_clients");
  EXPECT_EQ(run.models[1], run.models[0]);
  EXPECT_THAT(run.commits[1].note, HasSubstr("client 3 did not answer"));
  EXPECT_THAT(run.models.back(), is_minimum_at(4.0F / 3));
  EXPECT_THAT(run.commits.back().note, HasSubstr("only 3 of 4 clients"));
}

TEST(LineSearch, FailsIfAClientKeepsSpoilingIt) {
  QuadraticRun run;
  run.answer = [](ClientId client, const SendModel& send) -> Event {
    CompressedUpdate update = quadratic_answer(client, send);
    if (client == 1 && send.terms.task == WorkTerms::kTrial) update.content = update_of(0, 0, {1}).content;
    return Arrived{update};
  };
  const Finish finish = run.run();
  EXPECT_FALSE(finish.success);
  EXPECT_THAT(finish.reason, HasSubstr("client 1 gave an invalid answer"));
  EXPECT_THAT(run.models.back(), ElementsAre(5, 5));
}

TEST(LineSearch, ShortensAStepThatOverflows) {
  QuadraticRun run;
  run.answer = [](ClientId client, const SendModel& send) -> Event {
    CompressedUpdate update = quadratic_answer(client, send);
    if (client == 2 && send.terms.task == WorkTerms::kTrial && send.round == 1 && send.terms.steps == 0)
      update.content = {};
    return Arrived{update};
  };
  EXPECT_EQ(run.run().reason, "converged");
  EXPECT_GE(run.commits.front().metrics.exchanges.value(), 3);
  EXPECT_THAT(run.models.back(), is_minimum_at(2));
}

TEST(LineSearch, StallsIfNoStepLowersTheLoss) {
  QuadraticRun run;
  run.answer = [](ClientId client, const SendModel& send) -> Event {
    CompressedUpdate update = quadratic_answer(client, send);
    if (send.terms.task == WorkTerms::kTrial) update.info.train_loss = 1e9;
    return Arrived{update};
  };
  EXPECT_EQ(run.run().reason, "stalled");
  EXPECT_THAT(run.models.back(), ElementsAre(5, 5));
}

TEST(LineSearch, ResumesExactlyAndStaysConverged) {
  const auto resume = [](QuadraticRun& from, QuadraticRun& to) {
    CheckpointWriter writer;
    from.coordinator->save(writer);
    to.coordinator->restore(CheckpointReader(writer.encode(), "checkpoint"));
    return to.run();
  };
  QuadraticRun straight, first(Keys{{"run.rounds", "2"}}), second, third;
  straight.run();
  EXPECT_EQ(first.run().reason, "rounds");
  EXPECT_THAT(first.commits.back().note, HasSubstr("not converged"));
  EXPECT_EQ(resume(first, second).reason, "converged");
  EXPECT_EQ(second.models, std::vector(straight.models.begin() + 2, straight.models.end()));
  const Finish finish = resume(second, third);
  EXPECT_TRUE(finish.success);
  EXPECT_EQ(finish.reason, "converged");
  EXPECT_TRUE(third.commits.empty());
}

}  // namespace
}  // namespace gossamer
