#include "server/phases/phase.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>

#include "comms/codec.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using Clients = std::set<ClientId>;

CompressedUpdate answer_of(ClientId client, Round round, std::int64_t task, std::vector<float> values = {0}) {
  CompressedUpdate update = update_of(client, round, std::move(values));
  update.info.notes.set(AnswerNote{task});
  return update;
}

TEST(Phase, IsOverWhenAllHaveAnsweredOrLeft) {
  Phase phase;
  phase.open(3, 2, {0, 1, 2});
  EXPECT_TRUE(phase.hear(Arrived{answer_of(0, 3, 2)}, 1));
  EXPECT_TRUE(phase.hear(Dropped{1, 3}, 1));
  EXPECT_FALSE(phase.is_over());
  EXPECT_FALSE(phase.hear(Left{2, "gone"}, 1)) << "others have to know too";
  EXPECT_TRUE(phase.is_over());
  const auto outcome = phase.close();
  EXPECT_EQ(outcome.answers.size(), 1U);
  EXPECT_TRUE(outcome.actions.empty());
  EXPECT_FALSE(phase.is_open());
}

TEST(Phase, TakesNoAnswerTwiceNorOfAnotherQuestion) {
  Phase phase;
  phase.open(3, 2, {0, 1});
  EXPECT_TRUE(phase.hear(Arrived{answer_of(0, 3, 1)}, 1));
  EXPECT_TRUE(phase.hear(Arrived{answer_of(0, 2, 2)}, 1));
  EXPECT_TRUE(phase.hear(Arrived{answer_of(5, 3, 2)}, 1));
  EXPECT_THAT(phase.waiting(), ElementsAre(0, 1));
  EXPECT_TRUE(phase.hear(Arrived{answer_of(0, 3, 2, {7})}, 1));
  EXPECT_TRUE(phase.hear(Arrived{answer_of(0, 3, 2, {8})}, 1));
  EXPECT_THAT(phase.waiting(), ElementsAre(1));
  EXPECT_FALSE(phase.hear(Arrived{update_of(1, 3, {0})}, 1)) << "an update is for those who train";
  const auto outcome = phase.close();
  ASSERT_EQ(outcome.actions.size(), 1U);
  EXPECT_THAT(std::get<Abandon>(outcome.actions[0]).clients, ElementsAre(1));
  EXPECT_EQ(outcome.answers.at(0).content.payload.size(), sizeof(float));
}

TEST(Phase, ADeadlineOfThePhaseBeforeDoesNotEndIt) {
  Phase phase;
  phase.open(3, 2, {0, 1}, 10);
  EXPECT_EQ(phase.ask({0, 1}, {}, 5).deadline, 10);
  EXPECT_TRUE(phase.hear(Deadline{3}, 7));
  EXPECT_FALSE(phase.is_over());
  EXPECT_FALSE(phase.hear(Deadline{2}, 11)) << "of another round";
  EXPECT_TRUE(phase.hear(Deadline{3}, 10));
  EXPECT_TRUE(phase.is_over());
}

// A sum in which nobody sees a single client's number, in four phases: keys go round; who goes on agrees on a
// mask with each of the others; the masked numbers come in; one of those who are left says what the masks of
// clients that vanished come to. The masks are toys, the order of questions is that of Bonawitz et al.,
// "Practical secure aggregation for privacy-preserving machine learning", CCS 2017.
constexpr std::int64_t kKeys = 2, kMasks = 3, kInputs = 4, kUnmask = 5;
constexpr std::size_t kAsked = 8;
using Numbers = std::vector<float>;  // one a client

class SecureSum {
 public:
  Actions begin(const Clients& clients) { return next(kKeys, clients, Numbers(kAsked), 0); }

  Actions handle(const Event& event, Seconds now) {
    phase_.hear(event, now);
    if (!phase_.is_over()) return {};
    auto [answers, actions] = phase_.close();
    Clients left;
    Numbers said(kAsked), here(kAsked);
    for (const auto& [client, answer] : answers) {
      left.insert(client);
      const auto i = static_cast<std::size_t>(client);
      std::memcpy(&said[i], answer.content.payload.bytes.data(), sizeof(float));
      here[i] = 1;
    }
    if (task_ == kInputs) sum_ = std::accumulate(said.begin(), said.end(), 0.0F);
    if (task_ == kUnmask) {
      sum_ -= said[static_cast<std::size_t>(*left.begin())];
      return {Finish{true, "sum"}};
    }
    std::ranges::move(next(task_ + 1, left, task_ == kKeys ? said : here, now), std::back_inserter(actions));
    return std::move(actions);
  }

  float sum() const { return sum_; }

 private:
  Actions next(std::int64_t task, const Clients& clients, const Numbers& content, Seconds now) {
    task_ = task;
    phase_.open(1, task, clients, now + 10);
    return {phase_.ask({clients.begin(), clients.end()}, update_of(0, 1, content).content, now)};
  }

  Phase phase_;
  std::int64_t task_ = 0;
  float sum_ = 0;
};

// One of those who are asked. Its number is 1, 2, 4, ...
class SecureClient {
 public:
  explicit SecureClient(std::size_t id) : id_(id) {}

  float answer(std::int64_t task, const Numbers& numbers) {
    if (task == kKeys) return static_cast<float>(id_ + 3);
    if (task == kMasks) {
      keys_ = numbers;
      return 1;
    }
    if (task == kInputs) {
      agreed_ = numbers;
      return static_cast<float>(1 << id_) + masks_of(id_, agreed_);
    }
    Numbers vanished = agreed_;
    for (std::size_t i = 0; i < kAsked; ++i) vanished[i] -= numbers[i];
    float left_over = 0;
    for (std::size_t i = 0; i < kAsked; ++i) left_over += numbers[i] * masks_of(i, vanished);
    return left_over;
  }

 private:
  // What one adds for these others, who add the opposite.
  float masks_of(std::size_t one, const Numbers& others) const {
    float sum = 0;
    for (std::size_t i = 0; i < kAsked; ++i)
      sum += others[i] * keys_[one] * keys_[i] * (i > one ? 64.0F : i < one ? -64.0F : 0.0F);
    return sum;
  }

  std::size_t id_;
  Numbers keys_, agreed_;
};

// Over the wire's own frames, with one client that vanishes in each phase.
TEST(Phase, FourInARowMakeASecureSumThoughClientsVanishInEach) {
  constexpr Round kRound = 1;
  SecureSum server;
  std::vector<SecureClient> clients;
  Clients ids;
  for (std::size_t id = 0; id < kAsked; ++id) {
    clients.emplace_back(id);
    ids.insert(static_cast<ClientId>(id));
  }
  std::vector<std::int64_t> asked;
  Actions actions = server.begin(ids);
  for (Seconds now = 1; !actions.empty() && !std::holds_alternative<Finish>(actions.back()); ++now) {
    const SendModel send = std::get<SendModel>(actions.back());
    asked.push_back(static_cast<std::int64_t>(send.clients.size()));
    actions.clear();
    const ClientId vanishes = send.clients[1];
    for (const ClientId client : send.clients) {
      const auto model = encode_model(7, send.round, client, 0, send.model, send.terms);
      const auto terms = terms_of(model.header, 1);
      ASSERT_TRUE(terms);
      Event event = Left{client, "gone"};
      if (client != vanishes) {
        const auto content = decode_model(model);
        ASSERT_TRUE(content);
        Numbers numbers(kAsked);
        std::memcpy(numbers.data(), content.value().payload.bytes.data(), kAsked * sizeof(float));
        const float number = clients[static_cast<std::size_t>(client)].answer(terms->task, numbers);
        auto update = decode_update(encode_update(7, answer_of(client, kRound, terms->task, {number})));
        ASSERT_TRUE(update);
        event = Arrived{std::move(update).value()};
      }
      std::ranges::move(server.handle(event, now), std::back_inserter(actions));
    }
  }
  EXPECT_THAT(asked, ElementsAre(8, 7, 6, 5));
  // Clients 1, 2 and 3 vanished before their numbers were in, 4 after it.
  EXPECT_EQ(server.sum(), 1 + 16 + 32 + 64 + 128);
}

}  // namespace
}  // namespace gossamer
