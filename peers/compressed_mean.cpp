#include "peers/compressed_mean.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <optional>
#include <stdexcept>
#include <string>

#include "comms/topologies/route_checks.h"
#include "compression/qsgd_schedule.h"
#include "compression/tensor_ways.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "peers/payload_mean.h"
#include "peers/shared_scaler_mean.h"

namespace gossamer {
namespace {

// Whether the topology passes as many chunks around as there are peers.
bool passes_chunks(const Topology& topology, int world_size) {
  return world_size > 1 && topology.all_reduce_routes(0, world_size).back().chunks == world_size;
}

bool can_take(MeanForm form, const Options& options, const Topology& topology, const ParameterLayout& layout,
              int world_size) {
  if (is_added(options, "topology.name") && !reduces_then_copies(topology, world_size))
    return form == MeanForm::gather;
  switch (form) {
    case MeanForm::gather:
      return true;
    case MeanForm::reduce_scatter: {
      const Routes routes = routes_of_compressed_mean(topology, 0, world_size, form);
      return routes.stages.size() > 1 && can_recompress_chunks(options, layout, routes.chunks);
    }
    case MeanForm::shared_scaler:
      return passes_chunks(topology, world_size) && can_share_scalers(options, layout, world_size);
  }
  return false;
}

// Without a residual, each hop adds its error to that of the hops before. Coarse methods that favour large
// values withstand that, unless noise makes all values large.
bool error_grows_by_hop(const Options& options) {
  if (keeps_state(options)) return false;
  const std::string& method = options.text("compression.up");
  const auto bits = [&] { return std::stoi(options.text("compression." + method + ".bits")); };
  if (method == "random_k" || method == "random_mask" || method == "low_rank") return true;
  if (method == "sketched") return bits() < 4 || options.real("compression.sketched.density") < 1;
  bool is_coarse = method == "terngrad" || method == "wangni";
  if (method == "qsgd") {
    const bool is_euclidean = options.text("compression.qsgd.norm") == "l2";
    if (is_euclidean && fewest_qsgd_bits(options) == 2) return true;
    is_coarse = fewest_qsgd_bits(options) <= (is_euclidean ? 4 : 2);
  }
  return is_coarse && options.text("privacy.mechanism") != "none";
}

// A sum of sparse vectors is dense, so each hop would drop most of what the earlier ones have chosen.
bool gathers_sparse_messages(const Options& options, const ParameterLayout& layout, int world_size) {
  constexpr double kMostShareOfBytes = 0.5, kFloatBits = 32;
  const std::string& method = options.text("compression.up");
  if (options.text("compression.all_reduce") != "sparse" || (method != "dgc" && method != "top_k"))
    return false;
  const double density = options.real("compression." + method + ".density");
  const bool has_signs = method == "dgc" && options.text("compression.dgc.values") == "signs";
  const double index_bits = 1.5 - std::log2(density);  // sparse_indices.h
  const double sparse_bits = density * (index_bits + (has_signs ? 1 : kFloatBits));
  const TensorWays ways(options);
  double message = 0, plain = 0;
  for (const TensorSpec& tensor : layout.tensors()) {
    const auto floats = static_cast<double>(tensor.travels() ? tensor.size : 0);
    message += floats * (ways.of(tensor) == TensorWay::compressed ? sparse_bits : kFloatBits);
    plain += floats * kFloatBits;
  }
  // A peer sends p - 1 messages, in place of 2 (p - 1) / p whole vectors.
  return message * world_size / 2 <= kMostShareOfBytes * plain;
}

// None: auto or sparse.
std::optional<MeanForm> form_named(const std::string& name) {
  for (const MeanForm form : {MeanForm::gather, MeanForm::reduce_scatter, MeanForm::shared_scaler}) {
    if (name == name_of(form)) return form;
  }
  return std::nullopt;
}

}  // namespace

const char* name_of(MeanForm form) noexcept {
  switch (form) {
    case MeanForm::gather:
      return "gather";
    case MeanForm::reduce_scatter:
      return "reduce_scatter";
    case MeanForm::shared_scaler:
      return "shared_scaler";
  }
  return "";
}

Result<std::monostate> CompressedMean::restore(std::span<const float> left_out) {
  if (left_out.empty()) return std::monostate{};
  if (left_out.size() != leftovers_.size())
    return malformed("a model with " + std::to_string(left_out.size()) + " floats behind it where " +
                     std::to_string(leftovers_.size()) + " were expected");
  std::ranges::copy(left_out, leftovers_.begin());
  return std::monostate{};
}

CompressedMeanCost cost_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                           const Topology& topology, int world_size) {
  const MeanForm form = form_of_compressed_mean(options, layout, topology, world_size);
  return form == MeanForm::shared_scaler ? shared_scaler_cost(options, layout, topology, world_size)
                                         : payload_mean_cost(options, layout, topology, world_size, form);
}

MeanForm form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                 const Topology& topology, int world_size) {
  const std::string& name = options.text("compression.all_reduce");
  if (const auto form = form_named(name)) {
    if (!can_take(*form, options, topology, layout, world_size))
      throw ConfigError("compression.all_reduce = " + name + ": topology.name = " +
                        options.text("topology.name") + " with data.clients = " + std::to_string(world_size) +
                        ": sums of what compression.up = " + options.text("compression.up") +
                        " sends cannot be passed on chunk by chunk; use gather");
    return *form;
  }
  if (gathers_sparse_messages(options, layout, world_size)) return MeanForm::gather;
  if (!can_take(MeanForm::reduce_scatter, options, topology, layout, world_size)) return MeanForm::gather;
  const auto bytes = [&](MeanForm form) {
    return payload_mean_cost(options, layout, topology, world_size, form).bytes;
  };
  if (bytes(MeanForm::gather) <= bytes(MeanForm::reduce_scatter)) return MeanForm::gather;
  if (!error_grows_by_hop(options)) return MeanForm::reduce_scatter;
  return can_take(MeanForm::shared_scaler, options, topology, layout, world_size) ? MeanForm::shared_scaler
                                                                                  : MeanForm::gather;
}

MeanForm possible_form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                          const Topology& topology, int world_size) {
  const auto form = form_named(options.text("compression.all_reduce"));
  if (form && !can_take(*form, options, topology, layout, world_size)) return MeanForm::gather;
  return form_of_compressed_mean(options, layout, topology, world_size);
}

Routes routes_of_compressed_mean(const Topology& topology, Rank self, int world_size, MeanForm form) {
  Routes routes = form == MeanForm::reduce_scatter ? topology.all_reduce_routes(self, world_size).back()
                                                   : topology.gather_routes(self, world_size);
  if (form != MeanForm::shared_scaler) return routes;
  // First what the units follow from, of all ranks.
  std::ranges::move(topology.all_reduce_routes(self, world_size).back().stages,
                    std::back_inserter(routes.stages));
  return routes;
}

std::unique_ptr<CompressedMean> make_compressed_mean(const Options& options, const ParameterLayout& layout,
                                                     const Topology& topology, Rank self, int world_size) {
  if (topology.kind() != TopologyKind::all_reduce)
    throw std::logic_error("make_compressed_mean: this topology is not an all-reduce");
  return make_compressed_mean(options, layout, topology, self, world_size,
                              form_of_compressed_mean(options, layout, topology, world_size));
}

std::unique_ptr<CompressedMean> make_compressed_mean(const Options& options, const ParameterLayout& layout,
                                                     const Topology& topology, Rank self, int world_size,
                                                     MeanForm form) {
  if (form == MeanForm::shared_scaler)
    return std::make_unique<SharedScalerMean>(options, layout, topology, self, world_size);
  return std::make_unique<PayloadMean>(options, layout, topology, self, world_size,
                                       form == MeanForm::reduce_scatter);
}

}  // namespace gossamer
