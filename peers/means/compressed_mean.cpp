#include "peers/means/compressed_mean.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <stdexcept>
#include <string>

#include "comms/topologies/route_checks.h"
#include "compression/qsgd_schedule.h"
#include "compression/tensor_ways.h"
#include "compression/trial.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/run_kind.h"
#include "peers/means/payload_mean.h"
#include "peers/means/shared_scaler_mean.h"
#include "peers/means/stripes.h"
#include "peers/means/summed_mean.h"

namespace gossamer {
namespace {

// Returns whether the topology's all-reduce has one chunk per peer.
bool has_chunk_per_peer(const Topology& topology, int world_size) {
  return world_size > 1 && topology.all_reduce_routes(0, world_size).back().chunks == world_size;
}

bool is_form_possible(MeanForm form, const Options& options, const Topology& topology,
                      const ParameterLayout& layout, int world_size) {
  if (form == MeanForm::plain) return true;
  if (form == MeanForm::shared_factors) return can_sum_powersgd_factors(options);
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
      return has_chunk_per_peer(topology, world_size) && can_share_scalers(options, layout, world_size);
    default:
      return topology.links_all_ranks() && world_size > 1 && can_recompress_chunks(options, layout, 0);
  }
}

// Returns whether compression errors pile up along a ring, as they do without a residual. Coarse methods that
// favour large values withstand that, unless privacy noise makes all values large.
bool error_grows_by_hop(const Options& options) {
  if (keeps_state(options)) return false;
  if (compresses_with(options, UpdateMethod::random_k, UpdateMethod::random_mask, UpdateMethod::low_rank))
    return true;
  if (compresses_with(options, UpdateMethod::sketched))
    return std::stoi(options.text("compression.sketched.bits")) < 4 ||
           options.real("compression.sketched.density") < 1;
  bool is_coarse = compresses_with(options, UpdateMethod::terngrad, UpdateMethod::wangni);
  if (compresses_with(options, UpdateMethod::qsgd)) {
    const bool is_euclidean = options.text("compression.qsgd.norm") == "l2";
    if (is_euclidean && fewest_qsgd_bits(options) == 2) return true;
    is_coarse = fewest_qsgd_bits(options) <= (is_euclidean ? 4 : 2);
  }
  return is_coarse && is_private_run(options);
}

CompressedMeanCost cost_of_form(MeanForm form, const Options& options, const ParameterLayout& layout,
                                const Topology& topology, int world_size) {
  if (form == MeanForm::shared_scaler) return shared_scaler_cost(options, layout, topology, world_size);
  if (form == MeanForm::shared_factors || form == MeanForm::plain)
    return {form, summed_mean_bytes(options, layout, topology, world_size, form), true};
  return payload_mean_cost(options, layout, topology, world_size, form);
}

// Returns the form that compression.all_reduce = auto chooses.
MeanForm form_chosen_by_auto(const Options& options, const ParameterLayout& layout, const Topology& topology,
                             int world_size) {
  if (!is_form_possible(MeanForm::reduce_scatter, options, topology, layout, world_size))
    return MeanForm::gather;
  const auto bytes = [&](MeanForm form) {
    return cost_of_form(form, options, layout, topology, world_size).bytes;
  };
  if (bytes(MeanForm::gather) <= bytes(MeanForm::reduce_scatter)) return MeanForm::gather;
  if (compresses_with(options, UpdateMethod::eden) && !has_reduction_tree(options))
    return is_form_possible(MeanForm::stripes, options, topology, layout, world_size) ? MeanForm::stripes
                                                                                      : MeanForm::gather;
  if (!error_grows_by_hop(options)) return MeanForm::reduce_scatter;
  return is_form_possible(MeanForm::shared_scaler, options, topology, layout, world_size)
             ? MeanForm::shared_scaler
             : MeanForm::gather;
}

// Returns the form for compression.all_reduce = fitted. Gathers sparse messages while that saves enough:
// their sum is dense, so recompressing it (once in stripes, per hop in a ring) drops most chosen values.
MeanForm form_fitted_to_compressor(const Options& options, const ParameterLayout& layout,
                                   const Topology& topology, int world_size) {
  constexpr double kMostShareBesideStripes = 0.125, kMostShareBesideHops = 0.5;
  const auto bytes = [&](MeanForm form) {
    return static_cast<double>(expected_bytes_of_mean(options, layout, topology, world_size, form));
  };
  const double plain = bytes(MeanForm::plain), gathered = bytes(MeanForm::gather);
  const bool is_sparse = compresses_with(options, UpdateMethod::dgc, UpdateMethod::top_k);
  MeanForm form = MeanForm::gather;
  if (can_sum_powersgd_factors(options) &&
      (is_sync_sgd(options) || gathered > kMostShareBesideHops * plain)) {
    form = MeanForm::shared_factors;
  } else if (is_form_possible(MeanForm::stripes, options, topology, layout, world_size) &&
             !error_grows_by_hop(options)) {
    if (gathered > std::max(bytes(MeanForm::stripes), is_sparse ? kMostShareBesideStripes * plain : 0))
      form = MeanForm::stripes;
  } else if (!is_sparse || gathered > kMostShareBesideHops * plain) {
    form = form_chosen_by_auto(options, layout, topology, world_size);
  }
  return world_size == 1 || bytes(form) < plain ? form : MeanForm::plain;
}

// Returns the form of this name; nothing for auto and fitted.
std::optional<MeanForm> form_named(const std::string& name) {
  for (const MeanForm form : {MeanForm::gather, MeanForm::reduce_scatter, MeanForm::shared_scaler,
                              MeanForm::stripes, MeanForm::shared_factors}) {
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
    case MeanForm::stripes:
      return "stripes";
    case MeanForm::shared_factors:
      return "shared_factors";
    case MeanForm::plain:
      return "plain values";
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
  return cost_of_form(form, options, layout, topology, world_size);
}

std::size_t expected_bytes_of_mean(const Options& options, const ParameterLayout& layout,
                                   const Topology& topology, int world_size, MeanForm form) {
  constexpr double kHeaderFloats = 4;  // per tensor: a length, a count, and at least one value
  const CompressedMeanCost most = cost_of_form(form, options, layout, topology, world_size);
  if (most.known) return most.bytes;
  const double share = try_compressor(options, up_compressors(), kAfterWarmUp).bytes;
  const TensorWays ways(options);
  double floats = 0;
  for (const TensorSpec& tensor : layout.tensors()) {
    const auto size = static_cast<double>(tensor.size);
    if (tensor.travels())
      floats += ways.of(tensor) == TensorWay::compressed ? share * size + kHeaderFloats : size;
  }
  return static_cast<std::size_t>(static_cast<double>(most.bytes) * floats /
                                  static_cast<double>(layout.size()));
}

RoutedMessages messages_of_mean(const Options& options, const ParameterLayout& layout,
                                const Topology& topology, int world_size, MeanForm form) {
  RoutedMessages messages{{}, expected_bytes_of_mean(options, layout, topology, world_size, form)};
  const auto stripes = form == MeanForm::stripes ? cut_into_stripes(options, layout, world_size).size() : 0;
  for (Rank rank = 0; rank < world_size; ++rank) {
    messages.routes.push_back(stripes > 0 ? routes_of_stripes(layout, stripes, rank, world_size)
                                          : routes_of_compressed_mean(topology, rank, world_size, form));
  }
  return messages;
}

MeanForm form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                 const Topology& topology, int world_size) {
  const std::string& name = options.text("compression.all_reduce");
  if (const auto form = form_named(name)) {
    if (!is_form_possible(*form, options, topology, layout, world_size))
      throw ConfigError("compression.all_reduce = " + name + ": topology.name = " +
                        options.text("topology.name") + " with data.clients = " + std::to_string(world_size) +
                        ": sums of what compression.up = " + options.text("compression.up") +
                        " sends cannot be passed on chunk by chunk; use gather");
    return *form;
  }
  return (name == "fitted" ? form_fitted_to_compressor : form_chosen_by_auto)(options, layout, topology,
                                                                              world_size);
}

MeanForm possible_form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                          const Topology& topology, int world_size) {
  const auto form = form_named(options.text("compression.all_reduce"));
  if (form && !is_form_possible(*form, options, topology, layout, world_size)) return MeanForm::gather;
  return form_of_compressed_mean(options, layout, topology, world_size);
}

Routes routes_of_compressed_mean(const Topology& topology, Rank self, int world_size, MeanForm form) {
  if (form == MeanForm::stripes) return stripe_routes(self, world_size, world_size, 0);
  if (form == MeanForm::shared_factors || form == MeanForm::plain)
    return routes_of_summed_mean(topology, self, world_size, form);
  Routes routes = form == MeanForm::reduce_scatter ? topology.all_reduce_routes(self, world_size).back()
                                                   : topology.gather_routes(self, world_size);
  if (form != MeanForm::shared_scaler) return routes;
  // The all-reduce follows the stages that gather all ranks' weights and bounds.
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
  if (form == MeanForm::shared_factors || form == MeanForm::plain)
    return make_summed_mean(options, layout, topology, self, world_size, form);
  return std::make_unique<PayloadMean>(options, layout, topology, self, world_size, form);
}

}  // namespace gossamer
