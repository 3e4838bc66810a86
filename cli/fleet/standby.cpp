#include "cli/fleet/standby.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <string>
#include <system_error>

#include "client/intervals.h"
#include "comms/joining/handshake.h"
#include "core/checkpoint.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"

namespace gossamer {
namespace {

// Names the StandbyOrder's file descriptor. The order has the secret key, so that file is in memory only.
constexpr const char* kOrderVariable = "GOSSAMER_STANDBY_ORDER";

ByteBuffer encode_standby_order(const StandbyOrder& order) {
  CheckpointWriter writer;
  writer.add_text("connect", order.connection.connect);
  writer.add_text("ca file", order.connection.tls.value_or(TlsFiles{}).ca_file);
  writer.add_pod("limits", order.connection.limits);
  if (const auto& keys = order.connection.keys) {
    writer.add_text("secret key", keys->secret_key);
    writer.add_text("server key", keys->server_key);
  }
  writer.add_pod("client", order.client);
  writer.add_pod("hello", order.hello);
  writer.add_pod("patience", order.patience);
  writer.add_pod("verbosity", order.verbosity);
  writer.add_pod("timestamps", order.timestamps);
  writer.add_text("description", order.description);
  return writer.encode();
}

StandbyOrder read_standby_order(const Descriptor& file) {
  const CheckpointReader reader("/proc/self/fd/" + std::to_string(file.get()));
  StandbyOrder order;
  order.connection.connect = reader.text("connect");
  order.connection.tls = TlsFiles{std::string(reader.text("ca file"))};
  order.connection.limits = reader.pod<ZmqLimits>("limits");
  if (reader.has("secret key"))
    order.connection.keys = {std::string(reader.text("secret key")), std::string(reader.text("server key"))};
  order.client = reader.pod<ClientId>("client");
  order.hello = reader.pod<Hello>("hello");
  order.patience = reader.pod<std::chrono::seconds>("patience");
  order.verbosity = reader.pod<int>("verbosity");
  order.timestamps = reader.pod<bool>("timestamps");
  order.description = reader.text("description");
  return order;
}

bool stop_is_pending() {
  sigset_t pending;
  return sigpending(&pending) == 0 &&
         (sigismember(&pending, SIGINT) == 1 || sigismember(&pending, SIGTERM) == 1);
}

Wakeup wait_for_work(const StandbyOrder& order) {
  using Clock = Transport::Clock;
  Handshake handshake({order.client}, order.patience, Clock::now());
  Wakeup wakeup{make_zmq_client(order.connection), order.client, 0, {}, order.description};
  Transport& transport = *wakeup.transport;
  while (!stop_is_pending()) {
    const Clock::time_point now = Clock::now();
    if (handshake.is_out_of_patience(now, transport.last_heard()))
      throw RunError(handshake.silence("the server at " + transport.endpoint()));
    for (const auto& due : handshake.due(now))
      static_cast<void>(transport.send(due.to, due.frame(order.hello)));
    auto message = transport.receive(now + kPollInterval);
    const Handshake::News news = handshake.hear(message, Clock::now());
    if (news == Handshake::News::lost) {
      log_warning("connection to the server lost: " + message.fault().reason);
      wakeup.messages.clear();
    }
    if (!message) continue;
    const FrameHeader header = message.value().frame.header;
    const bool is_repeated = header.type == FrameType::welcome && news != Handshake::News::welcome;
    if (header.type == FrameType::heartbeat || header.type == FrameType::show || is_repeated) continue;
    wakeup.messages.push_back(std::move(message).value());
    if (header.type != FrameType::welcome) break;
    log_info("on standby as client " + std::to_string(header.client) + " of the server at " +
             transport.endpoint());
  }
  wakeup.client = handshake.clients().front();
  wakeup.attempt = handshake.attempt();
  return wakeup;
}

}  // namespace

void enter_standby(const StandbyOrder& order, char** argv) {
  const ByteBuffer bytes = encode_standby_order(order);
  const Descriptor file(memfd_create("standby", 0));
  std::error_code ignored;  // if readlink fails, execv() fails too and is reported
  // Execute the program by its real name, which ps and pkill show.
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  if (file.get() >= 0 && write(file.get(), bytes.data(), bytes.size()) == std::ssize(bytes) &&
      setenv(kOrderVariable, std::to_string(file.get()).c_str(), 1) == 0)
    execv(program.c_str(), argv);
  const std::string reason = std::generic_category().message(errno);
  throw RunError("client.standby = true: cannot start " + program.string() + " again: " + reason);
}

std::optional<Wakeup> wait_in_standby() {
  const char* const number = std::getenv(kOrderVariable);
  if (number == nullptr) return std::nullopt;
  const StandbyOrder order =
      read_standby_order(Descriptor(static_cast<int>(std::strtol(number, nullptr, 10))));
  unsetenv(kOrderVariable);
  set_up_logging(order.verbosity, order.timestamps);
  return wait_for_work(order);
}

}  // namespace gossamer
