// What a run's folder has beside its metrics, and when the keeper ends a run.
#include "server/keeper/run_keeper.h"

#include <gtest/gtest.h>

#include <sstream>

#include "coordinator_support.h"
#include "core/error.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

// A model whose only weight is its version.
class Counted final : public VersionedModel {
 public:
  Round version() const noexcept override { return version_; }
  const std::shared_ptr<const Parameters>& model() const override { return model_; }
  void save(CheckpointWriter& writer) override { writer.add_pod("version", version_); }
  void restore(const CheckpointReader& reader) override { go_to(reader.pod<Round>("version")); }
  void go_to(Round version) {
    version_ = version;
    auto next = std::make_shared<Parameters>();
    next->values.assign(floats, static_cast<float>(version));
    model_ = std::move(next);
  }

  std::size_t floats = 1;

 private:
  Round version_ = 0;
  std::shared_ptr<const Parameters> model_;
};

class Keeper : public ::testing::Test {
 protected:
  void start(std::map<std::string, std::string> keys) {
    keys.emplace("run.out", (folder_.path() / "run").string());
    keys.emplace("server.checkpoint_every", "2");
    options_ = std::make_unique<Options>(server_options(keys));
    progress_ = std::make_unique<ProgressPrinter>(out_, ProgressStyle::quiet, 1);
    keeper_ = std::make_unique<RunKeeper>(*options_, RunFolder::create(*options_), "virtual", *progress_);
    keeper_->resume(subject_);
    RunServices services;
    services.evaluate = [this](const Parameters&) {
      return Evaluation{0, accuracies_.at(static_cast<std::size_t>(subject_.version() - 1)), 100};
    };
    services.save_model = [this](const Parameters& model, const std::filesystem::path& path) {
      saved_[path.filename().string()] = static_cast<Round>(model.values[0]);
    };
    keeper_->set_services(std::move(services));
  }
  // Until the keeper ends the run, or to this round.
  void commit_up_to(Round last) {
    while (subject_.version() < last && keeper_->end() == nullptr) {
      subject_.go_to(subject_.version() + 1);
      Commit commit;
      commit.metrics.round = subject_.version();
      commit.metrics.absent_clients = absent_[commit.metrics.round];
      keeper_->commit(commit, subject_);
    }
  }

  TemporaryFolder folder_;
  std::ostringstream out_;
  std::unique_ptr<Options> options_;
  std::unique_ptr<ProgressPrinter> progress_;
  std::unique_ptr<RunKeeper> keeper_;
  Counted subject_;
  std::vector<double> accuracies_;      // of each version, in percent
  std::map<std::string, Round> saved_;  // name -> version
  std::map<Round, std::int64_t> absent_;
};

TEST_F(Keeper, SavesTheBestModelBesideTheLast) {
  accuracies_ = {10, 30, 30, 40, 20, 39};
  start({});
  commit_up_to(3);
  EXPECT_EQ(saved_, (std::map<std::string, Round>{{"best_model.pt", 2}}));
  commit_up_to(6);
  keeper_->finish(subject_, "rounds");
  EXPECT_EQ(saved_, (std::map<std::string, Round>{{"best_model.pt", 4}, {"model.pt", 6}}));
}

TEST_F(Keeper, HasNoBestModelWhereNobodyEvaluates) {
  start({{"server.evaluate", "never"}});
  commit_up_to(2);
  keeper_->finish(subject_, "rounds");
  EXPECT_EQ(saved_, (std::map<std::string, Round>{{"model.pt", 2}}));
}

TEST_F(Keeper, EndsARunThatNoLongerGetsBetter) {
  accuracies_ = {10, 30, 20, 31, 31, 30, 31, 90};
  start({{"run.patience", "3"}});
  commit_up_to(8);
  EXPECT_EQ(subject_.version(), 7);
  EXPECT_STREQ(keeper_->end(), "patience");
}

TEST_F(Keeper, CountsOnWhereARunIsResumed) {
  accuracies_ = {10, 30, 20, 20, 20, 20, 20, 20};
  start({{"run.patience", "4"}});
  commit_up_to(4);
  start({{"run.patience", "4"}, {"run.resume", "true"}});
  EXPECT_EQ(subject_.version(), 4);
  commit_up_to(8);
  EXPECT_EQ(subject_.version(), 6);
}

TEST_F(Keeper, ARoundWithAbsentClientsBeatsNoneThatAllEvaluated) {
  accuracies_ = {90, 95, 60, 70, 99, 65};
  absent_ = {{1, 1}, {2, 1}, {5, 2}};
  start({});
  commit_up_to(2);
  EXPECT_EQ(saved_["best_model.pt"], 2);
  start({{"run.resume", "true"}});
  commit_up_to(6);
  EXPECT_EQ(keeper_->finish(subject_, "rounds").best_round, 4);
  EXPECT_EQ(saved_["best_model.pt"], 4);
}

TEST_F(Keeper, PatienceLastsWhileRoundsWithAbsentClientsImprove) {
  accuracies_ = {50, 10, 20, 30, 30, 30, 30};
  absent_ = {{2, 1}, {3, 1}, {4, 1}, {5, 1}, {6, 1}, {7, 1}};
  start({{"run.patience", "2"}});
  commit_up_to(7);
  EXPECT_EQ(subject_.version(), 6);
}

TEST(Patience, NeedsSomebodyWhoEvaluates) {
  EXPECT_THROW(
      check_metric_settings(server_options({{"run.patience", "3"}, {"server.evaluate", "never"}}), false),
      ConfigError);
  EXPECT_NO_THROW(check_metric_settings(server_options({{"run.patience", "3"}}), false));
}

TEST_F(Keeper, FreesALargeBestModelOnceThereIsANewerOne) {
  accuracies_ = {10, 30, 20};
  subject_.floats = 5'000'000;
  start({{"server.checkpoint_every", "0"}});
  commit_up_to(2);
  EXPECT_TRUE(saved_.empty());
  const std::weak_ptr<const Parameters> best = subject_.model();
  commit_up_to(3);
  EXPECT_EQ(saved_["best_model.pt"], 2);
  EXPECT_TRUE(best.expired());
}

}  // namespace
}  // namespace gossamer
