// Gaia's centres in one PeerProtocol, with their training and messages in a seeded order.
#include "peers/gossip/gaia_centre.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <limits>
#include <map>

#include "comms/codec.h"
#include "peers/peer_protocol.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "tests/server/server_schema.h"

namespace gossamer {
namespace {

constexpr ClientId kCentres = 4;
constexpr std::size_t kTrainedFloats = 8, kCentreFloats = 9;

ParameterLayout centre_layout() {
  return ParameterLayout(
      {{"w", {8}, 0, 0, TensorRole::parameter}, {"variance", {1}, 0, 0, TensorRole::buffer}});
}

Options centre_options(Round max_lead, const std::string& significance) {
  return server_options({{"topology.name", "gossip"},
                         {"topology.graph", "complete"},
                         {"topology.gossip.method", "gaia"},
                         {"topology.gossip.max_lead", std::to_string(max_lead)},
                         {"topology.gossip.significance", significance},
                         {"sync.mode", "async"},
                         {"data.clients", std::to_string(kCentres)}});
}

// Counts the clocks itself, from the messages that it delivers.
class ShuffledCentres {
 public:
  static constexpr Round kRounds = 12;

  ShuffledCentres(Round max_lead, std::uint64_t seed)
      : options_(centre_options(max_lead, "0")),
        protocol_(options_, centre_layout(), std::vector<ClientId>{0, 1, 2, 3}, false),
        rng_(seed, Purpose::gossip, 0, 0) {
    for (ClientId centre = 0; centre < kCentres; ++centre) events_.emplace_back(centre);
  }

  // Returns false if nothing is left to happen.
  bool step() {
    if (events_.empty()) return false;
    std::swap(events_[rng_.below(events_.size())], events_.back());
    const Event event = std::move(events_.back());
    events_.pop_back();
    std::visit([this](const auto& one) { happen(one); }, event);
    return true;
  }
  void lose(ClientId centre) {
    static_cast<void>(protocol_.failed(centre, "lost"));
    lost_ = centre;
    note(protocol_.lost(centre));
  }

  Round largest_lead() const { return largest_lead_; }
  Round rounds_of(ClientId centre) const { return rounds_.at(centre); }
  std::span<const float> model_of(ClientId centre) const { return protocol_.model_of(centre).values(); }

 private:
  using Event = std::variant<ClientId, PeerProtocol::Train, PeerProtocol::Send>;

  void happen(ClientId starting) {
    const std::uint64_t run = options_.digest();
    const SharedFloats model = SharedFloats::of(FloatBuffer(kCentreFloats, 0.0F));
    note(protocol_.heard(encode_model(run, 0, starting, 0, as_they_are(model))));
    note(protocol_.heard(encode_signal(FrameType::grant, run, starting, 1, 0)));
  }
  // Centre k's update is k + 1 everywhere.
  void happen(const PeerProtocol::Train& work) {
    Update update;
    update.info.client = work.client;
    update.info.round = rounds_[work.client] = work.round;
    update.values.assign(kCentreFloats, static_cast<float>(work.client + 1));
    auto clipped = make_clipper(options_, centre_layout())->clip(std::move(update));
    note(protocol_.trained(work.client,
                           make_mechanism(options_, centre_layout())->privatize(std::move(clipped))));
  }
  void happen(const PeerProtocol::Send& message) {
    delivered_[{message.share.from, message.share.to}].insert(message.share.round);
    note(protocol_.arrived(message.type, message.share));
  }

  void note(const PeerProtocol::Actions& actions) {
    for (const PeerProtocol::Action& action : actions) {
      if (const auto* warning = std::get_if<PeerProtocol::Warn>(&action)) ADD_FAILURE() << warning->text;
      if (const auto* message = std::get_if<PeerProtocol::Send>(&action)) events_.emplace_back(*message);
      const auto* work = std::get_if<PeerProtocol::Train>(&action);
      if (work == nullptr) continue;
      largest_lead_ = std::max(largest_lead_, lead_of(*work));
      if (work->round <= kRounds) events_.emplace_back(*work);
    }
  }
  Round lead_of(const PeerProtocol::Train& work) {
    Round lead = 0;
    for (ClientId other = 0; other < kCentres; ++other) {
      if (other == work.client || other == lost_) continue;
      Round clock = 0;
      while (delivered_[{other, work.client}].contains(clock + 1)) ++clock;
      lead = std::max(lead, work.round - 1 - clock);
    }
    return lead;
  }

  Options options_;
  PeerProtocol protocol_;
  Rng rng_;
  std::vector<Event> events_;
  std::map<std::pair<ClientId, ClientId>, std::set<Round>> delivered_;
  std::map<ClientId, Round> rounds_;
  ClientId lost_ = -1;
  Round largest_lead_ = 0;
};

TEST(GaiaCentres, TheLeadReachesItsBoundAndNeverExceedsIt) {
  for (const Round bound : {0, 1, 2, 5}) {
    Round largest = 0;
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
      ShuffledCentres centres(bound, seed);
      while (centres.step()) {
      }
      largest = std::max(largest, centres.largest_lead());
      for (ClientId centre = 0; centre < kCentres; ++centre) {
        // Every update has counted once, by a quarter; the statistics are the centre's own.
        const auto model = centres.model_of(centre);
        ASSERT_EQ(model.front(), ShuffledCentres::kRounds * (1 + 2 + 3 + 4) / 4.0) << bound << ' ' << seed;
        ASSERT_EQ(model.back(), static_cast<float>(ShuffledCentres::kRounds * (centre + 1)));
      }
    }
    EXPECT_EQ(largest, bound);
  }
}

TEST(GaiaCentres, NobodyWaitsForALostCentre) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    ShuffledCentres centres(1, seed);
    for (std::uint64_t step = 0; step < seed; ++step) centres.step();
    centres.lose(2);
    while (centres.step()) {
    }
    EXPECT_LE(centres.largest_lead(), 1);
    for (const ClientId centre : {0, 1, 3}) ASSERT_EQ(centres.rounds_of(centre), ShuffledCentres::kRounds);
  }
}

// Two of the centres, with models of ones.
struct TwoCentres : ::testing::Test {
  const Options options = centre_options(1, "0.25");
  GaiaCentre sender{options, centre_layout(), 0}, receiver{options, centre_layout(), 1};
  PeerModel own{FloatBuffer(kCentreFloats, 1.0F)}, mirror{FloatBuffer(kCentreFloats, 1.0F)};
};

TEST_F(TwoCentres, AChangeTravelsOnceItIsSignificant) {
  // Round t sends a change above 0.25 / sqrt(t) of the value: 1/8 of 9/8 is less, 2/8 of 10/8 is more.
  FloatBuffer update(kCentreFloats, 0.0F);
  update[3] = kCentres / 8.0F;
  EXPECT_EQ(sender.apply_and_publish_update(update, own).payload.size(), 0U);
  EXPECT_EQ(own.values()[3], 1.125F);
  EXPECT_EQ(sender.residual()[3], 0.125F);

  const Compressed second = sender.apply_and_publish_update(update, own);
  EXPECT_EQ(second.payload.size(), 8U);
  ASSERT_TRUE(receiver.apply_share({0, 1, 2, 0, second}, mirror).ok());
  EXPECT_TRUE(std::ranges::equal(mirror.values(), own.values()));
  EXPECT_TRUE(std::ranges::equal(sender.residual(), FloatBuffer(kTrainedFloats, 0.0F)));
}

TEST_F(TwoCentres, InvalidMessagesChangeNoModel) {
  const auto take = [&](ClientId from, Round round, float value) {
    const Compressed content = as_they_are(SharedFloats::of(FloatBuffer(kCentreFloats, value)));
    return receiver.apply_share({from, 1, round, 0, content}, mirror).ok();
  };
  EXPECT_FALSE(take(1, 1, 2)) << "from itself";
  EXPECT_FALSE(take(-1, 1, 2));
  EXPECT_FALSE(take(kCentres, 1, 2));
  EXPECT_FALSE(take(0, 3, 2)) << "beyond the bound";
  EXPECT_FALSE(take(0, 1, std::numeric_limits<float>::infinity()));
  EXPECT_FALSE(take(0, 1, 2)) << "a second one";
  EXPECT_EQ(mirror.values()[0], 1);
  EXPECT_TRUE(take(0, 2, 2));
  EXPECT_EQ(mirror.values()[0], 3);
  EXPECT_FALSE(receiver.begin(0, FloatBuffer(kCentreFloats, 0.0F)).ok());
}

}  // namespace
}  // namespace gossamer
