#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "comms/joining/run_description.h"
#include "core/layout.h"
#include "core/options.h"

// A server describes its run, and a site adopts the description:
//
//   const auto run = fetch_run_description(given, stop_requested);
//   Options options = adopt_run_settings(given, *run);
//   resolve(options, RunsIn::zmq);
//   check_site_matches_server(options, layout, *run);
//   log_info(accepted_guarantee(options));  // engine/site/site_privacy.h
namespace gossamer {

// Returns the description that a server sends to its sites. `options` must be resolved.
RunDescription describe_run(const Options& options, const ParameterLayout& layout, std::uint64_t max_payload);

#ifdef GOSSAMER_HAVE_ZMQ
// Asks the server for its run's description over a new connection, which is configured by server.connect,
// security.*, client.id and client.server_timeout_s. See ask_for_description().
std::optional<RunDescription> fetch_run_description(const Options& given,
                                                    const std::function<bool()>& stop_requested,
                                                    bool skips_ended_run = false);
#endif

// Returns the site's settings merged with the server's by scope (core/settings/key_scope.h), unresolved.
// Needs no data or module. Throws like check_site_privacy(), and ConfigError for a contradiction such as
// "client.lr = 0.05 here, 0.1 at the server; leave it out".
Options adopt_run_settings(const Options& of_site, const RunDescription& run);

// Throws ConfigError that names the setting or tensor in which a resolved site differs from the server. On
// success agreed_digest(options) is run.digest. The server checks frozen values itself, in the hello.
void check_site_matches_server(const Options& options, const ParameterLayout& layout,
                               const RunDescription& run);

}  // namespace gossamer
