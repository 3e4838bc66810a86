// What a peer asks for after each event, and what its model becomes.
#include "peers/peer_protocol.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "comms/codec.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "tests/server/server_schema.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using Keys = std::map<std::string, std::string>;

constexpr std::size_t kWidth = 40;

ParameterLayout small_layout() {
  return ParameterLayout({{"w", {static_cast<std::int64_t>(kWidth)}, 0, 0, TensorRole::parameter}});
}

Options options_of_peers(const Keys& keys) {
  Options options = server_options({{"topology.name", "gossip"},
                                    {"data.clients", "3"},
                                    {"run.rounds", "4"},
                                    {"compression.min_size", "0"}});
  for (const auto& [key, value] : keys) options.set(key, value);
  return options;
}

FloatBuffer all_of(float value) { return FloatBuffer(kWidth, value); }
SharedFloats shared(float value) { return SharedFloats::of(all_of(value)); }

template <class T>
std::vector<T> find(const PeerProtocol::Actions& actions) {
  std::vector<T> found;
  for (const PeerProtocol::Action& action : actions) {
    if (const auto* one = std::get_if<T>(&action)) found.push_back(*one);
  }
  return found;
}

std::vector<ClientId> receivers(const PeerProtocol::Actions& actions) {
  std::vector<ClientId> to;
  for (const auto& sent : find<PeerProtocol::Send>(actions)) to.push_back(sent.share.to);
  return to;
}

std::vector<FrameType> told(const PeerProtocol::Actions& actions) {
  std::vector<FrameType> types;
  for (const auto& each : find<PeerProtocol::Tell>(actions)) types.push_back(each.frame.header.type);
  return types;
}

// The peers of one process, and who says to them what a driver would.
class Place {
 public:
  explicit Place(const Keys& keys, std::vector<ClientId> clients = {0}, bool exchanges_gradients = false)
      : options_(options_of_peers(keys)),
        run_id_(options_.digest()),
        clients_(std::move(clients)),
        protocol_(options_, small_layout(), clients_, exchanges_gradients) {}

  PeerProtocol& operator*() { return protocol_; }
  PeerProtocol* operator->() { return &protocol_; }
  const std::vector<ClientId>& clients() const { return clients_; }
  float value(ClientId client = 0) const { return protocol_.model_of(client).values()[0]; }

  PeerProtocol::Actions give_model(float value, Round round = 0, ClientId client = 0) {
    return protocol_.heard(encode_model(run_id_, round, client, 0, as_they_are(shared(value))));
  }
  PeerProtocol::Actions grant(Round round, bool shows = false, ClientId client = 0) {
    return protocol_.heard(encode_signal(FrameType::grant, run_id_, client, round, shows ? 1 : 0));
  }
  PeerProtocol::Actions show(Round round, ClientId client = 0) {
    return protocol_.heard(encode_signal(FrameType::show, run_id_, client, round));
  }
  PeerProtocol::Actions train(ClientId client, Round round, FloatBuffer values, bool line_is_free = true) {
    Update update;
    update.info.client = client;
    update.info.round = round;
    update.info.weight = 2;
    update.values = std::move(values);
    return protocol_.trained(client,
                             make_mechanism(options_, small_layout())
                                 ->privatize(make_clipper(options_, small_layout())->clip(std::move(update))),
                             {}, line_is_free);
  }
  PeerProtocol::Actions hear_from(ClientId from, Round round, float value, ClientId to = 0,
                                  FrameType type = FrameType::share, double weight = 0) {
    return protocol_.arrived(type, {from, to, round, weight, as_they_are(shared(value))});
  }

 private:
  Options options_;
  std::uint64_t run_id_;
  std::vector<ClientId> clients_;
  PeerProtocol protocol_;
};

TEST(PeerProtocol, GossipInLockstepIsTrainSendMixReport) {
  Place place(Keys{});
  EXPECT_THAT(place.give_model(1), IsEmpty());
  const auto work = find<PeerProtocol::Train>(place.grant(1, true));
  ASSERT_THAT(work, SizeIs(1));
  EXPECT_EQ(work[0].round, 1);
  EXPECT_EQ(work[0].model.values[0], 1);
  EXPECT_EQ(work[0].state, nullptr);
  const auto sent = place.train(0, 1, all_of(2));
  EXPECT_THAT(receivers(sent), ElementsAre(1, 2));
  EXPECT_THAT(told(sent), IsEmpty());
  EXPECT_FALSE(place->is_idle());
  EXPECT_THAT(place.hear_from(1, 1, 6), IsEmpty());
  EXPECT_THAT(place.hear_from(2, 2, 90), IsEmpty()) << "of the next round";
  const auto end = place.hear_from(2, 1, 9);
  EXPECT_FLOAT_EQ(place.value(), 6) << "the mean of 3, 6 and 9";
  EXPECT_THAT(told(end), ElementsAre(FrameType::report, FrameType::state));
  const auto report = decode_report(find<PeerProtocol::Tell>(end)[0].frame).value();
  EXPECT_EQ(report.info.round, 1);
  EXPECT_EQ(report.bytes_sent, 2 * (kFrameHeaderBytes + kWidth * sizeof(float)));
  EXPECT_EQ(report.bytes_received, report.bytes_sent);
  EXPECT_TRUE(place->is_idle());
  EXPECT_THAT(find<PeerProtocol::Train>(place.grant(2)), SizeIs(1));
}

TEST(PeerProtocol, APeerTrainsFromTheMeanOfThePublicCopiesAndSendsTheRestLater) {
  Place place({{"compression.down", "one_bit"},
               {"topology.gossip.trains_from", "shared"},
               {"topology.gossip.consensus_step", "0.5"}});
  const auto one_bit =
      down_compressors().make(options_of_peers({{"compression.down", "one_bit"}}), small_layout());
  Rng rng(1, Purpose::test);
  place.give_model(1);
  place.grant(2);
  place.train(0, 1, all_of(2));
  place->arrived(FrameType::difference, {1, 0, 1, 0, one_bit->compress(shared(5), {}, {}, rng)});
  const auto next =
      place->arrived(FrameType::difference, {2, 0, 1, 0, one_bit->compress(shared(8), {}, {}, rng)});
  EXPECT_FLOAT_EQ(find<PeerProtocol::Train>(next).at(0).model.values[0], 6) << "the mean of 3, 6 and 9";
  FloatBuffer sent(kWidth);
  const auto shares = find<PeerProtocol::Send>(place.train(0, 2, all_of(1)));
  ASSERT_TRUE(one_bit->decompress(shares.at(0).share.content, sent).ok());
  EXPECT_FLOAT_EQ(sent[0], 2.5F) << "half of the way from 3 to 6, and the update";
}

TEST(PeerProtocol, AModelThatComesBeforeItsReceiversOwnIsKept) {
  Place place(Keys{});
  EXPECT_THAT(place.hear_from(1, 1, 6), IsEmpty());
  EXPECT_THAT(place.hear_from(2, 1, 9), IsEmpty());
  place.give_model(1);
  place.grant(1);
  EXPECT_THAT(told(place.train(0, 1, all_of(2))), ElementsAre(FrameType::report));
  EXPECT_FLOAT_EQ(place.value(), 6);
}

TEST(PeerProtocol, ALostNeighbourIsNotWaitedFor) {
  Place place(Keys{});
  place.give_model(0);
  place.grant(1);
  place.grant(2);
  place.train(0, 1, all_of(3));
  place.hear_from(1, 1, 6);
  const auto actions = place->lost(2);
  EXPECT_THAT(told(actions), ElementsAre(FrameType::report));
  EXPECT_THAT(find<PeerProtocol::Train>(actions), SizeIs(1));
  EXPECT_FLOAT_EQ(place.value(), 4) << "3 counts twice";
  EXPECT_THAT(receivers(place.train(0, 2, all_of(0))), ElementsAre(1));
}

TEST(PeerProtocol, OverlappingGossipSendsBeforeItTrains) {
  Place place(Keys{{"topology.gossip.overlap", "true"}});
  place.give_model(3);
  const auto actions = place.grant(1);
  EXPECT_THAT(receivers(actions), ElementsAre(1, 2));
  EXPECT_THAT(find<PeerProtocol::Train>(actions), SizeIs(1));
  place.hear_from(1, 1, 6);
  place.hear_from(2, 1, 9);
  EXPECT_THAT(told(place.train(0, 1, all_of(100))), ElementsAre(FrameType::report));
  EXPECT_FLOAT_EQ(place.value(), 106) << "the mean of the round's first models, and the peer's own step";
}

TEST(PeerProtocol, PeersOfAProcessBeginARoundTogether) {
  Place place(Keys{}, {0, 2});
  for (const ClientId client : {0, 2}) place.give_model(0, 0, client);
  EXPECT_THAT(place.grant(1, false, 0), IsEmpty());
  EXPECT_THAT(find<PeerProtocol::Train>(place.grant(1, false, 2)), SizeIs(2));
  for (const ClientId client : {0, 2}) place.grant(2, false, client);
  place.train(0, 1, all_of(1));
  place.train(2, 1, all_of(1));
  for (const ClientId to : {0, 2}) place.hear_from(1, 1, 1, to);
  EXPECT_THAT(find<PeerProtocol::Train>(place.hear_from(2, 1, 1, 0)), IsEmpty());
  EXPECT_THAT(find<PeerProtocol::Train>(place.hear_from(0, 1, 1, 2)), SizeIs(2));
}

TEST(PeerProtocol, ASumIsOfWeightedUpdatesAndWeights) {
  Place place(Keys{{"topology.name", "ring"}});
  place.give_model(1);
  place.grant(1);
  const auto sums = find<PeerProtocol::Sum>(place.train(0, 1, all_of(3)));
  ASSERT_THAT(sums, SizeIs(1));
  EXPECT_EQ(sums[0].mean, nullptr);
  ASSERT_THAT(sums[0].vector, SizeIs(kWidth + 1));
  EXPECT_EQ(sums[0].vector.front(), 6);
  EXPECT_EQ(sums[0].vector.back(), 2);
  std::ranges::fill(sums[0].vector, 10.0F);  // as if by the collective
  sums[0].vector.back() = 5;
  const auto end = place->summed(0, {70, 80});
  EXPECT_EQ(place.value(), 3);
  const auto report = decode_report(find<PeerProtocol::Tell>(end).at(0).frame).value();
  EXPECT_EQ(report.bytes_sent, 70U);
  EXPECT_EQ(report.bytes_received, 80U);
}

TEST(PeerProtocol, PeersThatSumGradientsHaveNothingLeftToExchange) {
  Place place(Keys{{"topology.name", "ring"}}, {0}, true);
  place.give_model(1);
  place.grant(1);
  const auto actions = place.train(0, 1, all_of(3));
  EXPECT_THAT(told(actions), ElementsAre(FrameType::report));
  EXPECT_THAT(actions, SizeIs(1));
  EXPECT_EQ(place.value(), 4);
}

const Keys kCodistillation{{"topology.gossip.method", "codistillation"},
                           {"algorithm.codistillation.burn_in_rounds", "1"}};

TEST(PeerProtocol, CodistillationIsTrainAloneThenSendAndLearn) {
  Place place(kCodistillation);
  place.give_model(1);
  const auto alone = find<PeerProtocol::Train>(place.grant(1));
  ASSERT_THAT(alone, SizeIs(1)) << "in the burn-in";
  EXPECT_THAT(alone[0].teachers, IsEmpty());
  EXPECT_THAT(told(place.train(0, 1, all_of(2))), ElementsAre(FrameType::report));
  const auto sent = place.grant(2);
  EXPECT_THAT(receivers(sent), ElementsAre(1, 2));
  EXPECT_THAT(find<PeerProtocol::Train>(sent), IsEmpty());
  EXPECT_THAT(place.hear_from(1, 2, 6), IsEmpty());
  const auto work = find<PeerProtocol::Train>(place.hear_from(2, 2, 9));
  ASSERT_THAT(work, SizeIs(1));
  EXPECT_THAT(work[0].teachers, SizeIs(2));
  EXPECT_EQ(work[0].model.values[0], 3);
  const auto end = place.train(0, 2, all_of(4));
  EXPECT_THAT(told(end), ElementsAre(FrameType::report));
  EXPECT_EQ(place.value(), 7) << "its own alone";
  const auto report = decode_report(find<PeerProtocol::Tell>(end)[0].frame).value();
  EXPECT_EQ(report.bytes_sent, 2 * (kFrameHeaderBytes + kWidth * sizeof(float)));
  EXPECT_EQ(report.bytes_received, report.bytes_sent);
}

TEST(PeerProtocol, CodistillationGoesOnWithoutALostNeighbour) {
  Place place(kCodistillation);
  place.give_model(1, 1);  // of a checkpoint
  EXPECT_THAT(receivers(place.grant(2)), ElementsAre(1, 2));
  EXPECT_THAT(place.hear_from(1, 2, 6), IsEmpty());
  const auto work = find<PeerProtocol::Train>(place->lost(2));
  ASSERT_THAT(work, SizeIs(1));
  EXPECT_THAT(work[0].teachers, SizeIs(1));
}

TEST(PeerProtocol, AsynchronousCodistillationLearnsFromTheNewestModels) {
  Keys keys = kCodistillation;
  keys["sync.mode"] = "async";
  Place place(keys);
  place.give_model(0);
  place.grant(1);
  for (const float value : {5, 6}) EXPECT_THAT(place.hear_from(1, 1, value), IsEmpty());
  place.hear_from(2, 1, 7);
  const auto second = place.train(0, 1, all_of(1));
  EXPECT_THAT(receivers(second), SizeIs(1)) << "one of them each round";
  const auto work = find<PeerProtocol::Train>(second);
  ASSERT_THAT(work, SizeIs(1));
  ASSERT_THAT(work[0].teachers, SizeIs(2));
  FloatBuffer newest(kWidth);
  ASSERT_TRUE(make_no_compressor(kWidth)->decompress(work[0].teachers[0], newest));
  EXPECT_EQ(newest[0], 6);
  EXPECT_EQ(place.value(), 1);
  EXPECT_DOUBLE_EQ(place->model_of(0).weight(), 1 / 3.0) << "which is GoSGD's";
  place->lost(1);
  EXPECT_THAT(find<PeerProtocol::Train>(place.train(0, 2, all_of(1), false)).at(0).teachers, SizeIs(1));
}

const Keys kPairwise{{"sync.mode", "async"}, {"topology.gossip.method", "pairwise"}};
const Keys kGoSgd{{"sync.mode", "async"}, {"topology.gossip.method", "go_sgd"}};

TEST(PeerProtocol, WhoAsksInPairwiseGossipWaitsForTheAnswerOrTheLoss) {
  Place place(kPairwise);
  place.give_model(0);
  place.grant(1);
  for (const bool answers : {true, false}) {
    const Round round = answers ? 1 : 2;
    const auto question = find<PeerProtocol::Send>(place.train(0, round, all_of(answers ? 8 : 0)));
    ASSERT_THAT(question, SizeIs(1));
    EXPECT_EQ(question[0].type, FrameType::share);
    const ClientId asked = question[0].share.to;
    const auto is_dropped = ElementsAre(::testing::VariantWith<PeerProtocol::Warn>(::testing::_));
    EXPECT_THAT(place.hear_from(3 - asked, round, 2, 0, FrameType::difference), is_dropped)
        << "from another peer";
    EXPECT_THAT(place.hear_from(asked, round - 1, 2, 0, FrameType::difference), is_dropped) << "a replay";
    const auto end =
        answers ? place.hear_from(asked, round, 2, 0, FrameType::difference) : place->lost(asked);
    EXPECT_THAT(told(end), ElementsAre(FrameType::report));
    EXPECT_THAT(find<PeerProtocol::Train>(end), SizeIs(1)) << "without another grant";
  }
  EXPECT_EQ(place.value(), 8 - 2);
}

TEST(PeerProtocol, WhoIsAskedInPairwiseGossipAnswersWithHalfTheDifference) {
  Place place(kPairwise);
  place.give_model(2);
  const auto answer = find<PeerProtocol::Send>(place.hear_from(1, 7, 8));
  ASSERT_THAT(answer, SizeIs(1));
  EXPECT_EQ(answer[0].type, FrameType::difference);
  EXPECT_EQ(answer[0].share.to, 1);
  EXPECT_EQ(answer[0].share.round, 7);
  EXPECT_EQ(place.value(), 5);
}

TEST(PeerProtocol, GoSgdSendsHalfItsWeightIfItsLineIsFree) {
  Place place(kGoSgd);
  place.give_model(2);
  place.grant(1);
  const auto busy = place.train(0, 1, all_of(1), false);
  EXPECT_THAT(receivers(busy), IsEmpty());
  EXPECT_THAT(told(busy), ElementsAre(FrameType::report));
  const auto sent = find<PeerProtocol::Send>(place.train(0, 2, all_of(1)));
  ASSERT_THAT(sent, SizeIs(1));
  EXPECT_DOUBLE_EQ(sent[0].share.weight, 1 / 6.0);
  place.hear_from(1, 1, 10, 0, FrameType::share, 1 / 6.0);
  EXPECT_FLOAT_EQ(place.value(), 7);
  EXPECT_DOUBLE_EQ(place->model_of(0).weight(), 1 / 3.0);
}

TEST(PeerProtocol, GoSgdWeightsNeverExceedOne) {
  Place place(kGoSgd);
  place.give_model(2);
  EXPECT_THAT(find<PeerProtocol::Warn>(place.hear_from(1, 1, 10, 0, FrameType::share, 1e308)), SizeIs(1));
  EXPECT_EQ(place.value(), 2);
  place.hear_from(1, 2, 10, 0, FrameType::share, 1);
  EXPECT_EQ(place->model_of(0).weight(), 1);
}

TEST(PeerProtocol, AnExpelledPeerLeavesWithTheReason) {
  Place place(Keys{});
  place.give_model(2);
  const auto left = find<PeerProtocol::Leave>(place->heard(encode_rejection(0, 0, 0, "a bad model", true)));
  ASSERT_THAT(left, SizeIs(1));
  EXPECT_THAT(left[0].reason, HasSubstr("out of the run: a bad model"));
}

TEST(PeerProtocol, HasCompletedTheRunAfterItsLastRound) {
  Place place(Keys{});
  place.give_model(2, 3);
  place.grant(4);
  place.train(0, 4, all_of(1));
  place.hear_from(1, 4, 1);
  EXPECT_FALSE(place->has_completed_run());
  place.hear_from(2, 4, 1);
  EXPECT_TRUE(place->has_completed_run());
}

TEST(PeerProtocol, WithoutCommonRoundsTheLastShowEndsTheWork) {
  Place place(kGoSgd);
  place.give_model(2);
  place.grant(1);
  EXPECT_THAT(told(place.show(2)), ElementsAre(FrameType::state));
  EXPECT_FALSE(place->is_done());
  place.show(4);
  EXPECT_TRUE(place->is_done());
  EXPECT_THAT(find<PeerProtocol::Train>(place.train(0, 1, all_of(0))), IsEmpty());
}

TEST(PeerProtocol, APeerWhoseNumbersCannotBeCompressedLeavesAlone) {
  Place place(Keys{{"compression.down", "fp16"}}, {0, 1});
  for (const ClientId client : {0, 1}) place.give_model(3e38F, 0, client);
  for (const ClientId client : {0, 1}) place.grant(1, false, client);
  const auto actions = place.train(0, 1, all_of(3e38F));
  const auto farewells = find<PeerProtocol::Leave>(actions);
  ASSERT_THAT(farewells, SizeIs(1));
  EXPECT_EQ(farewells[0].client, 0);
  EXPECT_THAT(farewells[0].reason, HasSubstr("round 1: "));
  place->lost(0);
  place.hear_from(2, 1, 0, 1);
  EXPECT_THAT(receivers(place.train(1, 1, all_of(-3e38F))), ElementsAre(2));
}

TEST(PeerProtocol, AModelThatCannotBeReadIsAReasonToLeave) {
  Place place(Keys{});
  const auto shorter = as_they_are(SharedFloats::of(FloatBuffer(kWidth - 1, 0.0F)));
  EXPECT_THAT(find<PeerProtocol::Leave>(place->heard(encode_model(0, 0, 0, 0, shorter))), SizeIs(1));
}

TEST(PeerProtocol, WhatBelongsToNoRoundChangesNothing) {
  Place place(Keys{});
  place.give_model(1);
  EXPECT_THAT(place.hear_from(1, 0, 5), IsEmpty());
  EXPECT_THAT(place.hear_from(1, 3, 5), IsEmpty()) << "further ahead than anybody may be";
  EXPECT_THAT(place.hear_from(1, 1, 5, 7), IsEmpty()) << "for a peer of another process";
  EXPECT_THAT(place.give_model(9), IsEmpty()) << "a second one";
  EXPECT_EQ(place.value(), 1);
}

// All peers of a run, spread over processes, whose actions are done in any order.
class World {
 public:
  World(const Keys& keys, const std::vector<std::vector<ClientId>>& processes, std::uint64_t seed)
      : rng_(seed, Purpose::test) {
    for (const auto& clients : processes) {
      places_.push_back(std::make_unique<Place>(keys, clients));
      for (const ClientId client : clients) home_[client] = places_.back().get();
    }
    for (const auto& [client, place] : home_) add(place->give_model(0, 0, client));
  }

  void grant(Round round) {
    for (const auto& [client, place] : home_) add(place->grant(round, false, client));
  }
  // False if nothing is left to do.
  bool go_on() {
    if (waiting_.empty()) return false;
    std::swap(waiting_[rng_.below(waiting_.size())], waiting_.back());
    PeerProtocol::Action action = std::move(waiting_.back());
    waiting_.pop_back();
    if (const auto* work = std::get_if<PeerProtocol::Train>(&action)) {
      train(*work);
    } else if (auto* message = std::get_if<PeerProtocol::Send>(&action)) {
      Place& receiver = *home_.at(message->share.to);
      add(receiver->arrived(message->type, std::move(message->share)));
    } else {
      take(decode_report(std::get<PeerProtocol::Tell>(action).frame).value());
    }
    return true;
  }

  std::size_t reports_of(Round round) const { return reports_.contains(round) ? reports_.at(round) : 0; }
  ExchangeBytes bytes() const { return bytes_; }
  const PeerModel& model_of(ClientId client) const { return (*home_.at(client))->model_of(client); }
  std::vector<PeerProtocol::Send> on_their_way() const { return find<PeerProtocol::Send>(waiting_); }

 private:
  void add(PeerProtocol::Actions actions) { std::ranges::move(actions, std::back_inserter(waiting_)); }
  // A step towards 0, and one of the peer's own.
  void train(const PeerProtocol::Train& work) {
    Rng own(3, Purpose::test, static_cast<std::uint64_t>(work.client),
            static_cast<std::uint64_t>(work.round));
    FloatBuffer update(kWidth);
    for (std::size_t i = 0; i < kWidth; ++i)
      update[i] = static_cast<float>(own.normal()) - 0.1F * work.model.values[i];
    for (const Compressed& teacher : work.teachers)
      EXPECT_TRUE(make_no_compressor(kWidth)->decompress_add(teacher, 0.1F, update));
    add(home_.at(work.client)->train(work.client, work.round, std::move(update)));
  }
  void take(const PeerReport& report) {
    bytes_ += {report.bytes_sent, report.bytes_received};
    const Round round = report.info.round;
    if (++reports_[round] == home_.size() && round + 2 <= 4) grant(round + 2);
  }

  Rng rng_;
  std::vector<std::unique_ptr<Place>> places_;
  std::map<ClientId, Place*> home_;
  PeerProtocol::Actions waiting_;
  std::map<Round, std::size_t> reports_;
  ExchangeBytes bytes_;
};

TEST(PeerProtocol, LockstepDependsNeitherOnProcessesNorOnTheOrderOfMessages) {
  using Outcome = std::pair<std::vector<FloatBuffer>, std::uint64_t>;
  for (const Keys& way :
       {Keys{}, Keys{{"topology.gossip.method", "pairwise"}}, Keys{{"topology.gossip.overlap", "true"}},
        Keys{{"compression.down", "int8"}}, Keys{{"compression.down", "one_bit"}}, kCodistillation}) {
    const auto run = [&](const std::vector<std::vector<ClientId>>& processes, std::uint64_t seed) {
      Keys keys{{"data.clients", "5"}};
      keys.insert(way.begin(), way.end());
      World world(keys, processes, seed);
      for (const Round round : {1, 2}) world.grant(round);
      while (world.go_on()) {
      }
      EXPECT_EQ(world.reports_of(4), 5U);
      EXPECT_EQ(world.bytes().sent, world.bytes().received);
      Outcome outcome{{}, world.bytes().sent};
      for (ClientId client = 0; client < 5; ++client) {
        const auto values = world.model_of(client).values();
        outcome.first.emplace_back(values.begin(), values.end());
      }
      return outcome;
    };
    const Outcome together = run({{0, 1, 2, 3, 4}}, 1);
    EXPECT_GT(together.second, 0U);
    EXPECT_NE(together.first[0], together.first[1]);
    EXPECT_EQ(run({{0, 1, 2, 3, 4}}, 2), together);
    EXPECT_EQ(run({{0, 3}, {1, 4}, {2}}, 3), together);
    EXPECT_EQ(run({{0}, {1}, {2}, {3}, {4}}, 4), together);
  }
}

// The weights of the peers and of what is on its way sum to 1 at every event.
TEST(PeerProtocol, GoSgdKeepsItsWeights) {
  Keys keys{{"data.clients", "6"}, {"topology.graph", "complete"}, {"topology.gossip.probability", "0.8"}};
  keys.insert(kGoSgd.begin(), kGoSgd.end());
  World world(keys, {{0, 1, 2}, {3, 4, 5}}, 1);
  world.grant(1);
  std::size_t most_on_their_way = 0;
  double smallest = 1;
  for (int event = 0; event < 400; ++event) {
    ASSERT_TRUE(world.go_on());
    double sum = 0;
    for (ClientId client = 0; client < 6; ++client) {
      sum += world.model_of(client).weight();
      smallest = std::min(smallest, world.model_of(client).weight());
    }
    const auto messages = world.on_their_way();
    for (const PeerProtocol::Send& message : messages) sum += message.share.weight;
    most_on_their_way = std::max(most_on_their_way, messages.size());
    ASSERT_NEAR(sum, 1, 1e-12);
  }
  EXPECT_GT(most_on_their_way, 0U);
  EXPECT_LT(smallest, 0.1);
}

}  // namespace
}  // namespace gossamer
