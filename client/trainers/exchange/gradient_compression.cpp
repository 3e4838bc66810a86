#include "client/trainers/exchange/gradient_compression.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "client/trainers/exchange/gradient_exchange.h"
#include "client/trainers/exchange/gradient_parts.h"
#include "client/trainers/trainer.h"
#include "compression/state_migration.h"

namespace gossamer {

GradientCompression::GradientCompression(const Options& options, const Model& model,
                                         const FactorRule& factors, std::size_t longest)
    : seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      trained_(model.layout()->parameter_count()),
      migration_(std::make_shared<StateMigration>()),
      rng_(seed_, Purpose::compression) {
  const bool has_factors = !model.stack().empty();
  std::size_t memory = 0;
  for (const TensorSpec& tensor : model.layout()->tensors()) {
    if (tensor.role != TensorRole::parameter) break;
    if (has_factors && factors.way_of(tensor) != DenseWay::gradient) continue;
    for_parts(tensor, longest, [&](std::size_t begin, std::size_t count) {
      const ParameterLayout layout = layout_of_part(tensor, count);
      Part part{up_compressors().make(options, layout), 0, 0, memory};
      migration_->add(options, layout, *part.compressor);
      part.bytes = part.compressor->payload_bytes().value();
      part.message = (part.bytes + sizeof(float) - 1) / sizeof(float);
      memory += part.compressor->state_floats();
      floats_.summed += count;
      floats_.gathered += part.message;
      parts_.emplace(tensor.offset + begin, std::move(part));
    });
  }
  const std::size_t marks = migration_->is_needed() ? 1 : 0;
  for (auto& [offset, part] : parts_) part.memory += marks;
  memory_.assign(padded_memory(marks + memory, trained_), 0.0F);
  std::fill_n(memory_.begin(), marks, kMigratedMark);
}

void GradientCompression::begin_round(ClientId client, Round round, TrainingState& state) {
  round_ = round;
  rng_ =
      Rng(seed_, Purpose::compression, static_cast<std::uint64_t>(client), static_cast<std::uint64_t>(round));
  if (memory_.empty() || state.empty()) return;
  const bool is_old = migration_->is_needed() && (state[0].empty() || state[0][0] != kMigratedMark);
  const std::size_t stored = is_old ? padded_memory(migration_->old_floats(), trained_) : memory_.size();
  take_memory(state, std::span(memory_).first(stored), trained_, client);
  if (!is_old) return;
  std::ranges::copy(migration_->convert(memory_), memory_.begin() + 1);
  memory_[0] = kMigratedMark;
}

void GradientCompression::end_round(TrainingState& state) { put_memory(state, memory_, trained_); }

void GradientCompression::encode(std::size_t offset, std::span<const float> gradient,
                                 std::span<float> message) {
  const Part& part = parts_.at(offset);
  const std::span<float> state = std::span(memory_).subspan(part.memory, part.compressor->state_floats());
  const Compressed content = part.compressor->compress({nullptr, gradient}, state, {round_}, rng_);
  std::memcpy(message.data(), content.payload.bytes.data(), content.payload.bytes.size());
}

Result<std::monostate> GradientCompression::sum(std::size_t offset, std::span<const float> messages,
                                                std::span<float> sum) const {
  const Part& part = parts_.at(offset);
  std::ranges::fill(sum, 0.0F);
  for (; !messages.empty(); messages = messages.subspan(part.message)) {
    const Compressed content{sum.size(), {nullptr, std::as_bytes(messages).first(part.bytes)}};
    if (auto added = part.compressor->decompress_add(content, 1, sum); !added) return added;
  }
  return std::monostate{};
}

StepFloats floats_of_step(const Options& options, const Model& model) {
  const FactorRule factors = factor_rule(options);
  StepFloats floats = floats_of_step(model, factors);
  if (!compresses_gradients(options)) return floats;
  const GradientCompression compression(options, model, factors, exchange_settings(options).bucket_floats);
  floats.summed -= compression.floats().summed;
  floats.gathered +=
      compression.floats().gathered * static_cast<std::size_t>(options.integer("data.clients"));
  return floats;
}

}  // namespace gossamer
