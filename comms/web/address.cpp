#include "comms/web/address.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>

#include "core/error.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// Returns the 4 or 16 bytes of an IP address; empty for a host name.
std::string ip_bytes(const std::string& host) {
  std::array<char, sizeof(in6_addr)> bytes{};
  if (inet_pton(AF_INET, host.c_str(), bytes.data()) == 1) return {bytes.data(), sizeof(in_addr)};
  return {bytes.data(), inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1 ? bytes.size() : 0};
}

// Parses `rest`, the part of an address after "SCHEME://".
std::optional<WebAddress> parse_after_scheme(std::string scheme, std::string_view rest,
                                             const char* default_port) {
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  const auto parts = split_host_and_port(in_lower_case(rest.substr(0, slash)), default_port);
  if (!parts) return std::nullopt;
  const auto& [host, port, has_brackets] = *parts;
  const WebAddress address{std::move(scheme), host, port,
                           slash < rest.size() ? std::string(rest.substr(slash)) : "/"};
  const bool is_host =
      has_brackets
          ? ip_bytes(host).size() == sizeof(in6_addr)
          : host == "*" || host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") == host.npos;
  const bool is_path = std::ranges::all_of(address.target, [](char c) { return c > ' ' && c < '\x7f'; });
  return is_host && is_path ? std::optional(address) : std::nullopt;
}

std::string percent_decoded(std::string_view text) {
  std::string plain;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = text[i] == '%' && i + 2 < text.size()
                          ? parse_number<unsigned>(text.substr(i + 1, 2), 16)
                          : std::nullopt;
    plain += byte ? static_cast<char>(*byte) : text[i];
    if (byte) i += 2;
  }
  return plain;
}

// Returns whether the host lies in `network`, an IP address with or without /BITS.
bool is_in_network(const std::string& host, const std::string& network) {
  const std::size_t slash = network.find('/');
  const std::string ours = ip_bytes(host), theirs = ip_bytes(network.substr(0, slash));
  const std::size_t all = 8 * theirs.size();
  const std::size_t bits =
      slash == network.npos ? all : parse_number<unsigned>(network.substr(slash + 1)).value_or(129);
  if (ours.empty() || ours.size() != theirs.size() || bits > all) return false;
  for (std::size_t bit = 0; bit < bits; ++bit) {
    if (((ours[bit / 8] ^ theirs[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
  }
  return true;
}

bool is_in_no_proxy(const WebAddress& server, std::string entry) {
  if (entry == "*" || entry == server.authority() || is_in_network(server.host, entry)) return true;
  if (entry.ends_with(':' + server.port)) entry.erase(entry.rfind(':'));
  entry.erase(0, entry.find_first_not_of("*."));
  if (entry.ends_with('.')) entry.pop_back();
  return !entry.empty() && ip_bytes(server.host).empty() && ('.' + server.name()).ends_with('.' + entry);
}

std::string_view environment_variable(const char* lower, const char* upper) {
  for (const char* name : {lower, upper}) {
    if (const char* const value = std::getenv(name); value != nullptr && *value != '\0') return value;
  }
  return {};
}

}  // namespace

std::optional<HostAndPort> split_host_and_port(std::string_view text, std::string_view default_port) {
  const std::size_t colon = text.ends_with(']') ? text.npos : text.rfind(':');
  const std::string_view port = colon == text.npos ? default_port : text.substr(colon + 1);
  std::string_view host = text.substr(0, colon);
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  if (has_brackets) host = host.substr(1, host.size() - 2);
  if (host.empty() || (port != "*" && !parse_number<std::uint16_t>(port))) return std::nullopt;
  return HostAndPort{std::string(host), std::string(port), has_brackets};
}

std::string WebAddress::authority() const {
  return (!host.contains(':') ? host : '[' + host + ']') + ':' + port;
}

std::string WebAddress::name() const {
  return host.size() > 1 && host.ends_with('.') ? host.substr(0, host.size() - 1) : host;
}

bool is_web_address(std::string_view text) noexcept {
  return text.starts_with("ws://") || text.starts_with("wss://");
}

WebAddress parse_web_address(const std::string& key, const std::string& text) {
  const std::size_t end = text.find("://");
  const std::string scheme = text.substr(0, end), rest = end == text.npos ? "" : text.substr(end + 3);
  if (rest.contains('@'))
    throw ConfigError(key + ": an address takes no user or password; those of a proxy go into HTTPS_PROXY");
  if (auto address = parse_after_scheme(scheme, rest, scheme == "wss" ? "443" : "80"))
    return *std::move(address);
  throw ConfigError(key + " = " + text + ": expected an address like wss://study.example.org/gossamer");
}

std::optional<Proxy> proxy_for(const WebAddress& server, std::string_view proxy,
                               std::string_view exceptions) {
  std::string list = "localhost,127.0.0.0/8,::1," + in_lower_case(exceptions);
  std::ranges::replace(list, ' ', ',');
  const auto excepts = [&](const std::string& entry) { return is_in_no_proxy(server, entry); };
  if (proxy.empty() || server.scheme == "tcp" || std::ranges::any_of(split(list), excepts))
    return std::nullopt;

  if (in_lower_case(proxy).starts_with("http://")) proxy.remove_prefix(7);
  const std::size_t at = proxy.rfind('@');
  const auto address = parse_after_scheme("http", at == proxy.npos ? proxy : proxy.substr(at + 1), "80");
  if (!address || proxy.contains("://"))
    throw ConfigError("HTTPS_PROXY: expected http://HOST:PORT or http://USER:PASSWORD@HOST:PORT");
  return Proxy{*address, at == proxy.npos ? "" : percent_decoded(proxy.substr(0, at))};
}

std::optional<Proxy> proxy_for(const WebAddress& server) {
  std::string_view proxy = environment_variable("https_proxy", "HTTPS_PROXY");
  // ALL_PROXY counts only if it is an HTTP proxy: it often names a SOCKS proxy for other programs.
  const std::string_view general = environment_variable("all_proxy", "ALL_PROXY");
  if (proxy.empty() && (in_lower_case(general).starts_with("http://") || !general.contains("://")))
    proxy = general;
  return proxy_for(server, proxy, environment_variable("no_proxy", "NO_PROXY"));
}

}  // namespace gossamer
