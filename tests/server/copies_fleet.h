#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/session/client_session.h"
#include "server/copies/holder_process.h"
#include "tests/server/copies_network.h"

namespace gossamer::copies {

using Keys = std::map<std::string, std::string>;

// Shards with copies and their clients: the program's own classes, over a Network.
class Fleet {
 public:
  static constexpr int kClients = 4, kRounds = 6;
  static constexpr std::size_t kFloats = 96;

  struct Outcome {
    std::vector<float> model, best;
    std::vector<Round> evaluated;  // rounds, in order
    std::uint64_t bytes_up = 0, bytes_down = 0, bytes_control = 0;
    std::int64_t rejected = 0;
    std::string error;
  };

  // Begins in an empty folder, unless `keys` has run.resume.
  Fleet(const std::filesystem::path& folder, Keys keys, std::uint64_t seed);
  ~Fleet();

  // Starts killed shards again, after a while. Throws std::logic_error if all wait for each other.
  Outcome run();

  // For `watch`. Whether the other holders of this shard's ranges have them.
  bool can_lose(int shard) const;
  void kill(int shard);
  // The connection of the watched frame breaks; nothing happens if that would lose a client or a range.
  bool cut();
  std::uint64_t below(std::uint64_t bound) { return network_.below(bound); }

  // Hears of each frame, as in "first order 1 shard": sender, type, command or 0, receiver.
  std::function<void(const std::string& kind)> watch = [](const std::string&) {};
  // A float of an update.
  std::function<float(ClientId, Round, std::size_t index, float model)> step;
  // May change a part on its way from a client to a further shard.
  std::function<void(int shard, Frame& part)> tamper;
  std::set<int> stay_dead;
  Keys after_kill;                  // shard 0 is started again with these
  bool dies_at_end = false;         // shard 0, once, before anybody hears that the run is over
  std::optional<ClientId> sleeper;  // after a kill it does nothing until all others wait
  std::map<std::pair<ClientId, Round>, int> trainings;
  int kills = 0, snapshots = 0;

 private:
  struct Site;
  struct Holder {
    Network::Port* port = nullptr;
    std::shared_ptr<HolderProcess> process;
    bool is_whole = true;
  };

  void run_first(Outcome& outcome);
  void start_holder(int shard);
  void start_site(ClientId client);
  void advance();
  bool start_the_dead();
  void step_holder(int shard);
  void step_site(Site& site);
  void hear(Network::Wire& wire, const Network::Port& from, const Network::Port& to, const Frame& frame);

  Options options_;
  std::shared_ptr<const Parameters> initial_;
  int shards_;
  Network network_;
  Network::Port* first_ = nullptr;
  Network::Wire* watched_ = nullptr;
  std::vector<Holder> holders_;  // by shard
  std::vector<std::unique_ptr<Site>> sites_;
  bool is_ending_ = false;
  int starts_ = 0, silences_ = 0;
};

}  // namespace gossamer::copies
