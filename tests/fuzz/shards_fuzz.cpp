// A server in two shards, whose clients say anything to either in any order, and whose link is slow. Neither
// shard fails, and both count the same updates: the two halves of the model stay equal.
#include <cmath>
#include <sstream>

#include "comms/codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "server/driver/transport_driver.h"
#include "server/shards/shard_process.h"
#include "server/shards/sharded_coordinator.h"
#include "tests/comms/scripted_transport.h"
#include "tests/fuzz/fuzz_folder.h"
#include "tests/fuzz/require.h"
#include "tests/server/coordinator_support.h"

namespace {

using namespace gossamer;
using Keys = std::map<std::string, std::string>;

constexpr Rank kClients = 2;  // client K has rank K + 1 at both shards
constexpr Rank kShardRank = 9;
constexpr std::size_t kHalf = 16;

std::vector<Options> make_settings() {
  set_up_logging(-2);
  std::vector<Options> settings;
  for (Keys keys : std::vector<Keys>{{},
                                     {{"cohort.size", "1"}, {"sync.backup_workers", "1"}},
                                     {{"compression.down", "one_bit"}},
                                     {{"sync.mode", "ssp"}},
                                     {{"sync.mode", "async"}, {"cohort.size", "1"}},
                                     {{"sync.mode", "async"}, {"sync.pull", "on_request"}},
                                     {{"sync.mode", "buffered"}, {"sync.buffer", "2"}}}) {
    keys.insert({{"server.shards", "2"},
                 {"data.clients", "2"},
                 {"cohort.fraction", "1"},
                 {"run.rounds", "4"},
                 {"server.checkpoint_every", "2"}});
    settings.push_back(server_options(keys));
  }
  return settings;
}

// Shard 0's transport. It plays the script and runs shard 1 while shard 0 waits for a frame.
class Network final : public Transport {
 public:
  Network(const Options& options, const Parameters& initial, std::span<const std::uint8_t> script)
      : script_(script),
        hello_{options.digest(), initial.layout->fingerprint(), 0, kProtocolVersion, 2},
        shard_(options, initial, 1, shard_transport_) {
    run_shard();
    for (Rank client = 0; client < kClients; ++client) {
      inbox_.emplace_back(Message{client + 1, encode_hello(0, client, hello_)});
      shard_transport_.inbox.push_back(inbox_.back());
    }
    run_shard();
  }

  Rank self() const noexcept override { return 0; }
  Result<std::monostate> flush(Clock::time_point) override { return std::monostate{}; }
  bool is_over() const { return script_.size() < 4 && inbox_.empty() && orders_.empty() && answers_.empty(); }

  Result<Message> receive(Clock::time_point) override {
    while (inbox_.empty() && !is_over()) {
      const bool is_slow = script_.size() >= 4 && script_[1] >= 128;
      if (!is_slow && !orders_.empty()) {
        pass(orders_, shard_transport_.inbox);
      } else if (!is_slow && !answers_.empty()) {
        pass(answers_, inbox_);
      } else {
        play(std::exchange(script_, script_.subspan(4)));
      }
      if (!shard_transport_.inbox.empty()) run_shard();
    }
    if (inbox_.empty()) return Fault{FaultKind::timeout, "nothing arrived"};
    Result<Message> next = std::move(inbox_.front());
    inbox_.pop_front();
    return next;
  }

 private:
  using Queue = std::deque<Result<Message>>;

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    if (to == kShardRank && frame.header.type != FrameType::finish) orders_.emplace_back(Message{0, frame});
    return std::monostate{};
  }

  static void pass(Queue& from, Queue& to) {
    if (from.empty()) return;
    to.push_back(std::move(from.front()));
    from.pop_front();
  }

  // Four bytes: kind, sender and speed of the link, round, and receivers.
  void play(std::span<const std::uint8_t> bytes) {
    if (bytes[0] % 10 == 0) return pass(orders_, shard_transport_.inbox);
    if (bytes[0] % 10 == 1) return pass(answers_, inbox_);
    if (bytes[3] % 3 != 1) inbox_.push_back(item_of(bytes));
    if (bytes[3] % 3 != 2) shard_transport_.inbox.push_back(item_of(bytes));
  }

  Result<Message> item_of(std::span<const std::uint8_t> bytes) const {
    const Rank client = bytes[1] % kClients;
    const Round round = 1 + bytes[2] % 4;
    switch (bytes[0] % 10) {
      case 2:
        return Message{client + 1, encode_hello(0, client, hello_, bytes[2])};
      case 3:
        return Fault{FaultKind::disconnected, "a fault", client + 1};
      case 4:
        return Message{client + 1, encode_signal(FrameType::ready, 0, client, round)};
      default:
        const float value = bytes[0] % 10 == 5 ? NAN : static_cast<float>(10 * round + client);
        return Message{client + 1,
                       encode_update(0, update_of(client, round, std::vector<float>(kHalf, value)))};
    }
  }

  // Until its inbox is empty. Its farewell at each such pause is not passed on.
  void run_shard() {
    bool has_begun = false;
    shard_.run("ipc://shard", std::chrono::hours(1),
               [&] { return std::exchange(has_begun, true) && shard_transport_.inbox.empty(); });
    for (const Message& sent : std::exchange(shard_transport_.sent, {})) {
      if (sent.from == 0 && sent.frame.header.type != FrameType::leave)
        answers_.emplace_back(Message{kShardRank, sent.frame});
    }
  }

  std::span<const std::uint8_t> script_;
  Hello hello_;
  ScriptedTransport shard_transport_;
  ShardProcess shard_;
  Queue inbox_, orders_, answers_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings = make_settings();
  if (size < 4) return 0;
  const Options& options = settings[data[0] % settings.size()];
  const auto initial = model_of(std::vector<float>(2 * kHalf, 1));
  Network network(options, *initial, {data + 4, size - 4});
  const auto shards = make_remote_shards(options, initial, network, std::nullopt);
  ShardedCoordinator coordinator(options, initial, shards);

  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunKeeper keeper(options, RunFolder(fuzz_folder()), "wall", progress);
  keeper.resume(coordinator);
  RunServices services;
  services.evaluate = [](const Parameters& model) {
    require(model.values.front() == model.values.back());
    return Evaluation{};
  };
  services.save_model = [](const Parameters&, const std::filesystem::path&) {};
  keeper.set_services(std::move(services));
  try {
    TransportDriver(options, network, {}, {std::chrono::seconds(1), "", shards.get()})
        .run(coordinator, keeper, [&] { return network.is_over(); });
  } catch (const RunError& error) {
    const std::string_view reason = error.what();
    if (reason.find(" are left") == std::string_view::npos && !reason.starts_with("no update counted")) throw;
  }
  return 0;
}
