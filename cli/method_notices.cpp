#include "cli/method_notices.h"

#include <cmath>

#include "core/cohort_size.h"
#include "core/logging.h"
#include "server/aggregators/aggregator.h"

namespace gossamer {
namespace {

// Steps of adaptive optimizers are as long as their rate, however small gradients are. The default rate is
// SGD's.
void announce_rate(const Options& options) {
  const std::string& optimizer = options.text("client.optimizer");
  const double rate = options.real("client.lr");
  if (optimizer == "sgd" || options.given("client.lr") || rate < 0.1) return;
  log_warning("client.lr = " + options.raw("client.lr") +
              ": the default suits sgd and ruins most models with client.optimizer = " + optimizer +
              "; begin with " + (optimizer == "adagrad" ? "0.01" : "0.001"));
}

// Some aggregators are told how many updates of a round may be bad, and all need others to compare them with.
void announce_aggregator(const Options& options) {
  const std::string& name = options.text("server.aggregator");
  const std::int64_t at_once =
      options.text("sync.mode") == "buffered" ? options.integer("sync.buffer") : cohort_size(options);
  if (aggregators().make(options)->traits().whole_rounds && at_once < 3)
    log_warning("server.aggregator = " + name + ": withstands no bad client in rounds of " +
                std::to_string(at_once) + (at_once == 1 ? " update" : " updates") + "; use larger cohorts");
  if (options.text("attack.name") == "none") return;
  const auto cohort = static_cast<double>(cohort_size(options));
  const double bad = cohort * static_cast<double>(options.integer("attack.clients")) /
                     static_cast<double>(options.integer("data.clients"));
  const auto check = [&](const std::string& key, double withstood) {
    constexpr double kRounding = 1e-9;
    if (withstood + kRounding < bad)
      log_warning(key + " = " + options.raw(key) + ": too low for the " + std::to_string(std::llround(bad)) +
                  " bad updates that a round has with attack.clients = " + options.raw("attack.clients"));
  };
  if (name == "krum" || name == "multi_krum") {
    const std::string key = "server." + name + ".bad_clients";
    check(key, static_cast<double>(options.integer(key)));
  }
  if (name == "trimmed_mean")
    check("server.trimmed_mean.share", cohort * options.real("server.trimmed_mean.share"));
  if (const std::int64_t mixing = options.integer("server.neighbour_mixing"); mixing > 0)
    check("server.neighbour_mixing", static_cast<double>(mixing));
}

}  // namespace

void announce_choices(const Options& options) {
  if (options.changed("client.local_epochs") && options.integer("client.local_steps") > 0)
    log_warning("client.local_epochs = " + options.raw("client.local_epochs") +
                ": not used, since client.local_steps = " + options.raw("client.local_steps") +
                " decides how long a round is");
  announce_rate(options);
  announce_aggregator(options);
}

}  // namespace gossamer
