// Three peers average compressed updates, and one message between them is changed. Each peer ends with a
// fault or with a mean without NaN. A valid message with huge values may overflow, as in a diverging run.
#include <algorithm>
#include <cmath>
#include <deque>

#include "core/error.h"
#include "peers/means/compressed_mean.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;

constexpr Rank kPeers = 3;

std::vector<Options> make_settings() {
  auto schema = std::make_shared<OptionSchema>();
  schema->add(integer_option("run.seed", 1, ""));
  add_methods(*schema, topologies().describe());
  add_compression_options(*schema);
  std::vector<Options> settings;
  const auto add = [&](const char* method, const char* form) {
    Options& options = settings.emplace_back(schema);
    options.set("topology.name", "ring");
    options.set("compression.min_size", "8");
    options.set("compression.up", method);
    options.set("compression.all_reduce", form);
  };
  add("terngrad", "shared_scaler");
  for (const char* method : {"fp16", "bf16", "int8", "one_bit", "qsgd", "terngrad", "top_k"}) {
    for (const char* form : {"gather", "reduce_scatter"}) add(method, form);
  }
  add("one_bit", "stripes");
  add("powersgd", "shared_factors");
  settings.back().set("compression.powersgd.rank", "2");
  return settings;
}

struct Change {
  int messages_before = 0;
  std::size_t offset = 0;
  bool ends_message = false;
  std::span<const std::byte> bytes;

  SharedBytes apply(SharedBytes message) {
    if (messages_before-- != 0) return message;
    ByteBuffer changed(message.bytes.begin(), message.bytes.end());
    const std::size_t at = offset % (changed.size() + 1);
    if (ends_message || at + bytes.size() > changed.size()) changed.resize(at + bytes.size());
    std::ranges::copy(bytes, std::span(changed).subspan(at).begin());
    return SharedBytes::of(std::move(changed));
  }
};

class Peer final : public MessageHandler {
 public:
  Peer(std::unique_ptr<CompressedMean> mean, std::size_t floats, Change& change)
      : mean_(std::move(mean)), values_(floats), change_(change) {
    for (std::size_t i = 0; i < floats; ++i) values_[i] = std::sin(static_cast<float>(i));
    mean_->begin(values_, 10, {1});
  }

  const Routes& routes() const { return mean_->routes(); }
  std::size_t most_bytes() const noexcept override { return mean_->most_bytes(); }
  SharedBytes outgoing(std::size_t stage, const Send& send) override { return mean_->outgoing(stage, send); }
  Result<std::monostate> take(std::size_t stage, const Receive& receive, SharedBytes message) override {
    return mean_->take(stage, receive, change_.apply(std::move(message)));
  }
  void finish() {
    if (mean_->finish())
      require(std::ranges::none_of(values_, [](float value) { return std::isnan(value); }));
  }

 private:
  std::unique_ptr<CompressedMean> mean_;
  FloatBuffer values_;
  Change& change_;
};

}  // namespace

// The first three bytes choose setting, message and offset; the others are written there.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings = make_settings();
  static const ParameterLayout layout(
      {{"weight", {6, 10}, 0, 0, TensorRole::parameter}, {"bias", {6}, 0, 0, TensorRole::parameter}});
  if (size < 3) return 0;
  const Options& options = settings[data[0] % settings.size()];
  const auto topology = topologies().make(options);
  Change change{data[1] % 32, data[2], data[1] >= 128, std::as_bytes(std::span(data, size)).subspan(3)};
  std::deque<Peer> peers;
  std::vector<Routes> routes;
  std::vector<MessageHandler*> handlers;
  for (Rank rank = 0; rank < kPeers; ++rank) {
    Peer& peer = peers.emplace_back(make_compressed_mean(options, layout, *topology, rank, kPeers),
                                    layout.size(), change);
    routes.push_back(peer.routes());
    handlers.push_back(&peer);
  }
  try {
    if (!exchange_in_process(
            routes, handlers, [](Rank, Rank, std::size_t) {}, [] {}))
      return 0;
  } catch (const RunError& error) {
    require(std::string_view(error.what()).find("NaN or infinity") != std::string_view::npos);
    return 0;
  }
  for (Peer& peer : peers) peer.finish();
  return 0;
}
