#include "peers/elastic/earlier_rounds.h"

#include <gtest/gtest.h>

#include <array>
#include <sstream>

#include "tests/core/temporary_folder.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

// One process of a run with a checkpoint every four rounds. The model is its round; round 5 is the best.
class ServerLife final : public VersionedModel {
 public:
  ServerLife(const TemporaryFolder& folder, bool resumes)
      : options_(server_options({{"run.out", (folder / "run").string()},
                                 {"run.resume", resumes ? "true" : "false"},
                                 {"run.rounds", "100"},
                                 {"server.checkpoint_every", "4"}})),
        keeper_(options_, RunFolder::create(options_), "wall", progress_),
        earlier_(keeper_.folder(), resumes) {
    keeper_.resume(*this);
    RunServices services;
    services.evaluate = [](const Parameters& model) {
      return Evaluation{.correct = model.values[0] == 5 ? 99 : model.values[0], .count = 100};
    };
    services.save_model = [this](const Parameters& model, const std::filesystem::path& file) {
      if (file == keeper_.folder().best_model()) saved_best_ = model.values[0];
    };
    keeper_.set_services(std::move(services));
    if (!resumes) earlier_.discard();
  }

  void train_up_to(Round last) {
    while (version_ < last) {
      model_ = model_of({static_cast<float>(++version_)});
      Commit commit;
      commit.metrics.round = version_;
      keeper_.commit(commit, *this);
      earlier_.save_if_best(keeper_, *this);
    }
  }
  bool can_go_on_after(Round round) const { return earlier_.can_continue_at(round, version_); }
  void go_on_after(Round round) { version_ = earlier_.record_rounds_before(round, *this, keeper_); }
  // The best round by the summary and by its file, and the number of recorded rounds.
  std::array<Round, 3> finish() {
    const RunSummary summary = keeper_.finish(*this, "signal");
    return {summary.best_round.value_or(0), static_cast<Round>(saved_best_),
            std::ssize(read_metrics(keeper_.folder().metrics()))};
  }

  Round version() const noexcept override { return version_; }
  const std::shared_ptr<const Parameters>& model() const override { return model_; }
  void save(CheckpointWriter& writer) override { writer.add_pod("version", version_); }
  void restore(const CheckpointReader& reader) override { version_ = reader.pod<Round>("version"); }

 private:
  Options options_;
  std::ostringstream out_;
  ProgressPrinter progress_{out_, ProgressStyle::quiet, 1};
  RunKeeper keeper_;
  EarlierRounds earlier_;
  Round version_ = 0;
  std::shared_ptr<const Parameters> model_ = model_of({0});
  float saved_best_ = 0;
};

TEST(EarlierRounds, MetricsAndTheBestModelOutliveTwoServers) {
  const TemporaryFolder folder;
  ServerLife(folder, false).train_up_to(7);
  EXPECT_EQ(ServerLife(folder, true).version(), 4);  // and dies before a peer has come
  ServerLife third(folder, true);
  for (const Round round : {4, 6, 7, 8, 9}) EXPECT_EQ(third.can_go_on_after(round), round == 7 || round == 8);
  third.go_on_after(7);
  EXPECT_EQ(third.version(), 6);
  third.train_up_to(9);
  EXPECT_EQ(third.finish(), (std::array<Round, 3>{5, 5, 9}));
}

TEST(EarlierRounds, WithoutTheBestModelTheRunGoesBackToItsCheckpoint) {
  const TemporaryFolder folder;
  ServerLife(folder, false).train_up_to(7);
  write_atomically(folder / "run/checkpoint/best.ckpt", "damaged");
  EXPECT_FALSE(ServerLife(folder, true).can_go_on_after(7));
}

}  // namespace
}  // namespace gossamer
