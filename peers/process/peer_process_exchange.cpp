#include "peers/process/peer_process_exchange.h"

#include "client/trainers/rules/training_rules.h"

namespace gossamer {

StepPlan::StepPlan(const Options& options, const Model& model, const Topology& topology, int world_size)
    : options_(gradient_compressor_options(options)),
      model_(model),
      topology_(topology),
      world_size_(world_size),
      settings_(exchange_settings(options)) {
  if (!compresses_gradients(options)) return;
  const ParameterLayout& layout = *model.layout();
  // Check the form for the whole group. A smaller group falls back to gather.
  form_of_compressed_mean(options_, layout, topology, static_cast<int>(options.integer("data.clients")));
  const auto has_factors = [&, is_stack = !model.stack().empty()](const TensorSpec& tensor) {
    return is_stack && settings_.factors.way_of(tensor) != DenseWay::gradient;
  };
  if (options.text("compression.all_reduce") == "auto") factored_.emplace();
  for (const TensorSpec& tensor : layout.tensors()) {
    if (!has_factors(tensor)) continue;
    if (factored_) factored_->push_back(tensor.offset);
    if (compression_beats_gathering(tensor)) settings_.factors.compressed.push_back(tensor.offset);
  }
  buckets_ = gradient_buckets(options_, layout, topology, world_size, settings_.bucket_floats, has_factors);
}

bool StepPlan::compression_beats_gathering(const TensorSpec& weight) const {
  const FactorRule& rule = settings_.factors;
  const std::size_t gathered =
      rule.table_of(weight) + (rule.way_of(weight) == DenseWay::rows ? weight.size : 0);
  const ParameterLayout alone({weight});
  const MeanForm form = possible_form_of_compressed_mean(options_, alone, topology_, world_size_);
  return expected_bytes_of_mean(options_, alone, topology_, world_size_, form) <=
         gathered * sizeof(float) * static_cast<std::size_t>(world_size_ - 1);
}

ExchangeSettings StepPlan::settings_of(Rank self) const {
  ExchangeSettings settings = settings_;
  if (compresses_gradients(options_))
    settings.means =
        make_gradient_means(options_, *model_.layout(), buckets_, factored_, topology_, self, world_size_);
  return settings;
}

StepFloats StepPlan::floats() const {
  StepFloats floats = floats_of_step(model_, settings_.factors);
  for (const GradientBucket& bucket : buckets_) floats.summed -= bucket.layout.parameter_count();
  return floats;
}

std::vector<RoutedMessages> StepPlan::means() const {
  std::vector<RoutedMessages> all;
  all.reserve(buckets_.size());
  for (const GradientBucket& bucket : buckets_)
    all.push_back(messages_of_mean(options_, bucket.layout, topology_, world_size_, bucket.form));
  return all;
}

}  // namespace gossamer
