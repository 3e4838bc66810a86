#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "comms/joining/run_description.h"
#include "core/layout.h"
#include "core/options.h"

// A server describes its run, and a site adopts the description:
//
//   const auto run = ask_server(given, stop_requested);
//   Options options = adopt(given, *run);
//   resolve(options, RunsIn::zmq);
//   check_agreement(options, layout, *run);
//   log_info(accepted_guarantee(options));  // engine/site/site_privacy.h
namespace gossamer {

// `options` are resolved.
RunDescription describe_run(const Options& options, const ParameterLayout& layout, std::uint64_t max_payload);

#ifdef GOSSAMER_HAVE_ZMQ
// ask_for_description() over a connection of its own, by server.connect, security.*, client.id and
// client.server_timeout_s.
std::optional<RunDescription> ask_server(const Options& given, const std::function<bool()>& stop_requested,
                                         bool skips_ended_run = false);
#endif

// `given` with the server's keys, each by its scope (core/settings/key_scope.h); not resolved yet. It needs
// neither data nor module. Throws ConfigError for a contradiction, "client.lr = 0.05 here, 0.1 at the server;
// leave it out", and as check_site_privacy() does.
Options adopt(const Options& of_site, const RunDescription& run);

// Throws ConfigError that names the key or the tensor in which a resolved site differs from the server.
// Afterwards agreed_digest(options) is run.digest. Frozen values are left to the server's check of the hello.
void check_agreement(const Options& options, const ParameterLayout& layout, const RunDescription& run);

}  // namespace gossamer
