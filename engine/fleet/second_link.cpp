#include "engine/fleet/second_link.h"

#include <memory>
#include <utility>

#include "core/error.h"
#include "privacy/secure_sum/second_service.h"
#include "privacy/secure_sum/settings.h"

#ifdef GOSSAMER_HAVE_ZMQ
#include "engine/fleet/second_server.h"
#endif

namespace gossamer {

SecondServerLink second_server_link(const Options& options,
                                    [[maybe_unused]] std::function<bool()> stop_requested) {
  const auto settings = secure_sum::settings_of(options);
  if (!settings || settings->scheme != secure_sum::Scheme::two_servers) return {};
  if (!options.text("server.second").empty()) {
#ifdef GOSSAMER_HAVE_ZMQ
    return connect_to_second(options, std::move(stop_requested));
#else
    throw ConfigError("server.second = " + options.text("server.second") +
                      ": this build has no ZeroMQ; configure with -DGOSSAMER_WITH_ZMQ=ON");
#endif
  }
  if (!options.text("security.second_server_key").empty())
    throw ConfigError(
        "server.second is missing: with privacy.secure_aggregation = two_servers and "
        "security.second_server_key the server needs the address of gossamer second-server");
  const auto stand_in = std::make_shared<secure_sum::SecondService>(
      secure_sum::stand_in_server_secret(), settings->rules(0), secure_sum::roster_of(options));
  return [stand_in](secure_sum::ByteSpan question) { return stand_in->answer(question); };
}

}  // namespace gossamer
