// gossamer check: each step from a site to its server's run, until one fails.
#include <array>

#include "comms/link_check.h"
#include "engine/adoption.h"
#include "engine/configuration.h"
#include "engine/limits.h"
#include "engine/security.h"
#include "engine/site/commands.h"
#include "engine/site/notices.h"
#include "engine/site/site.h"

namespace gossamer {
namespace {

// In the order of LinkStep.
constexpr std::array kLinkSteps{"name",      "proxy",  "connection", "TLS",
                                "WebSocket", "server", "server key", "admission"};

void check_link(const Options& options, const SiteCommand& command) {
  const ZmqClientSettings settings = client_settings(options, zmq_limits(options, kMaxTextBytes));
  const std::optional<LinkFailure> failure = try_link(settings);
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

TriedSite try_loop(const Options& given, const RunDescription& run) {
  Options options = adopt(given, run);
  resolve(options, RunsIn::zmq);
  check_agreement(options, ParameterLayout(run.tensors), run);
  return {options, columns_named_in(options), "not tried, since your loop reads it"};
}

template <class Step>
auto named_step(const std::string& name, const Step& step) {
  try {
    return step();
  } catch (const Error& error) {
    throw ConfigError(name + ": " + error.what());
  }
}

}  // namespace

void check_command(const SiteCommand& command, const TrySite& try_site) {
  Options given = command.options;
  if (!command.words.empty()) given.set("server.connect", command.words.front());
  const SitePolicy policy = SitePolicy::of(given);
  policy.check_server(given);
  check_link(given, command);

  const auto run = named_step("run", [&] { return ask_server(given, [] { return false; }); });
  if (!run) throw ConfigError(std::string("run: ") + kNoDescription);
  named_step("settings", [&] { return adopt(given, *run); });
  command.print("settings: ok");
  const TriedSite site = named_step(
      "data", [&] { return try_site && !run->tensors_only ? try_site(given, *run) : try_loop(given, *run); });
  command.print("data: " + site.data);

  if (!given.changed("site.policy") && !given.changed("site.record")) return;
  named_step("policy", [&] {
    check_site_settings(site.options, *run);
    Spending spent;
    if (const std::string& record = given.text("site.record"); std::filesystem::exists(record)) {
      const auto read =
          read_record(record, false, [&](const RecordLine& line, const std::string&) { spent.follow(line); });
      if (!read.faults.empty()) throw FileError(record + ": " + read.faults.front());
    }
    policy.check_run(site.options, id_in(*run, kRunIdKey), site.columns, spent);
  });
  command.print("policy: ok");
}

}  // namespace gossamer
