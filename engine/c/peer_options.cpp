#include "engine/c/peer_options.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <memory>
#include <string_view>

#include "client/descriptions.h"
#include "core/text.h"
#include "engine/rules/configuration_checks.h"
#include "engine/limits.h"

namespace gossamer {
namespace {

using Words = std::initializer_list<std::string_view>;

bool is_among(std::string_view word, Words words) { return std::ranges::find(words, word) != words.end(); }

bool is_of_connections(const std::string& key) {
  return is_among(key, {"security.insecure", "security.key_file", "security.clients",
                        "client.server_timeout_s", "server.client_timeout_s"});
}

bool is_of_local_steps(const OptionSpec& spec) {
  return is_among(spec.key, {"client.local_steps", "server.optimizer", "server.lr"}) ||
         std::ranges::count(spec.choosers, "server.optimizer") > 0;
}

bool is_of_sums(const OptionSpec& spec) {
  return (spec.key.starts_with("compression.") && !spec.key.starts_with("compression.down")) ||
         is_of_local_steps(spec) ||
         is_among(spec.key, {"algorithm.name", "data.clients", "run.name", "run.seed", "server.start_clients",
                             "topology.name", "topology.min_peers"});
}

void require_one_of(const Options& options, const std::string& key, const std::vector<std::string>& values) {
  if (std::ranges::count(values, options.raw(key)) > 0) return;
  refuse(key + " = " + options.raw(key) + ": not in data-parallel training; use " + enumerated(values));
}

std::string numeric_host(const sockaddr* address, socklen_t size) {
  std::array<char, NI_MAXHOST> text{};
  if (getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0) return "";
  return address->sa_family == AF_INET6 ? '[' + std::string(text.data()) + ']' : text.data();
}

// The interface that leads there. Connecting a datagram socket sends nothing.
std::string own_host_towards(const addrinfo& target) {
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

// Both are empty unless the address is tcp://HOST:PORT or tcp://[HOST]:PORT.
std::pair<std::string, std::string> host_and_port(const std::string& address) {
  const std::string scheme = "tcp://";
  const std::size_t colon = address.rfind(':');
  if (!address.starts_with(scheme) || colon < scheme.size()) return {};
  std::string host = address.substr(scheme.size(), colon - scheme.size());
  const std::string port = address.substr(colon + 1);
  if (host.starts_with('[')) host.erase(0, 1);
  if (host.ends_with(']')) host.pop_back();
  const bool valid = host.size() <= 255 && host.find_first_of("[]*") == std::string::npos && !port.empty() &&
                     port.size() <= 5 && port.find_first_not_of("0123456789") == std::string::npos &&
                     port[0] != '0' && std::stoi(port) <= 65'535;
  if (!valid) return {};
  return {host, port};
}

// libzmq binds to no names, and a second process that binds ipc:// takes the path from the first. Returns
// own_host_towards() that address.
std::string settle_address(Options& options, const std::string& key) {
  const std::string chosen = key + " = " + options.text(key) + ": ";
  const auto [name, port] = host_and_port(options.text(key));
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
  return own_host_towards(*found);
}

void settle_numbers(Options& options) {
  const std::int64_t peers = options.integer("data.clients");
  if (!options.given("data.clients")) refuse("data.clients: not set; expected the number of peers");
  if (options.integer("client.id") < 0 || options.integer("client.id") >= peers)
    refuse("client.id = " + options.raw("client.id") + ": expected 0 to " + std::to_string(peers - 1));
  if (options.integer("topology.min_peers") == 0) options.set("topology.min_peers", std::to_string(peers));
  for (const std::string key : {"topology.min_peers", "server.start_clients"}) {
    if (options.integer(key) > peers)
      refuse(key + " = " + options.raw(key) + ": expected at most data.clients = " + std::to_string(peers));
  }
}

void settle_algorithm(Options& options) {
  require_one_of(options, "algorithm.name", {"sync_sgd", "local_sgd", "diloco"});
  if (has_local_steps(options)) {
    rules_of_algorithm(options).preset(options);
    if (options.integer("client.local_steps") < 1) refuse("client.local_steps = 0: expected 1 or more");
    return;
  }
  for (const OptionSpec& spec : options.schema().specs()) {
    if (is_of_local_steps(spec) && options.changed(spec.key))
      refuse(spec.key + " = " + options.raw(spec.key) +
             ": algorithm.name = sync_sgd all-reduces the gradients of each step; use local_sgd or diloco");
  }
  options.set("client.local_steps", "1");
}

// Processes that are started by hand, or that load their data first, come minutes apart.
void be_patient(Options& options) { options.set_default("client.server_timeout_s", "600"); }

}  // namespace

Options options_of_peer(Options given) {
  for (const OptionSpec& spec : given.schema().specs()) {
    const bool is_own =
        is_among(spec.key, {"client.id", "client.listen", "server.connect", "security.server_key"});
    if (given.changed(spec.key) && !is_own && !is_of_sums(spec) && !is_of_connections(spec.key))
      refuse(spec.key + " = " + given.raw(spec.key) + ": not used in data-parallel training; leave it out");
  }
  be_patient(given);
  given.set_default("algorithm.name", "sync_sgd");
  given.set_default("topology.name", "ring");
  given.set_default("topology.min_peers", "1");
  require_one_of(given, "topology.name", {"ring", "all_to_all"});
  if (given.text("compression.up") == "auto")
    refuse("compression.up = auto: needs a server that times the rounds; name a method");
  settle_numbers(given);
  settle_algorithm(given);
  given.check_methods();
  check_compression(given, *topologies().make(given));
  const std::string own_host = settle_address(given, "server.connect");
  check_reachable("server.connect", given.text("server.connect"), "all peers");
  if (own_host.empty() && !given.given("client.listen"))
    refuse("server.connect = " + given.text("server.connect") + ": this machine has no route to it");
  if (!own_host.empty()) given.set_default("client.listen", "tcp://" + own_host + ":*");
  check_reachable("client.listen", given.text("client.listen"), "the other peers");
  return given;
}

Options options_of_meeting(Options given) {
  for (const OptionSpec& spec : given.schema().specs()) {
    if (given.changed(spec.key) && spec.key != "server.listen" && !is_of_connections(spec.key))
      refuse(spec.key + " = " + given.raw(spec.key) + ": not used by a rendezvous; give it to the peers");
  }
  be_patient(given);
  settle_address(given, "server.listen");
  return given;
}

std::string terms_of_keys(const Options& options) {
  std::string terms;
  for (const OptionSpec& spec : options.schema().specs()) {
    if (!is_of_sums(spec)) continue;
    const bool is_real = spec.kind == OptionKind::real;
    terms += spec.key + " = " + (is_real ? shortest(options.real(spec.key)) : options.raw(spec.key)) + '\n';
  }
  return terms;
}

}  // namespace gossamer
