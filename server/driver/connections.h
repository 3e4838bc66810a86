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

// The clients of a listening process (root, aggregator, shard or meeting point) and the rank of each. It
// checks hellos, gives out ids, hangs up on floods, and drops frames in another's name. One thread.
class Connections {
 public:
  struct Rules {
    Children children{};
    std::int64_t population = 0;
    bool assigns_ids = true;
    bool guards_floods = true;                  // false under mpirun: a rank speaks for many clients
    std::vector<FrameType> answers{};           // frames that need an ask()
    std::optional<FrameType> once_per_round{};  // needs no ask(), and allows one answer
    StatusBoard* board = nullptr;               // counts dropped frames
  };

  // A valid hello. The caller seats it, or refuses it.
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
    none,  // refused, or waiting until the holder of the id is heard or lost
    same,  // a repeated hello: same connection, same attempt
    fresh,
  };

  // All references outlive it.
  Connections(const Options& options, const ParameterLayout& layout, Transport& transport, Rules rules);

  // Takes any result of Transport::receive().
  News take(Result<Message> received);
  // `contested`: a client that has this id on another connection may keep it (claims.h).
  Seat seat(const Applicant& applicant, bool contested = true);
  void refuse(Rank rank, const std::string& reason, FailureCode code = {});
  void remove(ClientId client) { seats_.erase(client); }
  void remove_all() { seats_.clear(); }
  // Logs and counts a frame that is not used.
  void drop(const std::string& warning);

  // Does nothing if the client is not here. A failure is reported by the transport's next receive().
  void send(ClientId client, const Frame& frame);
  // The client may send so many more answers.
  void ask(ClientId client, std::int64_t answers) { flood_.ask(client, answers); }

  std::optional<Rank> rank_of(ClientId client) const;
  bool has(ClientId client) const { return seats_.contains(client); }
  // Ascending.
  std::vector<ClientId> clients() const;
  std::vector<ClientId> clients_of(Rank rank) const;
  // The clients of a server that was killed. Their ids are not given out.
  Returning& returning() noexcept { return returning_; }

  // Logs now and then who is missing. `needed`: how many have to be here; 0: all.
  void wait_in_lobby(std::int64_t needed, const Lobby::IsHere& is_here);

 private:
  News check_hello(Message message);
  bool is_flood(const Message& message, bool is_admitted);
  ClientId id_for(Rank rank) const;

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
