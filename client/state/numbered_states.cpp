#include "client/state/numbered_states.h"

#include <algorithm>
#include <ranges>
#include <string>
#include <vector>

#include "client/state/loop_state.h"
#include "compression/state_migration.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

constexpr float kReplacedResidualMark = -0x1.7c7c7cp127F;

// Returns the name of a vector that is not the personal layers, which came last.
Kept name_of_vector(const std::string& algorithm, std::span<const float> values, std::uint64_t index,
                    std::uint64_t count) {
  const std::string_view bytes(reinterpret_cast<const char*>(values.data()), values.size_bytes());
  if (bytes.starts_with(kLoopStateMark)) return Kept::loop;
  if (algorithm == "scaffold") return Kept::control_variate;
  if (algorithm == "feddyn") return Kept::update_sum;
  if (algorithm == "easgd" || algorithm == "eamsgd" || algorithm == "adaptive_tau")
    return index == 0 ? Kept::model : Kept::velocity;
  return index + 1 < count ? Kept::moments : Kept::steps;
}

StateMigration migration_of_shards(const Options& options, const ParameterLayout& layout) {
  const ShardPlan plan(layout, options.integer("server.shards"));
  const auto compressors = one_a_shard(up_compressors(), options, plan);
  StateMigration migration;
  for (std::size_t s = 0; s < compressors.size(); ++s)
    migration.add(options, plan.layout(s), *compressors[s]);
  return migration;
}

}  // namespace

void read_numbered_states(const CheckpointReader& reader, const Options& options,
                          const ParameterLayout& layout,
                          const std::function<void(ClientId, ClientState)>& take) {
  const bool has_personal = std::ranges::any_of(layout.tensors(), &TensorSpec::personal);
  const std::string algorithm(setting_text_or(options, "algorithm.name", ""));
  std::optional<StateMigration> migration;
  for (const auto [client, count] : std::views::zip(reader.array<ClientId>("clients"),
                                                    reader.array<std::uint64_t>(kVectorCountsSection))) {
    const std::string prefix = "client " + std::to_string(client) + ' ';
    ClientState state;
    for (std::uint64_t i = 0; i < count; ++i) {
      const FloatBuffer values = reader.read_floats(prefix + std::to_string(i));
      Kept name = name_of_vector(algorithm, values, i, count - (has_personal ? 1 : 0));
      if (has_personal && i + 1 == count && name != Kept::loop) name = Kept::personal_layers;
      state.training[name].append_range(values);
    }
    FloatBuffer residual;
    if (reader.has(prefix + "residual")) residual = reader.read_floats(prefix + "residual");
    if (!residual.empty() && residual.front() == kReplacedResidualMark) {
      state.training[Kept::replaced_residual].assign(residual.begin() + 1, residual.end());
    } else if (!residual.empty()) {
      if (!migration) migration = migration_of_shards(options, layout);
      const bool is_older = migration->is_needed() && residual.size() == migration->old_floats();
      state.compression = is_older ? migration->convert(residual) : std::move(residual);
    }
    take(client, std::move(state));
  }
}

}  // namespace gossamer
