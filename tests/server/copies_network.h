#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <random>
#include <string>

#include "comms/transport.h"

namespace gossamer::copies {

// Connections as ZeroMQ makes them, on one thread: each keeps its frames in order, a seed decides between
// them, and one that breaks loses any number of its last frames.
class Network {
 public:
  struct Wire;

  // The transport of one process. Ranks below kFirstGuest are those that it has dialled.
  class Port final : public Transport {
   public:
    Port(Network& network, int node, std::string address);

    Rank self() const noexcept override { return -1; }
    std::string endpoint() const override { return address; }
    Result<Message> receive(Clock::time_point) override;
    void disconnect(Rank peer) override;
    Result<std::monostate> flush(Clock::time_point) override { return std::monostate{}; }
    // An empty address only ends the connection.
    void dial(Rank rank, const std::string& to);

    const int node;
    const std::string address;
    bool is_open = true;
    std::deque<Result<Message>> inbox;
    std::function<void()> wait;  // called by receive() if the inbox is empty

   private:
    friend class Network;
    static constexpr Rank kFirstGuest = 100;
    struct Line {
      std::string to;
      std::deque<Frame> unsent{};
      Wire* wire = nullptr;
    };

    Result<std::monostate> send_frame(Rank to, const Frame& frame) override;

    Network& network_;
    std::map<Rank, Line> lines_;
    Rank next_guest_ = kFirstGuest;
  };

  struct Wire {
    struct End {
      Port* port;
      Rank rank;  // the other end's, at this port
      std::deque<Result<Message>> coming{};
    };
    End dialler, listener;
    bool is_broken = false;
  };

  explicit Network(std::uint64_t seed) : rng_(seed) {}

  Port& open(int node, const std::string& address) { return ports_.emplace_back(*this, node, address); }
  // `killed`: frames that it has sent may be lost.
  void close(Port& port, bool killed);
  void cut(Wire& wire, bool loses_frames = true);
  // Moves one frame or loss into an inbox. Returns its port; null if nothing is under way.
  Port* deliver();
  // Whether somebody has yet to hear of its loss.
  bool is_missed(const Port& port) const;
  std::uint64_t below(std::uint64_t bound) { return rng_() % bound; }

  // Hears each frame once it is under way.
  std::function<void(Wire& wire, const Port& from, const Port& to, const Frame&)> sent;

 private:
  void connect(Port& port, Rank rank);

  std::mt19937_64 rng_;
  std::list<Port> ports_;
  std::list<Wire> wires_;
};

}  // namespace gossamer::copies
