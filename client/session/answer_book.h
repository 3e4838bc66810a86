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

// Caches each client's last answer per task, and tracks the privacy budget that its updates have spent.
// Answers share their payloads with the frames that were sent. Only free_outdated_update() is thread-safe.
class AnswerBook {
 public:
  explicit AnswerBook(const Options& options);

  // Stores the spent budget in this folder, unless the path is empty. Call it before the first request.
  void store_in(std::filesystem::path state_dir) { state_dir_ = std::move(state_dir); }

  // Returns the cached answer to this request, or null. A client trains once per round, whatever the model. A
  // phase may ask several questions per round, so its answer matches only an identical question.
  std::shared_ptr<const Parcel> find(const Parcel& request) const;
  // Returns the client's last update, or null.
  std::shared_ptr<const Parcel> update_of(ClientId client) const;
  // Returns the client's last update if it belongs to this round, or else null.
  std::shared_ptr<const Parcel> update_of(ClientId client, Round round) const;
  // Returns the round of the client's last update, even a released one; 0 if there is none.
  Round last_round(ClientId client) const;
  // Frees the client's cached update if the header of an arriving frame shows that its round is over.
  void free_outdated_update(const FrameHeader& coming);

  // Call before a client trains. With privacy.placement = client or example, charges the update to the
  // client's privacy budget, and returns false if it would exceed privacy.target_epsilon: the budget must
  // hold against a dishonest server too. Throws like SumFolder.
  bool begin_update(ClientId client, Round round);
  // Stores that charge before the update leaves, so that a kill during training costs nothing. record() does
  // so.
  void store_charge(ClientId client);
  // Notes a phase's question, so that record() can cache its answer. Call it before answering.
  void begin_answer(const Parcel& question);
  // Caches the answer to the client's last begin_update() or begin_answer() of the same task.
  void record(const Parcel& answer);
  void forget_updates() noexcept;

 private:
  struct PhaseEntry {
    Round round = 0;
    Notes notes;
    std::vector<std::uint64_t> fingerprints;  // identify the question: base and payload checksum per frame
    std::shared_ptr<const Parcel> answer;
  };
  struct UpdateEntry {
    Round round = 0;
    std::shared_ptr<const Parcel> update;
  };

  bool lockstep_;
  // Split learning releases during training, and a folder that the user gave counts each noisy step.
  bool charges_at_once_;
  std::optional<PrivacyLedger> ledger_;
  std::int64_t updates_left_ = -1;  // of the site's budget over all runs; negative: no limit
  std::filesystem::path state_dir_;
  std::map<ClientId, SumFolder> folders_;
  std::map<ClientId, std::string> unstored_;                            // a line of the ledger per client
  std::unique_ptr<std::mutex> mutex_ = std::make_unique<std::mutex>();  // guards updates_
  std::map<ClientId, UpdateEntry> updates_;
  std::map<std::pair<ClientId, std::int64_t>, PhaseEntry> phases_;  // cached answers, by client and task
};

}  // namespace gossamer
