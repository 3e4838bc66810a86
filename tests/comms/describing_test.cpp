#include "comms/joining/describing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "comms/security/flood_guard.h"
#include "core/error.h"

namespace gossamer {
namespace {

class ScriptedLine final : public Transport {
 public:
  Rank self() const noexcept override { return 0; }
  Result<Message> receive(Clock::time_point) override {
    if (coming.empty()) return Fault{FaultKind::timeout, "nothing"};
    Message message = std::move(coming.front());
    coming.pop_front();
    return message;
  }
  void disconnect(Rank peer) override { ended.insert(peer); }
  Result<std::monostate> flush(Clock::time_point) override { return std::monostate{}; }

  std::deque<Message> coming;
  std::vector<Message> sent;  // `from` is the receiver
  std::set<Rank> ended;

 private:
  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    sent.push_back({to, frame});
    return std::monostate{};
  }
};

RunDescription small_description() {
  const ParameterLayout layout({{"w", {3, 2}, 0, 0, TensorRole::parameter, true, TensorType::bf16},
                                {"count", {}, 0, 0, TensorRole::buffer, false, TensorType::i64}});
  return {{{"client.lr", "0.5"}, {"data.classes", "gr\xFCn,a = b\n"}},
          layout.tensors(),
          11,
          layout.fingerprint(),
          4096,
          true};
}

std::string payload_text(const Frame& frame) {
  return {reinterpret_cast<const char*>(frame.payload.bytes.data()), frame.payload.size()};
}

TEST(RunDescription, ArrivesAsItWasSent) {
  const RunDescription sent = small_description();
  const RunDescription got = decode_description(encode_description(sent)).value();
  EXPECT_EQ(got.keys, sent.keys);
  EXPECT_EQ(ParameterLayout(got.tensors).fingerprint(), sent.layout_fingerprint);
  EXPECT_EQ(got.tensors.at(1).offset, 6U);
  EXPECT_EQ(std::tuple(got.digest, got.layout_fingerprint, got.max_payload, got.tensors_only),
            std::tuple(sent.digest, sent.layout_fingerprint, sent.max_payload, true));
}

TEST(RunDescription, IsRefusedIfCutOrTooLongOrWithoutALayout) {
  const std::string whole = payload_text(encode_description(small_description()));
  for (std::size_t size = 0; size < whole.size(); ++size)
    EXPECT_FALSE(decode_description(description_frame(whole.substr(0, size)))) << size;
  EXPECT_FALSE(decode_description(description_frame(whole + 'x')));
  const auto is_accepted = [](const std::function<void(RunDescription&)>& change) {
    RunDescription run = small_description();
    change(run);
    return decode_description(encode_description(run)).ok();
  };
  EXPECT_FALSE(is_accepted([](RunDescription& run) { run.tensors[0].shape = {-1}; }));
  EXPECT_FALSE(is_accepted([](RunDescription& run) { run.tensors[0].shape = {1LL << 32, 1LL << 32}; }));
  EXPECT_FALSE(is_accepted([](RunDescription& run) { run.tensors[0].type = TensorType{kTensorTypes}; }));
  EXPECT_FALSE(is_accepted([](RunDescription& run) { std::swap(run.tensors[0], run.tensors[1]); }));
  EXPECT_FALSE(is_accepted([](RunDescription& run) { run.keys["a"].resize(kMostDescriptionBytes); }));
}

TEST(Describing, AnswersQuestionsAndPassesOnTheRest) {
  auto owned = std::make_unique<ScriptedLine>();
  ScriptedLine& line = *owned;
  const auto server = describing(std::move(owned), small_description());
  const auto soon = Transport::Clock::now() + std::chrono::hours(1);
  const Frame question = encode_hello(0, 0, kDescriptionQuestion);
  line.coming = {{1, question}, {2, encode_hello(0, 0, {})}};
  EXPECT_EQ(server->receive(soon).value().from, 2);
  ASSERT_EQ(line.sent.size(), 1U);
  EXPECT_EQ(line.sent[0].from, 1);
  EXPECT_EQ(decode_description(line.sent[0].frame).value().digest, 11U);
  EXPECT_NE(line.sent[0].frame.header.sequence, kRunIsOver);

  static_cast<void>(server->send(2, encode_finish(0, 0, "rounds", true)));
  line.coming.assign(2 * static_cast<std::size_t>(FloodGuard::kBurstFrames), Message{3, question});
  EXPECT_FALSE(server->receive(soon));
  EXPECT_EQ(line.sent.back().frame.header.sequence, kRunIsOver);
  EXPECT_LT(line.sent.size(), 500U) << "two answers a second at most";
  EXPECT_EQ(line.ended, std::set<Rank>{3});
}

TEST(Describing, AClientWaitsForTheNextRunAndHearsRefusals) {
  RunDescription next = small_description();
  next.digest = 12;
  Frame ended = encode_description(small_description());
  ended.header.sequence = kRunIsOver;
  const auto ask = [](std::deque<Message> answers, bool skips_ended_run) {
    ScriptedLine line;
    line.coming = std::move(answers);
    return ask_for_description(line, {.patience = std::chrono::hours(1), .skips_ended_run = skips_ended_run})
        .value_or(RunDescription{})
        .digest;
  };
  EXPECT_EQ(ask({{0, ended}, {0, encode_description(next)}}, false), 11U);
  EXPECT_EQ(ask({{0, ended}, {0, encode_description(next)}}, true), 12U);
  EXPECT_EQ(ask({{0, encode_text(FrameType::refuse, 0, 0, "any words", FailureCode::no_description)}}, false),
            0U);
  EXPECT_THROW(ask({{0, encode_text(FrameType::refuse, 0, 0, "another version")}}, false), ConfigError);
  EXPECT_THROW(ask({{0, description_frame("short")}}, false), RunError);
}

}  // namespace
}  // namespace gossamer
