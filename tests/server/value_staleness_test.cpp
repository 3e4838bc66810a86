// The server's half of AdaComp, and the round that schedules are told, on updates that are written by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coordinator_support.h"

namespace gossamer {
namespace {

// Three clients, all at work. Tensors as short as this model's travel uncompressed.
class StaleClients {
 public:
  explicit StaleClients(std::map<std::string, std::string> keys) : options_(with_defaults(std::move(keys))) {
    hear(join_all(*coordinator_));
  }

  void answer(ClientId client, std::vector<float> update) {
    const Actions actions =
        coordinator_->arrived(update_of(client, asked_.at(client).round, std::move(update)), 0);
    hear(actions);
    if (commit_in(actions) == nullptr) return;
    CheckpointWriter writer;
    coordinator_->save(writer);
    checkpoint_ = writer.encode();
    hear(coordinator_->committed(std::nullopt, 0));
  }
  void resume() {
    coordinator_ = make_server_coordinator(options_, model_of({0, 0, 0}));
    coordinator_->restore(CheckpointReader(checkpoint_, "checkpoint"));
    hear(join_all(*coordinator_));
  }
  std::vector<float> model() const {
    const auto& values = coordinator_->model()->values;
    return {values.begin(), values.end()};
  }
  const SendModel& asked(ClientId client) const { return asked_.at(client); }

 private:
  static Options with_defaults(std::map<std::string, std::string> keys) {
    keys.insert({{"compression.up", "adacomp"},
                 {"data.clients", "3"},
                 {"cohort.fraction", "1"},
                 {"server.weighting", "uniform"}});
    return server_options(keys);
  }
  void hear(const Actions& actions) {
    for (const Action& action : actions) {
      if (const auto* send = std::get_if<SendModel>(&action))
        asked_.insert_or_assign(send->clients[0], *send);
    }
  }

  Options options_;
  std::unique_ptr<ServerCoordinator> coordinator_ = make_server_coordinator(options_, model_of({0, 0, 0}));
  std::map<ClientId, SendModel> asked_;
  ByteBuffer checkpoint_;
};

TEST(ValueStaleness, DividesEachValueByTheUpdatesThatHaveChangedItSinceTheFetch) {
  for (const bool resumes : {false, true}) {
    StaleClients clients({{"sync.mode", "async"}, {"compression.adacomp.staleness", "true"}});
    clients.answer(0, {1, 1, 0});
    clients.answer(0, {1, 0, 0});
    clients.answer(0, {1, 1, 0});
    EXPECT_THAT(clients.model(), ::testing::ElementsAre(3, 2, 0));  // none of them was stale
    if (resumes) clients.resume();
    clients.answer(1, {12, 12, 12});  // by 3, by 2, and by 1 instead of 0
    EXPECT_THAT(clients.model(), ::testing::ElementsAre(7, 8, 12)) << resumes;
    clients.answer(2, {12, 0, 12});  // by 4 and by 1
    EXPECT_THAT(clients.model(), ::testing::ElementsAre(10, 8, 24)) << resumes;
    clients.answer(0, {12, 12, 12});  // has missed the last two only
    EXPECT_THAT(clients.model(), ::testing::ElementsAre(16, 20, 30)) << resumes;
  }
}

TEST(ValueStaleness, CountsTheUpdatesOfABufferOnceTheyAreInTheModel) {
  StaleClients clients({{"sync.mode", "buffered"}, {"sync.buffer", "2"}});
  clients.answer(0, {2, 2, 0});
  clients.answer(0, {2, 0, 0});
  clients.answer(1, {8, 8, 8});
  clients.answer(2, {8, 8, 8});
  EXPECT_THAT(clients.model(), ::testing::ElementsAre(2 + 4, 1 + 8, 8));
}

TEST(ValueStaleness, CanBeTurnedOff) {
  StaleClients clients({{"sync.mode", "async"}, {"compression.adacomp.staleness", "false"}});
  clients.answer(0, {1, 0, 0});
  clients.answer(0, {1, 0, 0});
  clients.answer(1, {12, 0, 0});
  EXPECT_THAT(clients.model(), ::testing::ElementsAre(14, 0, 0));
}

TEST(ModelRound, IsTheVersionThatTheWorkIsToMake) {
  StaleClients clients({{"sync.mode", "async"}, {"compression.up", "dgc"}});
  for (const ClientId client : {0, 0, 0, 1}) clients.answer(client, {1, 0, 0});
  for (int life = 0; life < 2; ++life) {
    EXPECT_EQ(clients.asked(1).round, 2);
    EXPECT_EQ(clients.asked(1).terms.model_round, 5);
    EXPECT_EQ(clients.asked(0).terms.model_round, 4);
    EXPECT_EQ(clients.asked(2).terms.model_round, 1);
    clients.resume();
  }
}

TEST(ModelRound, DoesNotTravelIfNothingFollowsIt) {
  const StaleClients clients({{"compression.up", "top_k"}, {"sync.mode", "async"}});
  EXPECT_EQ(clients.asked(0).terms, WorkTerms{});
}

}  // namespace
}  // namespace gossamer
