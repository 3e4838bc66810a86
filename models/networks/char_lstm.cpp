// The character model of McMahan et al.: "Communication-efficient learning of deep networks from
// decentralized data", AISTATS 2017: embedding of 8, two LSTM layers of 256, dense; the next character is
// predicted at every position of the window.
#include "core/error.h"
#include "models/networks/networks.h"

namespace gossamer {

Network describe_char_lstm(const Options&, const ExampleShape& shape) {
  const std::int64_t window = shape.feature_count();
  if (shape.kind != FeatureKind::tokens || shape.labels != window) {
    throw ConfigError(
        "model.name = char_lstm reads text with one label per token, such as data.dataset = shakespeare");
  }
  NetworkBuilder net(shape.features, /*reads_tokens=*/true);
  net.block("embedding").reshape({window}).embedding("embedding", shape.classes, 8);
  net.block("lstm_l0").lstm("lstm", 0, 256);
  net.block("lstm_l1").lstm("lstm", 1, 256);
  net.block("fc").dense("fc", shape.classes);
  return net.finish();
}

}  // namespace gossamer
