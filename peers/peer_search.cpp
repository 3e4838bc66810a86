#include "peers/peer_search.h"

#include <cstring>
#include <limits>
#include <numeric>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "peers/peer_model.h"

namespace gossamer {

PeerSearch::PeerSearch(const Options& options, std::size_t parameters)
    : search_(options, parameters),
      parameters_(parameters),
      uniform_weights_(options.text("server.weighting") == "uniform"),
      everybody_(static_cast<std::size_t>(search_.goal().population)) {
  std::iota(everybody_.begin(), everybody_.end(), 0);
}

// The vector has the weighted update, the weighted loss, and the weight. A trial point's loss is relative to
// the current model's, or the rounding of a long sum of floats would hide a small gain.
FloatBuffer PeerSearch::all_reduce_input(const UpdateInfo& info, std::span<const float> update) {
  const double weight = uniform_weights_ && info.weight > 0 ? 1 : info.weight;
  double& at_model = losses_[info.client];
  if (!is_open()) at_model = info.train_loss;
  FloatBuffer term(parameters_ + 2);
  PeerModel::fill(update.first(parameters_), weight, term);
  term[parameters_] = static_cast<float>(weight * (is_open() ? info.train_loss - at_model : at_model));
  return term;
}

FloatBuffer PeerSearch::input_for_overflow() const {
  FloatBuffer term(parameters_ + 2, std::numeric_limits<float>::infinity());
  return term;
}

void PeerSearch::apply_sums(ClientId client, std::span<const float> sums, std::span<const float> model) {
  if (client != losses_.begin()->first) return;
  const auto weight = static_cast<double>(sums.back());
  PooledLoss pooled{PooledLoss::kBeyondFloats, std::vector<double>(parameters_)};
  if (all_finite(std::as_bytes(sums)) && weight > 0) {
    pooled.loss = static_cast<double>(sums[parameters_]) / weight;
    for (std::size_t i = 0; i < parameters_; ++i) pooled.gradient[i] = -static_cast<double>(sums[i]) / weight;
  } else if (!is_open()) {
    throw RunError("the sum of the peers' losses or gradients is not finite; standardise the data");
  }
  if (is_open()) {
    ++exchanges_;
    pooled.loss += pooled_loss_;
    return search_.report_loss(pooled);
  }
  exchanges_ = 1;
  pooled_loss_ = pooled.loss;
  auto origin = std::make_shared<Parameters>();
  origin->values.assign(model.begin(), model.end());
  search_.begin(std::move(origin), std::move(pooled), everybody_);
}

void PeerSearch::append_state(FloatBuffer& model) const {
  CheckpointWriter writer;
  search_.save(writer);
  const ByteBuffer bytes = writer.encode();
  const std::size_t floats = bytes.size() / sizeof(float);
  model.resize(model.size() + floats);
  std::memcpy(std::span(model).last(floats).data(), bytes.data(), floats * sizeof(float));
}

Result<std::monostate> PeerSearch::restore(std::span<const float> state) {
  try {
    search_.restore(CheckpointReader(std::as_bytes(state), "the state of the line search"));
  } catch (const FileError& error) {
    return malformed(error.what());
  }
  return std::monostate{};
}

}  // namespace gossamer
