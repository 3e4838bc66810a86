#include "client/trainers/rules/algorithm_parts.h"

namespace gossamer {
namespace {

std::string method_setting(const std::string& method, const char* key) {
  return "algorithm." + method + '.' + key;
}

}  // namespace

std::vector<OptionSpec> elastic_options(const std::string& method) {
  return {
      real_option(method_setting(method, "beta"), 0.9, "moving rate of the centre, alpha times data.clients")
          .above(0)
          .at_most(1),
      real_option(method_setting(method, "alpha"), 0, "moving rate of one client; 0 = beta / data.clients")
          .at_least(0)};
}

double elastic_alpha(const Options& options, const std::string& method) {
  const double alpha = options.real(method_setting(method, "alpha"));
  if (alpha > 0) return alpha;
  return options.real(method_setting(method, "beta")) / static_cast<double>(options.integer("data.clients"));
}

AlgorithmTraits elastic_traits() {
  return {.needs = AlgorithmTraits::Needs::server,
          .sync_modes = {"bsp", "async"},
          .why = "clients keep models of their own, and move in step or each by itself",
          .client_state = true,
          .exchanges_on_request = true};
}

}  // namespace gossamer
