// Data-parallel peers through gossamer.h, for the sanitizers. tests/python/data_parallel_test.py has the
// rest.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cmath>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>

#include "engine/c/gossamer.h"

namespace {

// Each process has a loopback address of its own.
std::string meeting_address() {
  const int process = getpid();
  return "tcp://127." + std::to_string(1 + process / 256 % 250) + '.' + std::to_string(process % 256) +
         ".1:15554";
}

// Its one weight falls by the mean gradient.
class ScalarPeer {
 public:
  ScalarPeer(int id, float weight) : weight_(weight) {
    const std::string connect = "server.connect=" + meeting_address(),
                      own = "client.id=" + std::to_string(id);
    const std::array keys{connect.c_str(), own.c_str(), "data.clients=2", "topology.min_peers=2",
                          "server.client_timeout_s=200"};
    const gossamer_tensor tensor{.name = "w", .data = &weight_};
    EXPECT_EQ(gossamer_peer_open(keys.data(), keys.size(), &tensor, 1, nullptr, &peer_), GOSSAMER_OK);
  }
  ~ScalarPeer() { gossamer_peer_close(peer_); }

  gossamer_event wait() {
    for (const gossamer_news* news = nullptr;;) {
      if (gossamer_peer_wait(peer_, -1, &news) != GOSSAMER_OK)
        throw std::runtime_error(gossamer_last_error());
      if (news->event == GOSSAMER_PEER_ASKED) {
        EXPECT_EQ(gossamer_peer_give(peer_, model_.data(), "abc", 3), GOSSAMER_OK);
        continue;
      }
      if (news->event == GOSSAMER_PEER_ADOPTED) {
        EXPECT_EQ(std::string(static_cast<const char*>(news->state), news->state_size), "abc");
      }
      if (news->event == GOSSAMER_PEER_ADOPTED || news->event == GOSSAMER_PEER_SUMMED) {
        EXPECT_EQ(gossamer_peer_load(peer_, model_.data(), gradients_.data()), GOSSAMER_OK);
      }
      return news->event;
    }
  }

  gossamer_status start(float gradient, double weight) {
    gradient_ = gradient;
    const gossamer_step step{sizeof step, model_.data(), gradients_.data(), weight, 0, "rate = 1", 0};
    return gossamer_peer_start(peer_, &step);
  }

  float step(float gradient, double weight) {
    EXPECT_EQ(start(gradient, weight), GOSSAMER_OK);
    EXPECT_EQ(wait(), GOSSAMER_PEER_SUMMED);
    return weight_ -= gradient_;
  }

  void leave() {
    EXPECT_EQ(gossamer_peer_leave(peer_), GOSSAMER_OK);
    EXPECT_EQ(wait(), GOSSAMER_PEER_LEFT);
  }

 private:
  float weight_, gradient_ = 0;
  std::array<void*, 1> model_{&weight_}, gradients_{&gradient_};
  gossamer_peer* peer_ = nullptr;
};

TEST(CPeers, AWeightedMeanAndANewcomer) {
  const std::string listen = "server.listen=" + meeting_address();
  const std::array keys{listen.c_str(), "server.client_timeout_s=200"};
  gossamer_meeting* meeting = nullptr;
  ASSERT_EQ(gossamer_meeting_open(keys.data(), keys.size(), &meeting), GOSSAMER_OK);
  std::jthread second([] {
    for (const float expected : {6.0F, 2.0F}) {
      ScalarPeer peer(1, 99);
      EXPECT_EQ(peer.wait(), GOSSAMER_PEER_ADOPTED);
      EXPECT_EQ(peer.step(5, 3), expected);
    }
  });
  ScalarPeer first(0, 10);
  EXPECT_EQ(first.start(1, 1), GOSSAMER_ERROR_CALL);
  EXPECT_STREQ(gossamer_last_error(), "gossamer_peer_start() is out of order; expected gossamer_peer_wait()");
  EXPECT_EQ(first.wait(), GOSSAMER_PEER_JOINED);
  EXPECT_EQ(first.start(NAN, 1), GOSSAMER_ERROR_VALUE);
  EXPECT_EQ(first.step(1, 1), 6);
  EXPECT_EQ(first.step(1, 1), 2);
  first.leave();
  second.join();
  gossamer_meeting_close(meeting);
}

TEST(CPeers, BucketsOutOfOrderAreRefusedAndTheStepGoesOn) {
  const std::string connect = "server.connect=" + meeting_address();
  const std::array keys{connect.c_str(), "client.id=0", "data.clients=1"};
  std::array<float, 2> values{1, 2};
  const std::array<void*, 2> data{&values.front(), &values.back()};
  const std::array<gossamer_tensor, 2> tensors{
      {{.name = "a", .data = data[0]}, {.name = "b", .data = data[1]}}};
  gossamer_peer* peer = nullptr;
  ASSERT_EQ(gossamer_peer_open_buckets(keys.data(), keys.size(), tensors.data(), 2, nullptr, 4, 0, &peer),
            GOSSAMER_OK);
  const std::unique_ptr<gossamer_peer, decltype(&gossamer_peer_close)> owner(peer, gossamer_peer_close);
  const auto add = [&](std::int64_t index, double scale = 1) {
    const gossamer_bucket bucket{sizeof bucket, index, data.data(), 2, 0, scale, 0};
    return gossamer_peer_add(peer, &bucket);
  };
  const auto end = [&] { return gossamer_peer_end(peer, nullptr, 0, 0, nullptr); };
  const auto refusal = [](gossamer_status status) {
    return std::string(status == GOSSAMER_OK ? "" : gossamer_last_error());
  };
  using testing::HasSubstr;
  const gossamer_news* news = nullptr;

  EXPECT_THAT(refusal(add(0)), HasSubstr("expected gossamer_peer_wait()"));
  ASSERT_EQ(gossamer_peer_wait(peer, -1, &news), GOSSAMER_OK);
  ASSERT_EQ(news->event, GOSSAMER_PEER_JOINED);
  EXPECT_THAT(refusal(end()), HasSubstr("gossamer_peer_end() is out of order"));
  EXPECT_THAT(refusal(add(1)), HasSubstr("bucket 1 is out of order"));
  EXPECT_THAT(refusal(add(-1)), HasSubstr("is out of order"));
  EXPECT_THAT(refusal(add(0, 0)), HasSubstr("scale = 0"));
  ASSERT_EQ(add(0), GOSSAMER_OK);
  EXPECT_THAT(refusal(end()), HasSubstr("lacks bucket 1"));
  EXPECT_THAT(refusal(gossamer_peer_refresh(peer)), HasSubstr("out of order"));
  EXPECT_THAT(refusal(gossamer_peer_wait(peer, 0, &news)), HasSubstr("out of order"));
  ASSERT_EQ(add(1), GOSSAMER_OK);
  ASSERT_EQ(end(), GOSSAMER_OK);
  EXPECT_THAT(refusal(add(0)), HasSubstr("expected gossamer_peer_wait()"));
  ASSERT_EQ(gossamer_peer_wait(peer, -1, &news), GOSSAMER_OK);
  ASSERT_EQ(news->event, GOSSAMER_PEER_SUMMED);
  values = {};
  ASSERT_EQ(gossamer_peer_load(peer, data.data(), data.data()), GOSSAMER_OK);
  EXPECT_THAT(values, testing::ElementsAre(1, 2));
}

}  // namespace
