#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "comms/codec.h"
#include "comms/transport.h"

namespace gossamer {

// The registration of a process's clients with a server: hellos, welcomes, attempts and patience. It has no
// I/O and no clock. A server in several shards has shard s as rank s; most have rank 0 alone.
//
//   if (handshake.is_out_of_patience(now, transport.last_heard())) throw RunError(handshake.silence(...));
//   for (const auto& due : handshake.due(now)) transport.send(due.to, due.frame(hello));
//   const auto message = transport.receive(deadline);
//   if (handshake.hear(message, Clock::now()) == Handshake::News::welcome) ...
class Handshake {
 public:
  using Clock = Transport::Clock;
  static constexpr std::chrono::seconds kHelloInterval{1};

  // A hello that is due to be sent.
  struct Greeting {
    Rank to = 0;
    ClientId client = 0;
    std::uint64_t attempt = 0;

    Frame frame(const Hello& hello, std::uint64_t run_id = 0) const {
      return encode_hello(run_id, client, hello, attempt);
    }
  };

  enum class News : std::uint8_t {
    none,
    welcome,  // this client's first welcome from this rank, on this connection
    lost,     // the connection to a rank of the server was lost
  };

  // If `clients` is just kUnassignedClient, the first welcome assigns the id. `patience` counts from `now`.
  Handshake(std::vector<ClientId> clients, std::chrono::duration<double> patience, Clock::time_point now,
            std::uint64_t attempt = first_attempt());

  // Returns a hello for each client and rank without a welcome: at once, and then every kHelloInterval.
  std::vector<Greeting> due(Clock::time_point now);
  // Takes every result of Transport::receive(). Ranks that are not the server's are ignored; a loss without
  // a rank is that of rank 0. After a loss the clients register with that rank again, in a new attempt.
  News hear(const Result<Message>& received, Clock::time_point now);

  // Returns whether the server was silent for too long. `last_bytes` is Transport::last_heard(): after a
  // welcome from rank 0, the bytes of a partly received frame also end a silence.
  bool is_out_of_patience(Clock::time_point now, Clock::time_point last_bytes);
  // Restarts the patience, after this process was busy and did not listen.
  void renew_patience(Clock::time_point now) noexcept { last_heard_ = now; }
  // Returns "no message from `server` for 60 s", with the cause if the transport has reported one.
  std::string silence(std::string_view server) const;

  // Sets the number of the server's ranks, all of which can now be reached.
  void reach(std::size_t ranks);
  // Makes the client register with all ranks again as a newcomer, which is sent a whole model.
  void start_anew(ClientId client);
  void remove(ClientId client);
  // Makes all clients register with this rank again, at once.
  void greet_again(Rank rank);

  const std::vector<ClientId>& clients() const noexcept { return clients_; }
  std::size_t ranks() const noexcept { return welcomed_.size(); }
  bool is_welcome(ClientId client, Rank at = 0) const;
  std::uint64_t attempt() const noexcept { return attempt_; }

 private:
  bool is_server(Rank rank) const noexcept { return rank >= 0 && rank < std::ssize(welcomed_); }

  std::vector<ClientId> clients_;
  std::vector<std::set<ClientId>> welcomed_;  // the welcomed clients, by rank
  std::chrono::duration<double> patience_;
  std::uint64_t attempt_;
  Clock::time_point last_heard_;
  Clock::time_point next_hello_;
  std::string cause_;
};

}  // namespace gossamer
