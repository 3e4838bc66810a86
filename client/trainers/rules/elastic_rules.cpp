#include "client/trainers/rules/presets.h"
#include "core/error.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"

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

void preset_elastic(Options& options, const std::string& method) {
  preset_whole_cohort(options, method);
  preset_local_steps(options, method);
  const double alpha = options.real(method_setting(method, "alpha"));
  const double clients = static_cast<double>(options.integer("data.clients"));
  const double beta = alpha > 0 ? alpha * clients : options.real(method_setting(method, "beta"));
  if (beta > 1) {
    throw ConfigError(method_setting(method, "alpha") + " = " + shortest(alpha) +
                      ": times data.clients this is above 1, " +
                      "where the centre overshoots; give at most " + shortest(1 / clients));
  }
  const bool async = kind_of_sync(options) == SyncKind::single_updates;
  if (async) {
    options.preset("sync.pull", "on_request", method);
    options.preset("sync.staleness_weight", "constant", method);
    options.preset("sync.correction", "none", method);
  }
  options.preset("server.optimizer", "sgd", method);
  options.preset("server.lr", async ? "1" : shortest(beta), method);
  options.preset("server.weighting", "uniform", method);
  if (options.given("client.momentum") && options.real("client.momentum") > 0) {
    const std::string& momentum = options.raw("client.momentum");
    throw ConfigError("client.momentum = " + momentum +
                      ": elastic averaging has a momentum of its own; use " +
                      "client.momentum = 0, and for eamsgd set algorithm.eamsgd.momentum to " + momentum);
  }
  preset_plain_steps(options, method);
}

}  // namespace gossamer
