// A gossiping peer whose two neighbours send anything in any order. It stays in the run with a finite model,
// reports each round once, and goes on when its neighbours are lost.
#include <algorithm>
#include <array>
#include <cmath>

#include "comms/codec.h"
#include "peers/peer_protocol.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "tests/fuzz/require.h"
#include "tests/server/server_schema.h"

namespace {

using namespace gossamer;
using Keys = std::map<std::string, std::string>;

constexpr std::size_t kFloats = 8;
constexpr Round kRounds = 5;

std::vector<Options> make_settings() {
  const std::string method = "topology.gossip.method", start = "topology.gossip.trains_from";
  std::vector<Options> settings;
  for (Keys keys :
       std::vector<Keys>{{},
                         {{"topology.gossip.overlap", "true"}},
                         {{"compression.down", "one_bit"}},
                         {{method, "pairwise"}},
                         {{method, "codistillation"}},
                         {{method, "gaia"}},
                         {{"sync.mode", "async"}, {method, "gaia"}},
                         {{"sync.mode", "async"}, {method, "pairwise"}},
                         {{"sync.mode", "async"}, {method, "go_sgd"}},
                         {{"sync.mode", "async"}, {method, "codistillation"}},
                         {{"sync.mode", "ssp"}, {method, "pairwise"}, {"compression.down", "one_bit"}},
                         {{start, "shared"}, {"compression.down", "one_bit"}},
                         {{start, "shared"},
                          {"sync.mode", "ssp"},
                          {method, "pairwise"},
                          {"compression.down", "one_bit"}}}) {
    keys.insert({{"topology.name", "gossip"},
                 {"data.clients", "3"},
                 {"compression.min_size", "0"},
                 {"algorithm.codistillation.burn_in_rounds", "1"}});
    settings.push_back(server_options(keys));
  }
  return settings;
}

SharedFloats filled(float value, std::size_t floats = kFloats) {
  return SharedFloats::of(FloatBuffer(floats, value));
}

class Peer {
 public:
  explicit Peer(const Options& options)
      : options_(options), protocol_(options, layout_, std::array<ClientId, 1>{0}, false) {}

  // Four bytes: kind, sender, round, and details.
  void step(std::span<const std::uint8_t> bytes) {
    constexpr std::array kWeights{0.25, 0.0, 1.0, 1e-300, 1e308};
    const ClientId from = 1 + bytes[1] % 2;
    const Round round = bytes[2] == 255 ? INT64_MAX : bytes[2] % 8;
    switch (bytes[0] % 8) {
      case 0:
        return begin();
      case 1:
        return perform(protocol_.lost(from));
      case 2:
      case 3:
        return train();
      default:
        perform(
            protocol_.arrived(bytes[0] % 2 == 0 ? FrameType::share : FrameType::difference,
                              {from, bytes[1] / 254, round, kWeights[bytes[3] % 5], content_of(bytes[3])}));
    }
  }

  void finish() {
    begin();
    for (const ClientId neighbour : {1, 2}) perform(protocol_.lost(neighbour));
    for (Round round = 0; round < kRounds; ++round) train();
    require(reported_ >= kRounds);
    require(std::ranges::all_of(protocol_.model_of(0).values(),
                                [](float value) { return std::isfinite(value); }));
  }

 private:
  Compressed content_of(std::size_t detail) const {
    constexpr std::array kValues{1.0F, -1e6F, NAN};
    if (detail >= 128) return as_they_are(filled(kValues[detail % 3], detail < 240 ? kFloats : detail % 16));
    const auto compressor = down_compressors().make(options_, layout_);
    FloatBuffer state(compressor->state_floats(), 0.0F);
    Rng rng(1, Purpose::test);
    return compressor->compress(filled(kValues[detail % 2]), state, {1}, rng);
  }

  void begin() {
    perform(protocol_.heard(encode_model(0, 0, 0, 0, as_they_are(filled(0)))));
    perform(protocol_.heard(encode_signal(FrameType::grant, 0, 0, kRounds)));
  }

  void train() {
    if (training_ == 0) return;
    Update update;
    update.info.round = std::exchange(training_, 0);
    update.values.assign(kFloats, 1.0F);
    auto clipped = make_clipper(options_, layout_)->clip(std::move(update));
    perform(protocol_.trained(0, make_mechanism(options_, layout_)->privatize(std::move(clipped))));
  }

  void perform(const PeerProtocol::Actions& actions) {
    for (const PeerProtocol::Action& action : actions) {
      require(!std::holds_alternative<PeerProtocol::Leave>(action));
      if (const auto* work = std::get_if<PeerProtocol::Train>(&action))
        require(std::exchange(training_, work->round) == 0);
      if (const auto* report = std::get_if<PeerProtocol::Tell>(&action))
        require(report->frame.header.round == ++reported_);
      if (const auto* sent = std::get_if<PeerProtocol::Send>(&action)) require(sent->share.weight <= 1);
    }
  }

  const Options& options_;
  const ParameterLayout layout_{{{"w", {kFloats}, 0, 0, TensorRole::parameter}}};
  PeerProtocol protocol_;
  Round training_ = 0;
  Round reported_ = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings = make_settings();
  if (size < 4) return 0;
  Peer peer(settings[data[0] % settings.size()]);
  for (std::size_t at = 4; at + 4 <= size; at += 4) peer.step({data + at, 4});
  peer.finish();
  return 0;
}
