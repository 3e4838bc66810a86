#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "comms/codec.h"
#include "comms/security/flood_guard.h"
#include "comms/security/throttled_warning.h"
#include "comms/transport.h"
#include "core/layout.h"
#include "core/options.h"
#include "server/driver/claims.h"
#include "server/driver/lobby.h"
#include "server/driver/status_board.h"
#include "server/journal/returning.h"

namespace gossamer {

// The clients of a listening process (root, aggregator, shard or rendezvous) and the rank of each. It checks
// hellos, assigns ids, disconnects flooding ranks, and drops frames with another client's id. One thread.
class Connections {
 public:
  struct Rules {
    Children children{};
    std::int64_t population = 0;
    bool assigns_ids = true;
    bool guards_floods = true;         // false under mpirun: a rank speaks for many clients
    std::vector<FrameType> answers{};  // frame types that a client may send only after ask()
    // A type allowed once per round without ask(); each permits one answer.
    std::optional<FrameType> once_per_round{};
    StatusBoard* board = nullptr;  // counts dropped frames
  };

  // A client that has sent a valid hello. The caller admits it with seat(), or refuses it.
  struct Applicant {
    ClientId client;
    Hello hello;
    Message message;
  };
  // The clients of a rank that is gone, or that has sent an unreadable frame. The caller removes them.
  struct Lost {
    std::vector<ClientId> clients;
    std::string reason;
    FailureCode code{};
  };
  struct Garbled {
    std::vector<ClientId> clients;
    std::string reason;
  };
  // A Frame comes from the admitted client that its header names.
  using News = std::variant<std::monostate, Applicant, Frame, Lost, Garbled>;

  enum class Seat : std::uint8_t {
    none,  // refused, or waiting until the id's current holder is heard from or lost
    same,  // a repeated hello: same connection, same attempt
    fresh,
  };

  // All references must outlive this object.
  Connections(const Options& options, const ParameterLayout& layout, Transport& transport, Rules rules);

  // Classifies any result of Transport::receive().
  News take(Result<Message> received);
  // Admits an applicant. If `contested`, another connection with the same id may keep it (claims.h).
  Seat seat(const Applicant& applicant, bool contested = true);
  void refuse(Rank rank, const std::string& reason, FailureCode code = {});
  void remove(ClientId client) { seats_.erase(client); }
  void remove_all() { seats_.clear(); }
  // Logs and counts a frame that is not used.
  void drop_frame(const std::string& warning);

  // Sends a frame if the client is connected. The transport's next receive() reports a failure.
  void send(ClientId client, const Frame& frame);
  // Allows the client to send `answers` more answers.
  void ask(ClientId client, std::int64_t answers) { flood_.ask(client, answers); }

  std::optional<Rank> rank_of(ClientId client) const;
  bool has(ClientId client) const { return seats_.contains(client); }
  // Returns the admitted clients in ascending order.
  std::vector<ClientId> clients() const;
  std::vector<ClientId> clients_of(Rank rank) const;
  // Returns the clients that are expected back after the server's restart. Their ids stay reserved.
  Returning& returning() noexcept { return returning_; }

  // Logs now and then which clients are missing. `needed`: how many must connect; 0: all. Throws RunError
  // after server.start_timeout_s.
  void wait_in_lobby(std::int64_t needed, const Lobby::IsHere& is_here);

 private:
  News check_hello(Message message);
  bool is_flood(const Message& message, bool is_admitted);
  ClientId choose_client_id_for(Rank rank) const;

  const Options& options_;
  const ParameterLayout& layout_;
  Transport& transport_;
  Rules rules_;
  std::uint64_t run_id_;
  std::map<ClientId, Claims::Holder> seats_;
  Claims claims_;
  FloodGuard flood_;
  Lobby lobby_;
  Returning returning_;
  ThrottledWarning dropped_, refused_{ThrottledWarning::kManyLines};
};

}  // namespace gossamer
