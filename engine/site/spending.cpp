#include "engine/site/spending.h"

#include <algorithm>
#include <limits>

#include "privacy/accountants/methods.h"
#include "privacy/accountants/renyi.h"
#include "privacy/privacy_plan.h"
#include "server/run_privacy.h"

namespace gossamer {

RecordLine site_noise_record(const Options& options) {
  const PrivacyPlan plan = privacy_plan(options);
  const bool is_added_here = plan.placement == Placement::example || plan.placement == Placement::client;
  // data.split = position voids the guarantee: one added example moves others between training and test set.
  const bool moves_examples =
      plan.placement == Placement::example && options.text("data.split") == "position";
  if (!is_added_here || moves_examples || plan.noise_multiplier == 0 || plan.insecure_seed ||
      plan.setup_noise > 0)
    return {};
  RecordLine noise{{"protects", options.text("privacy.placement")},
                   {"mechanism", name_of(plan.noise)},
                   {"noise_multiplier", plan.noise_multiplier},
                   {"sampling_rate", plan.sampling_rate},
                   {"steps", plan.steps}};
  if (options.text("privacy.accountant") == "pld") noise["accountant"] = "pld";
  return noise;
}

void PrivacySpending::add_record_line(const RecordLine& line) {
  if (text_field(line, "kind") == "join") noise_ = line.value("noise", RecordLine());
  if (line.contains("epsilon")) add_updates(text_field(line, "run"), noise_, 1);
}

void PrivacySpending::add_updates(const std::string& run, const RecordLine& noise, std::uint64_t count) {
  if (count > 0) add(total_, cost_of(noise), count);
  updates_[run] += count;
}

double PrivacySpending::epsilon(double delta, const RecordLine& noise, std::uint64_t more) const {
  std::optional<Cost> total = total_;
  if (more > 0) add(total, cost_of(noise), more);
  if (!total) return 0;
  double least = std::numeric_limits<double>::infinity();
  for (std::size_t i = 0; i < total->divergences.size(); ++i)
    least =
        std::min(least, epsilon_of(renyi_orders()[i], total->divergences[i], delta, Conversion::improved));
  return total->alike ? std::min(least, tight_epsilon(*total->alike, delta)) : least;
}

// Caches its results, since each update asks several times.
double PrivacySpending::tight_epsilon(const PrivacyEvent& event, double delta) const {
  const auto key =
      std::tuple(event.mechanism, event.noise_multiplier, event.sampling_rate, event.steps, delta);
  if (const auto known = tight_.find(key); known != tight_.end()) return known->second;
  const auto accountant = make_pld(Options(std::make_shared<OptionSchema>()));
  accountant->add(event);
  return tight_[key] = accountant->epsilon(delta);
}

std::uint64_t PrivacySpending::updates_to_come(const Options& run, const std::string& id) const {
  const PrivacyPlan plan = privacy_plan(run);
  std::uint64_t planned = counting_plan(run).planned;
  if (plan.target_epsilon)
    planned =
        std::min(planned, steps_for(make_accountants(run), plan.event(), plan.delta, *plan.target_epsilon) /
                              plan.steps);
  return planned - std::min(planned, updates_.contains(id) ? updates_.at(id) : 0);
}

const PrivacySpending::Cost& PrivacySpending::cost_of(const RecordLine& noise) const {
  if (known_ && known_->first == noise) return known_->second;
  Cost& cost = known_.emplace(noise, Cost{}).second;
  for (const NoiseKind kind : {NoiseKind::gaussian, NoiseKind::laplace, NoiseKind::pure}) {
    const PrivacyEvent step{kind, number_field(noise, "noise_multiplier"),
                            number_field(noise, "sampling_rate")};
    const double steps = number_field(noise, "steps");
    if (text_field(noise, "mechanism") != name_of(kind) || step.noise_multiplier < kLeastNoiseMultiplier ||
        step.sampling_rate <= 0 || step.sampling_rate > 1 || steps < 1)
      continue;
    cost.unit = text_field(noise, "protects");
    if (text_field(noise, "accountant") == "pld" && steps < 1e9)
      cost.alike.emplace(step).steps = static_cast<std::uint64_t>(steps);
    for (const double order : renyi_orders())
      cost.divergences.push_back(steps * renyi_divergence(step, order));
  }
  return cost;
}

void PrivacySpending::add(std::optional<Cost>& total, const Cost& cost, std::uint64_t times) {
  const auto terms = [](const PrivacyEvent& event) {
    return std::tie(event.mechanism, event.noise_multiplier, event.sampling_rate);
  };
  std::optional<PrivacyEvent> alike = cost.alike;
  if (alike && total && (!total->alike || terms(*total->alike) != terms(*alike))) alike.reset();
  if (alike) alike->steps = alike->steps * times + (total && total->alike ? total->alike->steps : 0);
  if (!total) total = Cost{cost.unit, std::vector<double>(cost.divergences.size())};
  total->alike = alike;
  if (total->unit != cost.unit || total->divergences.size() != cost.divergences.size()) total = Cost{};
  for (std::size_t i = 0; i < total->divergences.size(); ++i)
    total->divergences[i] += static_cast<double>(times) * cost.divergences[i];
}

}  // namespace gossamer
