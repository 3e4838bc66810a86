// A real coordinator and real journeys with secure aggregation, and the frames between them in a list.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/session/client_host.h"
#include "privacy/fixed_point/round_encoding.h"
#include "server/phases/registry.h"
#include "server/server_coordinator.h"
#include "server/sums/second_server_turn.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {

using SumKeys = std::map<std::string, std::string>;

// The frames of a sum in their order; `boxes` is the question of step mask.
enum class Turn : std::uint8_t { advertise, share, boxes, request, consistency, unmask, brief };
Turn turn_of(const Frame& question);

class SummedSites {
 public:
  // The scheme is bonawitz unless `keys` say otherwise; privacy.signed = true makes a roster.
  SummedSites(std::int64_t clients, SumKeys keys);

  // A client's update has 1 at its own place, so a model shows who is in it, and at the end a number that
  // depends on client, round and model.
  Update own_update(const Assignment& work) const;
  Frame answer(const Frame& question);
  // A new process, with or without its client.state_dir.
  void restart(ClientId client, bool keeps_secrets);
  // The mean of these clients' updates in a round, from their fixed-point numbers added in the clear.
  FloatBuffer mean_of(Round round, const std::set<ClientId>& clients) const;

  const TemporaryFolder folder;
  const Options options;
  const std::shared_ptr<const Parameters> initial;
  const SecondServerCall second_server;
  std::function<Update(const Assignment&)> train = [this](const Assignment& work) {
    return own_update(work);
  };
  std::map<std::int64_t, PhaseHandler> handlers;  // before the first question

 private:
  struct Site {
    std::unique_ptr<Journey> journey;
    std::unique_ptr<ClientHost> host;
  };

  const std::unique_ptr<RoundEncoding> encoding_;
  std::map<ClientId, Site> sites_;
  std::map<Round, SumRound> sums_;
  std::map<std::pair<Round, ClientId>, EncodedUpdate> encoded_;
};

class SummedFleet {
 public:
  SummedFleet(std::int64_t clients, SumKeys keys, PhaseInputs inputs = {});

  void join_all();
  void tell(Event event);
  // False if nothing is under way.
  bool deliver(std::size_t index = 0);
  bool pass_deadline();
  // Until the run is over, or nobody has anything left to do.
  void run();
  // From the last checkpoint and the events since then. Its clients have not connected yet.
  void restart_server();
  // The clients whose updates have moved the model in this round, with plain own_update()s.
  std::set<ClientId> clients_in(Round round) const;
  // Whether the round's model is the one before it plus mean_of() these clients, bit for bit.
  bool is_exact(Round round, const std::set<ClientId>& clients) const;

  SummedSites sites;
  std::unique_ptr<Coordinator> coordinator;
  std::deque<Frame> frames;  // questions and answers under way
  // Hears each question before its client does; false: the question is lost.
  std::function<bool(const Frame&)> on_question = [](const Frame&) { return true; };
  std::function<bool()> checkpoints = [] { return true; };  // asked at each commit
  bool has_journal = true;

  std::vector<Commit> commits;
  std::vector<std::shared_ptr<const Parameters>> models;  // the initial one, then one per commit
  std::vector<Refuse> refusals;
  std::vector<float> scale;
  std::optional<Finish> end;
  Seconds now = 0;

 private:
  std::unique_ptr<Coordinator> make_coordinator() const;
  void perform(const Action& action, std::vector<Event>& following);
  void send(const SendModel& work);

  const PhaseInputs inputs_;
  std::optional<std::pair<Round, Seconds>> deadline_;
  ByteBuffer checkpoint_;
  std::vector<std::pair<Event, Seconds>> journal_;
};

}  // namespace gossamer
