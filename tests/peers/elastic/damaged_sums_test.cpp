// Sums that survive over ZeroMQ, through a line that changes bits.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>

#include "comms/collectives/segment_header.h"
#include "comms/collectives/zmq_link_source.h"
#include "comms/security/curve_keys.h"
#include "comms/topologies/methods.h"
#include "peers/elastic/elastic_all_reduce.h"
#include "peers/elastic/leader.h"
#include "tests/comms/faulty_line.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using membership::Leader;

// The first `faulty` links of a peer are reached through a line that makes the flip.
class FaultyLinks final : public LinkSource {
 public:
  FaultyLinks(const Flip& flip, int faulty, const ZmqLinkSettings& settings = {})
      : flip_(flip),
        faulty_(faulty),
        links_(make_zmq_link_source(settings, [](std::unique_ptr<Link> link) { return link; })) {}

  std::string listen() override {
    std::string address = links_->listen();
    if (faulty_-- <= 0) return address;
    lines_.emplace_back(address).flip(flip_);
    return lines_.back().endpoint();
  }
  Result<std::unique_ptr<Link>> connect(const Topology& topology, const LinkGroup& group, Rank self,
                                        const std::function<bool()>& is_wanted) override {
    return links_->connect(topology, group, self, is_wanted);
  }
  bool has_flipped() { return lines_.front().has_flipped(); }

 private:
  Flip flip_;
  int faulty_;
  std::list<FaultyLine> lines_;
  std::unique_ptr<LinkSource> links_;
};

// Two peers, of which one is needed, sum 1 and 2 in several segments.
class DamagedSums : public ::testing::Test {
 protected:
  struct End {
    float sum = 0;  // 0: expelled
    std::uint64_t membership = 0;
  };

  void run(FaultyLinks& first, const ZmqLinkSettings& of_second = {}) {
    FaultyLinks second({}, 0, of_second);
    for (const ClientId id : {0, 1}) perform(leader_.add_peer(id));
    const std::jthread other([&] { ends_[1] = sum(1, second); });
    ends_[0] = sum(0, first);
  }

  std::array<End, 2> ends_;

 private:
  void perform(const Leader::Actions& actions) {
    for (const Leader::Action& action : actions) {
      if (const auto* send = std::get_if<Leader::Send>(&action)) {
        orders_.at(static_cast<std::size_t>(send->to))
            .push_back(membership::encode(0, send->to, send->order));
      } else {
        expelled_ = std::get<Leader::Expel>(action).client;
      }
    }
  }

  End sum(ClientId id, LinkSource& links) {
    const FloatBuffer input(20'000, static_cast<float>(id + 1));
    std::optional<ElasticAllReduce> sums;
    const auto tell = [&](const membership::Answer& answer) {
      const std::lock_guard lock(mutex_);
      perform(leader_.handle_answer(membership::decode_answer(membership::encode(0, answer)).value()));
    };
    const auto hear = [&] {
      const std::lock_guard lock(mutex_);
      for (const Frame& order : std::exchange(orders_.at(static_cast<std::size_t>(id)), {}))
        EXPECT_TRUE(sums->handle_order(order).ok());
      return expelled_ != id;
    };
    sums.emplace(*ring_, links, ElasticAllReduce::Callbacks{id, 0, {}, tell, hear});
    sums->set_initial_state({});
    for (bool is_linked = false; hear();) {
      // No bit changes before both have heard the other's hello.
      if (sums->is_at_rest() && !std::exchange(is_linked, true)) ++linked_;
      if (sums->is_at_rest() && linked_ == 2) sums->start(ElasticAllReduce::Input::of(input));
      const auto outcome = sums->progress(Link::Clock::now() + std::chrono::milliseconds(1));
      if (const auto* counted = std::get_if<ElasticAllReduce::Counted>(&outcome)) {
        EXPECT_EQ(std::ranges::count(counted->sums.front(), counted->sums.front()[0]), std::ssize(input));
        return {counted->sums.front()[0], sums->group().number};
      }
      std::this_thread::yield();
    }
    return {};
  }

  const std::unique_ptr<Topology> ring_ = make_ring(Options(std::make_shared<OptionSchema>()));
  std::mutex mutex_;
  Leader leader_{1, {0, 1}};
  std::array<std::deque<Frame>, 2> orders_;
  ClientId expelled_ = -1;
  std::atomic<int> linked_ = 0;
};

TEST_F(DamagedSums, ASegmentWithAChangedBitIsSentAgainOverTheSameLink) {
  FaultyLinks links({true, 1000, 1, 600, 4}, 1);
  run(links);
  EXPECT_TRUE(links.has_flipped());
  for (const End& end : ends_) {
    EXPECT_EQ(end.sum, 3);
    EXPECT_EQ(end.membership, 1U);
  }
}

TEST_F(DamagedSums, AChangedBitInAHeaderRepeatsTheSumOverNewLinks) {
  FaultyLinks links({true, kSegmentHeaderBytes, 2, 12, 1}, 1);  // after the greeting and the hello
  run(links);
  for (const End& end : ends_) {
    EXPECT_EQ(end.sum, 3);
    EXPECT_EQ(end.membership, 2U);
  }
}

TEST_F(DamagedSums, AChangedBitWithKeysRepeatsTheSumOverNewLinks) {
  const TemporaryFolder folder;
  const KeyFolder keys(folder.path());
  keys.fill(2);
  const auto settings_of = [&](ClientId id) {
    return ZmqLinkSettings{.keys = ZmqServerKeys{read_secret_key(keys.client_secret(id)), keys.clients()}};
  };
  FaultyLinks links({true, 1000, 0, 600, 4}, 1, settings_of(0));
  run(links, settings_of(1));
  for (const End& end : ends_) {
    EXPECT_EQ(end.sum, 3);
    EXPECT_EQ(end.membership, 2U);
  }
}

TEST_F(DamagedSums, ALineThatDamagesEverySegmentCostsOnePeer) {
  FaultyLinks links({true, 1000, 0, 600, 4, true}, Leader::kAttempts);
  run(links);
  const std::size_t left = ends_[0].sum > 0 ? 0 : 1;
  EXPECT_EQ(ends_.at(left).sum, static_cast<float>(left + 1));
  EXPECT_EQ(ends_.at(left).membership, Leader::kAttempts + 1U);
  EXPECT_EQ(ends_.at(1 - left).sum, 0);
}

}  // namespace
}  // namespace gossamer
