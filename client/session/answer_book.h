#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "client/sums/sum_folder.h"
#include "comms/parcel.h"
#include "core/options.h"
#include "privacy/privacy_ledger.h"

namespace gossamer {

// The last answer of each client to each task, and the privacy budget that these have cost. Answers share
// their payloads with the frames that were sent. Only release_for() is safe from other threads.
class AnswerBook {
 public:
  explicit AnswerBook(const Options& options);

  // Before the first request: the budget is stored in this folder, unless that is empty.
  void keep_in(std::filesystem::path state_dir) { state_dir_ = std::move(state_dir); }

  // The answer to this request; null if it has none. A client trains once per round, whatever the model. A
  // phase may ask several questions in one round, so its answer is only that of the very same question.
  std::shared_ptr<const Parcel> find(const Parcel& request) const;
  // The client's last update; null if there is none.
  std::shared_ptr<const Parcel> update_of(ClientId client) const;
  // The same if it is of this round.
  std::shared_ptr<const Parcel> update_of(ClientId client, Round round) const;
  // The round of the last update, also if that is released; 0 if there is none.
  Round last_round(ClientId client) const;
  // A server's frame begins to arrive. Frees the client's update if the frame shows that its round is over.
  void release_for(const FrameHeader& coming);

  // Call before a client trains. With privacy.placement = client or example it pays for the release, and
  // returns false if that is beyond privacy.target_epsilon: its budget does not rest on an honest server.
  // Throws like SumFolder.
  bool begin_update(ClientId client, Round round);
  // Call before a phase's question is answered.
  void begin_answer(const Parcel& question);
  // The answer to the client's last begin_update() or begin_answer() for its task.
  void record(const Parcel& answer);
  void forget_updates() noexcept;

 private:
  struct PhaseEntry {
    Round round = 0;
    Notes notes;
    std::vector<std::uint64_t> marks;  // base and payload of each frame
    std::shared_ptr<const Parcel> answer;
  };
  struct UpdateEntry {
    Round round = 0;
    std::shared_ptr<const Parcel> update;
  };

  bool lockstep_;
  std::optional<PrivacyLedger> ledger_;
  std::filesystem::path state_dir_;
  std::map<ClientId, SumFolder> folders_;
  std::unique_ptr<std::mutex> mutex_ = std::make_unique<std::mutex>();  // guards updates_
  std::map<ClientId, UpdateEntry> updates_;
  std::map<std::pair<ClientId, std::int64_t>, PhaseEntry> phases_;  // by client and task
};

}  // namespace gossamer
