#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace gossamer {

struct HostAndPort {
  std::string host;  // not empty, and without brackets
  std::string port;  // 0 to 65535, or *
  bool has_brackets = false;
};

// Reads HOST:PORT or [HOST]:PORT. The port may be missing if there is a default.
std::optional<HostAndPort> split_host_and_port(std::string_view text, std::string_view default_port = {});

struct WebAddress {
  std::string scheme;  // ws or wss; tcp only for find_link_failure()
  std::string host;    // a name or an address; IPv6 without its brackets
  std::string port;
  std::string target;  // the path, from its slash on

  // Returns HOST:PORT.
  std::string authority() const;
  std::string name() const;  // the host without a final dot, which only DNS takes
  std::string text() const { return scheme + "://" + authority() + (target == "/" ? "" : target); }
};

bool is_web_address(std::string_view text) noexcept;
// Parses SCHEME://HOST[:PORT][/PATH]; the port may be *. Throws ConfigError, which names the setting `key`.
WebAddress parse_web_address(const std::string& key, const std::string& text);

struct Proxy {
  WebAddress address;
  std::string credentials;  // USER:PASSWORD, or empty; must never appear in a message
};

// Returns the proxy from HTTPS_PROXY and NO_PROXY; none for loopback. Throws ConfigError, without the value.
std::optional<Proxy> proxy_for(const WebAddress& server, std::string_view proxy, std::string_view exceptions);
// Returns the proxy by this process's environment, in which the lower-case names take precedence.
std::optional<Proxy> proxy_for(const WebAddress& server);

}  // namespace gossamer
