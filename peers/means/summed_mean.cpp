#include "peers/means/summed_mean.h"

#include <algorithm>
#include <array>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "comms/topologies/methods.h"
#include "compression/matrix.h"
#include "compression/methods.h"
#include "compression/powersgd_steps.h"
#include "compression/tensor_ways.h"
#include "core/checksum.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

// The layout of PowerSGD's two sums: the first has the weight, plain tensors and each P, the second each Q.
struct SumPlan {
  struct Tensor {
    TensorSpec spec;
    std::optional<PowerSgdShape> matrix;
    std::size_t in_first = 0, in_second = 0;
  };
  std::vector<Tensor> tensors;  // the tensors that are sent
  std::array<std::size_t, 2> floats{1, 0};

  SumPlan(const Options& options, const ParameterLayout& layout, MeanForm form) {
    const TensorWays ways(options);
    const auto rank = static_cast<std::size_t>(options.integer("compression.powersgd.rank"));
    for (const TensorSpec& spec : layout.tensors()) {
      if (!spec.travels() || spec.size == 0) continue;
      const MatrixShape matrix(spec.shape);
      const PowerSgdShape shape{matrix.rows, matrix.columns, rank};
      const bool has_factors = form == MeanForm::shared_factors && ways.of(spec) == TensorWay::compressed &&
                               shape.factorizes(spec.size);
      tensors.push_back({spec, has_factors ? std::optional(shape) : std::nullopt, floats[0], floats[1]});
      floats[0] += has_factors ? rank * shape.rows : spec.size;
      floats[1] += has_factors ? rank * shape.columns : 0;
    }
  }
};

ChunkRange chunk_of_sum(std::size_t floats, int chunks, int chunk) {
  return chunk_range(floats, chunk_size(floats, chunks), chunk);
}

void multiply_by(std::span<float> values, float factor) {
  for (float& value : values) value *= factor;
}

// Returns a lossless compressor with the momentum correction of compression.up; null if there is none.
std::unique_ptr<Compressor> make_momentum_compressor(Options options, const ParameterLayout& layout) {
  options.set("compression.min_size", std::to_string(kMostModelValues + 1));
  auto compressor = up_compressors().make(options, layout);
  return compressor->state_floats() > 0 ? std::move(compressor) : nullptr;
}

class SummedMean final : public CompressedMean {
 public:
  SummedMean(const Options& options, const ParameterLayout& layout, Routes routes, MeanForm form)
      : plan_(options, layout, form),
        routes_(std::move(routes)),
        first_stages_(routes_.stages.size() / (form == MeanForm::plain ? 1 : 2)),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        momentum_(make_momentum_compressor(options, layout)),
        sums_{FloatBuffer(plan_.floats[0]), FloatBuffer(plan_.floats[1])} {
    std::size_t kept = momentum_ ? momentum_->state_floats() : 0;
    for (const SumPlan::Tensor& tensor : plan_.tensors) {
      if (!tensor.matrix) continue;
      const std::size_t residual = memories_of("powersgd", options).residual ? tensor.spec.size : 0;
      matrices_.push_back(
          {tensor, *tensor.matrix, kept, residual, FloatBuffer(tensor.matrix->factor_floats())});
      kept += residual + matrices_.back().q_floats();
    }
    keep_leftovers(kept);
  }

  const Routes& routes() const noexcept override { return routes_; }
  std::size_t most_bytes() const noexcept override { return 0; }  // all lengths are known
  std::optional<std::size_t> known_bytes(std::size_t stage, int chunk) const override {
    return chunk_of_sum(sums_[stage < first_stages_ ? 0 : 1].size(), routes_.chunks, chunk).size *
           sizeof(float);
  }

  std::vector<StatePiece> pieces() const override {
    std::vector<StatePiece> all = momentum_ ? momentum_->state_pieces() : std::vector<StatePiece>{};
    for (const Matrix& matrix : matrices_) {
      const TensorSpec& spec = matrix.tensor.spec;
      all.push_back({spec.offset, spec.size, matrix.state, matrix.residual + matrix.q_floats()});
    }
    return all;
  }

  // With weight 0 this rank contributes nothing, and its residuals wait for the next mean.
  void begin(std::span<float> vector, float weight, MessageContext context) override {
    vector_ = vector;
    weight_ = weight;
    is_in_second_sum_ = false;
    for (FloatBuffer& sum : sums_) std::ranges::fill(sum, 0.0F);
    if (weight == 0) return;
    Rng common(seed_, Purpose::compression, 0, context.stream());
    if (momentum_ &&
        !momentum_->decompress(momentum_->compress({nullptr, vector}, leftovers(), context, common), vector))
      throw std::logic_error("SummedMean: an invalid message of its own");
    for (const SumPlan::Tensor& tensor : plan_.tensors) {
      if (tensor.matrix) continue;
      if (!all_finite(std::as_bytes(values_of(tensor)))) refuse_not_finite(tensor.spec.name);
      std::ranges::copy(values_of(tensor), &sums_[0][tensor.in_first]);
    }
    for (const Matrix& matrix : matrices_) {
      powersgd::draw_missing_columns(matrix.shape, common.bits64(), kept_q(matrix));
      if (!powersgd::multiply(matrix.shape, values_of(matrix.tensor), residual_of(matrix), kept_q(matrix),
                              summed_p(matrix)))
        refuse_not_finite(matrix.tensor.spec.name);
    }
    sums_[0].front() = 1;
    multiply_by(sums_[0], weight);
  }

  SharedBytes outgoing(std::size_t stage, const Send& send) override {
    const auto bytes = std::as_bytes(chunk_at_stage(stage, send.chunk));
    return SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()));
  }

  Result<std::monostate> take(std::size_t stage, const Receive& receive, SharedBytes message) override {
    const std::span<float> chunk = chunk_at_stage(stage, receive.chunk);
    if (message.size() != chunk.size_bytes()) return malformed("a part of a sum of an invalid length");
    if (receive.combine == Combine::hold) held_.resize(chunk.size());
    combine_into(chunk, held_, message.bytes, receive.combine);
    return std::monostate{};
  }

  Result<std::monostate> finish() override {
    begin_second_sum();
    multiply_by(sums_[0], inverse_total_weight());
    for (const FloatBuffer& sum : sums_) {
      if (!all_finite(std::as_bytes(std::span(sum)))) return malformed("a sum with NaN or infinity");
    }
    std::ranges::fill(vector_, 0.0F);
    for (const SumPlan::Tensor& tensor : plan_.tensors) {
      if (!tensor.matrix)
        std::copy_n(&sums_[0][tensor.in_first], tensor.spec.size, values_of(tensor).begin());
    }
    for (Matrix& matrix : matrices_) {
      const std::span<float> q = summed_q(matrix);
      for (float& value : q) value = std::clamp(value, -matrix.shape.most(), matrix.shape.most());
      std::ranges::copy(q, std::span(matrix.factors).last(q.size()).begin());
      powersgd::add(matrix.shape, matrix.factors, 1, values_of(matrix.tensor));
      std::ranges::copy(q, kept_q(matrix).begin());
      powersgd::normalize_columns(matrix.shape, kept_q(matrix));
    }
    return std::monostate{};
  }

 private:
  // A factored tensor. Its state is laid out like a PowerSGD compressor's: the residual, if any, and then Q.
  struct Matrix {
    const SumPlan::Tensor& tensor;
    PowerSgdShape shape;
    std::size_t state, residual;  // the state's offset, and the residual's length
    FloatBuffer factors;

    std::size_t q_floats() const noexcept { return shape.rank * shape.columns; }
  };

  std::span<float> values_of(const SumPlan::Tensor& tensor) const {
    return vector_.subspan(tensor.spec.offset, tensor.spec.size);
  }
  std::span<float> residual_of(const Matrix& m) { return leftovers().subspan(m.state, m.residual); }
  std::span<float> kept_q(const Matrix& m) { return leftovers().subspan(m.state + m.residual, m.q_floats()); }
  std::span<float> summed_p(const Matrix& m) {
    return {&sums_[0][m.tensor.in_first], m.shape.rank * m.shape.rows};
  }
  std::span<float> summed_q(const Matrix& m) { return {&sums_[1][m.tensor.in_second], m.q_floats()}; }
  float inverse_total_weight() const { return sums_[0].front() > 0 ? 1 / sums_[0].front() : 0; }

  std::span<float> chunk_at_stage(std::size_t stage, int chunk) {
    if (stage >= first_stages_) begin_second_sum();
    FloatBuffer& sum = sums_[stage < first_stages_ ? 0 : 1];
    const ChunkRange range = chunk_of_sum(sum.size(), routes_.chunks, chunk);
    return std::span(sum).subspan(range.begin, range.size);
  }

  // Begins the sum of the Q factors. Each residual loses this rank's own projection, not the mean's, so that
  // it holds nothing that other ranks' residuals must cancel.
  void begin_second_sum() {
    if (std::exchange(is_in_second_sum_, true)) return;
    for (Matrix& matrix : matrices_) {
      std::ranges::copy(summed_p(matrix), matrix.factors.begin());
      if (!powersgd::make_orthonormal(matrix.shape, matrix.factors))
        refuse_not_finite(matrix.tensor.spec.name);
      if (weight_ == 0) continue;
      const std::span<float> residual = residual_of(matrix);
      powersgd::multiply_back(matrix.shape, residual.empty() ? values_of(matrix.tensor) : residual,
                              matrix.factors, summed_q(matrix));
      if (!residual.empty()) powersgd::add(matrix.shape, matrix.factors, -1, residual);
    }
    multiply_by(sums_[1], weight_ * inverse_total_weight());
  }

  const SumPlan plan_;
  const Routes routes_;
  const std::size_t first_stages_;
  const std::uint64_t seed_;
  const std::unique_ptr<Compressor> momentum_;
  std::vector<Matrix> matrices_;
  std::array<FloatBuffer, 2> sums_;
  FloatBuffer held_;

  std::span<float> vector_;
  float weight_ = 0;
  bool is_in_second_sum_ = false;
};

}  // namespace

bool can_sum_powersgd_factors(const Options& options) {
  return compresses_with(options, UpdateMethod::powersgd) && !memories_of("powersgd", options).momentum;
}

std::unique_ptr<CompressedMean> make_summed_mean(const Options& options, const ParameterLayout& layout,
                                                 const Topology& topology, Rank self, int world_size,
                                                 MeanForm form) {
  return std::make_unique<SummedMean>(options, layout,
                                      routes_of_summed_mean(topology, self, world_size, form), form);
}

// Between two ranks, one exchange sends as many bytes as a ring, in half the hops.
Routes routes_of_summed_mean(const Topology& topology, Rank self, int world_size, MeanForm form) {
  Routes routes =
      world_size == 2 ? exchange_routes(self, 2) : topology.all_reduce_routes(self, world_size).back();
  const std::vector<Stage> once = routes.stages;
  if (form == MeanForm::shared_factors) routes.stages.insert(routes.stages.end(), once.begin(), once.end());
  return routes;
}

std::size_t summed_mean_bytes(const Options& options, const ParameterLayout& layout, const Topology& topology,
                              int world_size, MeanForm form) {
  const SumPlan plan(options, layout, form);
  std::size_t floats = 0;
  for (Rank rank = 0; rank < world_size; ++rank) {
    const Routes routes = routes_of_summed_mean(topology, rank, world_size, MeanForm::plain);
    for (const Stage& stage : routes.stages) {
      for (const Send& send : stage.sends) {
        for (const std::size_t count : plan.floats)
          floats += chunk_of_sum(count, routes.chunks, send.chunk).size;
      }
    }
  }
  return floats * sizeof(float);
}

}  // namespace gossamer
