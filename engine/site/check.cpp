// gossamer check: tries each step of joining the server's run, until one fails.
#include <array>

#include "comms/joining/link_check.h"
#include "core/text/text.h"
#include "engine/fleet/security.h"
#include "engine/settings/adoption.h"
#include "engine/settings/limits.h"
#include "engine/site/commands.h"
#include "engine/site/loop_site.h"
#include "engine/site/site.h"

namespace gossamer {
namespace {

// The names of the connection's steps, in the order of LinkStep.
constexpr std::array kLinkSteps{"name",      "proxy",  "connection", "TLS",
                                "WebSocket", "server", "server key", "admission"};

void check_server_connection(const Options& options, const SiteCommand& command) {
  const ZmqClientSettings settings = client_settings(options, zmq_limits(options, kMaxTextBytes));
  const std::optional<LinkFailure> failure = find_link_failure(settings);
  const std::string& address = settings.connect;
  const bool is_web = is_web_address(address);
  const auto proxy = is_web ? proxy_for(parse_web_address("server.connect", address)) : std::nullopt;
  const bool has_keys = settings.keys.has_value();
  const std::array applies{!proxy, proxy.has_value(), true,    address.starts_with("wss"), is_web,
                           true,   has_keys,          has_keys};
  for (std::size_t step = 0; step < kLinkSteps.size(); ++step) {
    const std::string name = kLinkSteps.at(step);
    if (failure && static_cast<std::size_t>(failure->step) == step)
      throw ConfigError(name + ": " + failure->reason);
    if (applies.at(step))
      command.print(name + ": ok" + (proxy && name == "proxy" ? ", " + proxy->address.authority() : ""));
  }
}

TrialSiteSetup try_site_with_own_loop(const Options& given, const RunDescription& run) {
  const Options options = resolve_joining_options(adopt_run_settings(given, run), run, /*evaluates=*/true);
  return {options, {configured_columns(options)}};
}

// Prints warnings about the site's table. Fails for grave ones, or for any if the server may not be told.
void check_table_doubts(const TrialSiteSetup& site, const SiteCommand& command) {
  std::vector<std::string> failures;
  for (const TableDoubt& doubt : site.data.doubts) {
    if (doubt.is_grave || !may_report_doubts(site.options)) {
      failures.push_back(doubt.text);
    } else {
      command.print("table: warning: " + doubt.text);
    }
  }
  if (!failures.empty())
    throw ConfigError("table: " + joined(failures, "; ") + "; if that is intended, the site can still join");
}

template <class Step>
auto run_named_step(const std::string& name, const Step& step) {
  try {
    return step();
  } catch (const Error& error) {
    throw ConfigError(name + ": " + error.what());
  }
}

}  // namespace

void check_command(const SiteCommand& command, const TrySiteSetup& try_site) {
  Options given = command.options;
  if (!command.words.empty()) given.set("server.connect", command.words.front());
  SitePolicy::of(given).check_server(given);
  check_server_connection(given, command);

  const auto run = run_named_step("run", [&] { return fetch_run_description(given, [] { return false; }); });
  if (!run) throw ConfigError(std::string("run: ") + kNoDescription);
  run_named_step("settings", [&] { return adopt_run_settings(given, *run); });
  command.print("settings: ok");
  Site rules = run_named_step("policy", [&] { return Site(given, Site::Use::trial); });
  run_named_step("policy", [&] { rules.check_description(*run); });
  const bool is_loop = !try_site || run->tensors_only;
  TrialSiteSetup site = run_named_step(
      "data", [&] { return is_loop ? try_site_with_own_loop(given, *run) : try_site(given, *run); });
  command.print(is_loop ? "data: not tried, since your loop reads it" : "data: ok");
  run_named_step(given.changed("site.policy") ? "policy" : "budget",
                 [&] { rules.admit(site.options, *run, site.data); });
  if (given.changed("site.policy") || given.changed("site.record")) command.print("policy: ok");
  check_table_doubts(site, command);
}

}  // namespace gossamer
