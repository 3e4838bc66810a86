// The second server and the first one's link to it, over a local socket.
#include "engine/fleet/second_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <thread>

#include "comms/codec.h"
#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_transport.h"
#include "core/error.h"
#include "core/files.h"
#include "privacy/secure_sum/key_files.h"
#include "privacy/secure_sum/second_service.h"
#include "privacy/secure_sum/settings.h"
#include "privacy/secure_sum/two_servers.h"
#include "tests/core/temporary_folder.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

class RunningSecond {
 public:
  RunningSecond(const testing::GivenKeys& keys, const std::filesystem::path& folder) {
    std::promise<void> listens;
    done_ = std::async(std::launch::async, [this, options = testing::configured(keys), folder, &listens] {
      serve_as_second_server(
          options, folder, [this] { return stop_.load(); }, [&](const std::string&) { listens.set_value(); });
    });
    const std::future<void> listening = listens.get_future();
    while (listening.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
      if (done_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) done_.get();
    }
  }
  ~RunningSecond() { stop_ = true; }
  RunningSecond(const RunningSecond&) = delete;
  RunningSecond& operator=(const RunningSecond&) = delete;

 private:
  std::atomic<bool> stop_ = false;
  std::future<void> done_;
};

class SecondServing : public ::testing::Test {
 protected:
  SecondServing() {
    keys_.fill(1);
    options_.set("privacy.secure_aggregation", "two_servers");
    options_.set("server.second", address_);
    options_.set("security.key_file", keys_.server_secret().string());
    options_.set("security.second_server_key", make_second_server_key(folder_ / "second").string());
    options_.set("client.server_timeout_s", "100");
  }

  std::unique_ptr<RunningSecond> start(testing::GivenKeys keys = {}) const {
    keys.insert(keys.begin(),
                {{"server.listen", address_}, {"security.server_key", keys_.server_public().string()}});
    return std::make_unique<RunningSecond>(keys, folder_ / "second");
  }

  // Client k of four sends k + 1 in each of so many values; the first `answering` do.
  secure_sum::FirstServer collect(Round round, ClientId answering = 4, std::uint64_t run = 7,
                                  std::uint32_t values = 3) const {
    const secure_sum::Settings settings = secure_sum::settings_of(options_).value_or(secure_sum::Settings{});
    const secure_sum::Digest model = secure_sum::hash("test model", round);
    secure_sum::FirstServer first(settings.context(run, {round, 0}, {0, 1, 2, 3}, {values}).value(), model);
    for (ClientId client = 0; client < answering; ++client) {
      const std::vector<std::uint32_t> vector(values, static_cast<std::uint32_t>(client + 1));
      const secure_sum::TwoServerClient site{client, settings.rules(run),
                                             secure_sum::second_server_key(options_)};
      EXPECT_FALSE(first.take(client, site.answer(first.invitation(), {model, vector, 32}).value()));
    }
    return first;
  }

  // The sum's last value, or the refusal.
  static std::string outcome(const SecondServerLink& link, secure_sum::FirstServer first) {
    const auto answer = link(first.close().value());
    return answer ? std::to_string(first.finish(answer.value()).value().values.back())
                  : answer.fault().reason;
  }

  TemporaryFolder folder_;
  const std::string address_ = "ipc://@gossamer-second-" + std::to_string(::getpid());
  KeyFolder keys_{folder_ / "keys"};
  Options options_ = testing::configured({});
};

TEST_F(SecondServing, AnswersOneQuestionPerRoundAndRunAlsoAfterARestart) {
  auto second = start();
  const SecondServerLink link = second_server_link(options_);
  const secure_sum::FirstServer all = collect(1);
  EXPECT_EQ(outcome(link, all), "10");
  EXPECT_EQ(outcome(link, collect(1, 3, 8)), "6");
  second.reset();
  second = start();
  EXPECT_THAT(outcome(link, collect(1, 3)), HasSubstr("refuses a second question for round 1"));
  EXPECT_EQ(link(collect(1, 3).close().value()).fault().code, FailureCode::answered_before);
  EXPECT_EQ(outcome(second_server_link(options_), all), "10");
  EXPECT_EQ(outcome(link, collect(2, 3, 7, 1'000'000)), "6");
}

TEST_F(SecondServing, TheFirstWaitsForASecondThatStartsLate) {
  std::unique_ptr<RunningSecond> second;
  const auto starts_second = [&] {
    if (!second) second = start();
    return false;
  };
  EXPECT_EQ(outcome(second_server_link(options_, starts_second), collect(1)), "10");
}

TEST_F(SecondServing, AnAbsentSecondEndsTheRunUnlessItIsStopped) {
  EXPECT_THAT(outcome(second_server_link(options_, [] { return true; }), collect(1)),
              HasSubstr("stopped before"));
  options_.set("client.server_timeout_s", "0.01");
  EXPECT_THAT([&] { outcome(second_server_link(options_), collect(1)); },
              ThrowsMessage<RunError>(HasSubstr("has not answered")));
}

TEST_F(SecondServing, TheFirstWaitsAsLongAsTheSecondIsAtWork) {
  using namespace std::chrono_literals;
  ZmqServerSettings settings;
  settings.listen = address_;
  settings.limits = {.max_payload_bytes = 100'000, .heartbeat_interval = 20ms};
  const auto second = make_zmq_server(settings);
  options_.set("security.key_file", "");
  options_.set("client.server_timeout_s", "2");
  auto first =
      std::async(std::launch::async, [&] { return outcome(second_server_link(options_), collect(1)); });
  const Rank rank = second->receive(Transport::Clock::now() + 100s).value().from;
  ASSERT_TRUE(second->send(rank, encode_signal(FrameType::ready, 0, 0, 1)));
  std::this_thread::sleep_for(2500ms);
  ASSERT_TRUE(second->send(rank, encode_rejection(0, 0, 1, "at last", false)));
  EXPECT_THAT(first.get(), HasSubstr("refuses at last"));
}

TEST_F(SecondServing, ASumMayTakeAllMemoryThatItIsGiven) {
  secure_sum::SecondService service(
      secure_sum::read_secret_file(folder_ / "second/second.key"),
      secure_sum::settings_of(options_).value_or(secure_sum::Settings{}).rules(0), nullptr, {}, 8'000);
  const SecondServerLink link = [&](secure_sum::ByteSpan question) { return service.answer(question); };
  EXPECT_EQ(outcome(link, collect(1, 4, 7, 1'000)), "10");
  EXPECT_THAT(outcome(link, collect(2, 4, 7, 1'001)), HasSubstr("needs 8008 bytes of its memory"));
}

TEST_F(SecondServing, HearsOnlyTheFirstServersKey) {
  const auto second = start();
  for (const std::string& key : {keys_.client_secret(0).string(), std::string()}) {
    Options other = options_;
    other.set("security.key_file", key);
    EXPECT_THAT([&] { outcome(second_server_link(other), collect(1)); },
                ThrowsMessage<ConfigError>(HasSubstr("the keys do not fit")));
  }
  EXPECT_EQ(outcome(second_server_link(options_), collect(1)), "10");
}

TEST_F(SecondServing, ItsOwnLeastCohortBinds) {
  const auto second = start({{"privacy.least_cohort", "4"}});
  EXPECT_THAT(outcome(second_server_link(options_), collect(1)), HasSubstr("expects at least 4"));
}

TEST_F(SecondServing, RefusesAnOpenAddressAndAReadableKey) {
  EXPECT_THAT(
      [&] {
        start({{"security.server_key", ""}, {"server.listen", "tcp://0.0.0.0:*"}});
      },
      ThrowsMessage<ConfigError>(HasSubstr("needs security.server_key")));
  namespace fs = std::filesystem;
  fs::permissions(folder_ / "second/second.key", fs::perms::others_read, fs::perm_options::add);
  EXPECT_THAT([&] { start(); }, ThrowsMessage<FileError>(HasSubstr("chmod 600")));
}

TEST_F(SecondServing, TheStandInNeedsNoAddressButARealKeyDoes) {
  options_.set("server.second", "");
  EXPECT_THAT([&] { second_server_link(options_); },
              ThrowsMessage<ConfigError>(HasSubstr("server.second is missing")));
  options_.set("security.second_server_key", "");
  const SecondServerLink link = second_server_link(options_);
  EXPECT_EQ(outcome(link, collect(1)), "10");
  EXPECT_THAT(outcome(link, collect(1, 3)), HasSubstr("a second question"));
}

TEST_F(SecondServing, APublicKeyIsReadAsPeopleSaveIt) {
  const secure_sum::PublicKey key = secure_sum::second_server_key(options_);
  const std::string digits = secure_sum::hex_of(key);
  for (const std::string& text : {digits, "\xEF\xBB\xBF" + digits + "\r\n", ' ' + digits + " \n\n"}) {
    write_atomically(folder_ / "saved.pub", text);
    EXPECT_EQ(secure_sum::read_public_file(folder_ / "saved.pub"), key);
  }
  for (const std::string& text : {std::string(), digits.substr(2), digits.substr(1) + 'x', digits + "00"}) {
    write_atomically(folder_ / "saved.pub", text);
    EXPECT_THROW(secure_sum::read_public_file(folder_ / "saved.pub"), FileError);
  }
  options_.set("security.second_server_key", digits);
  EXPECT_EQ(secure_sum::second_server_key(options_), key);
}

}  // namespace
}  // namespace gossamer
