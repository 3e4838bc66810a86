#include "engine/c/peer_options.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <memory>

#include "comms/web/address.h"
#include "compression/density.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/settings/configuration.h"
#include "engine/settings/limits.h"

namespace gossamer {
namespace {

std::string numeric_host(const sockaddr* address, socklen_t size) {
  std::array<char, NI_MAXHOST> text{};
  if (getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0) return "";
  return address->sa_family == AF_INET6 ? '[' + std::string(text.data()) + ']' : text.data();
}

// Returns the address of the local interface that reaches `target`. Connecting a UDP socket sends nothing.
std::string local_address_for_target(const addrinfo& target) {
  const int descriptor = socket(target.ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return "";
  sockaddr_storage storage{};
  auto* const own = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  const bool has_route =
      connect(descriptor, target.ai_addr, target.ai_addrlen) == 0 && getsockname(descriptor, own, &size) == 0;
  close(descriptor);
  return has_route ? numeric_host(own, size) : "";
}

// Splits an address. The result's host is empty unless it is tcp://HOST:PORT, with one host and one port.
HostAndPort host_and_port(const std::string& address) {
  const auto parts = address.starts_with("tcp://") ? split_host_and_port(address.substr(6)) : std::nullopt;
  const bool valid = parts && parts->host.size() <= 255 &&
                     parts->host.find_first_of("[]*") == std::string::npos && parts->port != "*" &&
                     !parts->port.starts_with('0');
  return valid ? *parts : HostAndPort{};
}

// Makes the address in `key` numeric, since libzmq cannot bind to host names. Returns the address of the
// local interface that reaches it. Refuses ipc://, since a second process could bind the same path and take
// it over.
std::string resolve_address(Options& options, const std::string& key) {
  const std::string chosen = key + " = " + options.text(key) + ": ";
  const auto [name, port, has_brackets] = host_and_port(options.text(key));
  if (name.empty()) refuse(chosen + "expected tcp://HOST:PORT, such as tcp://127.0.0.1:5555");
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  if (const int error = getaddrinfo(name.c_str(), port.c_str(), &hints, &first); error != 0)
    refuse(chosen + gai_strerror(error) + "; expected a host's name or address");
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> list(first, freeaddrinfo);
  const addrinfo* found = first;
  while (found->ai_family != AF_INET && found->ai_next != nullptr) found = found->ai_next;
  const std::string host = numeric_host(found->ai_addr, found->ai_addrlen);
  const bool is_loopback = host.starts_with("127.") || host == "[::1]";
  if (!is_loopback && options.text("security.clients").empty() && !options.flag("security.insecure"))
    refuse(chosen +
           "beyond loopback it needs security.key_file and security.clients (gossamer keygen makes " +
           "them) or security.insecure = true");
  options.set(key, "tcp://" + host + ':' + port);
  return local_address_for_target(*found);
}

}  // namespace

Options resolve_peer_options(Options given, bool has_buckets) {
  choose_server_timeout(given);
  resolve_data_parallel(given);
  check_feature(given, has_buckets ? "data_parallel_buckets" : "data_parallel_whole");
  const std::int64_t peers = given.integer("data.clients");
  if (const std::int64_t id = given.integer("client.id"); id < 0 || id >= peers)
    throw Coded(
        ConfigError(setting_with_value(given, "client.id") + ": expected 0 to " + std::to_string(peers - 1)),
        {id < 0 ? FailureCode::unset : FailureCode::setting, "client.id"});
  const std::string own_host = resolve_address(given, "server.connect");
  check_reachable("server.connect", given.text("server.connect"), "all peers");
  if (own_host.empty() && !given.given("client.listen"))
    refuse("server.connect = " + given.text("server.connect") + ": this machine has no route to it");
  if (!own_host.empty())
    given.set_default("client.listen", "tcp://" + own_host + ":*", "it reaches server.connect");
  check_reachable("client.listen", given.text("client.listen"), "the other peers");
  return given;
}

Options resolve_rendezvous_options(Options given) {
  check_feature(given, "rendezvous");
  choose_server_timeout(given);
  resolve_address(given, "server.listen");
  return given;
}

std::string agreed_settings_text(const Options& options) {
  std::string terms;
  for (const OptionSpec& spec : options.schema().specs()) {
    if (!spec.is_in_any(Mode::data_parallel)) continue;
    const bool is_real = spec.kind == OptionKind::real;
    terms += spec.key + " = " + (is_real ? shortest(options.real(spec.key)) : options.raw(spec.key));
    terms += spec.key == open_density(options, options.text("compression.up")) ? " at the end\n" : "\n";
  }
  return terms;
}

}  // namespace gossamer
