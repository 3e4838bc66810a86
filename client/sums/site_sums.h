#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "client/sums/sum_folder.h"
#include "core/buffers.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {

// The client side of secure aggregation for all clients of one process: their secrets, their record of
// earlier sums, and their privacy ledger for distributed noise. The server's questions are untrusted. Faults
// depend on no data, so they may be reported. Thread-safe, except for store_in() and the ledger, which a
// simulation does not have.
class SiteSums {
 public:
  enum class Clients : std::uint8_t {
    real,
    simulated,  // simulated clients are never asked twice, and their server keeps the only ledger
  };

  // Requires secure aggregation. Throws ConfigError or FileError if a roster or a key is missing or invalid.
  SiteSums(const Options& options, Clients clients);

  // Stores each answer and its release in these folders before it is returned. Call it before the first
  // question.
  void store_in(std::filesystem::path state_dir, std::filesystem::path ledger_dir) {
    state_dir_ = std::move(state_dir);
    ledger_dir_ = std::move(ledger_dir);
  }

  // Answers a question of WorkTerms::kSum. The question of step `mask` is kept for mask(), and gets an empty
  // answer. Throws like SumFolder, and ConfigError if the roster does not list the client's key.
  Result<secure_sum::Bytes> answer(ClientId client, secure_sum::ByteSpan question);
  // Returns the terms of the sum that awaits this client's vector. `invitation` comes from the request.
  Result<secure_sum::Terms> terms(ClientId client, Round round, secure_sum::ByteSpan invitation);
  // Returns the masked `vector`; fails unless `terms` is still open. Fresh noise is charged to the ledger.
  Result<secure_sum::Bytes> mask(ClientId client, const secure_sum::Terms& terms,
                                 secure_sum::ByteSpan invitation, const secure_sum::Contribution& vector);
  // The length of mask()'s result.
  std::size_t masked_bytes(const secure_sum::Terms& terms) const;

  bool has_roster() const noexcept { return roster_ != nullptr; }
  // Returns whether privacy.target_epsilon allows this client one more release.
  bool has_budget(ClientId client);

  // Returns the feature scale that this process has accepted (WorkTerms::kScale); empty before that.
  SharedBytes scale() const;
  void accept_scale(const SharedBytes& scale);

 private:
  struct Member {
    std::mutex mutex;  // guards the fields below
    bool is_loaded = false;
    std::optional<secure_sum::SigningKey> key;
    std::optional<secure_sum::SumClient> sums;  // not set with two servers
    secure_sum::Bytes mask_question;
    std::unique_ptr<SumFolder> folder, releases;
  };
  struct LockedMember {
    Member& member;
    std::unique_lock<std::mutex> lock;
  };

  LockedMember lock(ClientId client);
  void load(ClientId client, Member& member);
  std::optional<secure_sum::SigningKey> signing_key_of(ClientId client) const;
  static void save(const Member& member);

  const secure_sum::Settings settings_;
  const secure_sum::SiteRules rules_;
  const Clients clients_;
  const std::shared_ptr<const secure_sum::Roster> roster_;
  const std::filesystem::path signing_key_;  // a key file, or a folder of them
  secure_sum::PublicKey second_server_{};
  std::filesystem::path state_dir_, ledger_dir_;  // empty: nothing is stored on disk
  std::optional<PrivacyLedger> ledger_;           // set with privacy.placement = distributed

  mutable std::mutex mutex_;  // guards members_ and scale_, but not each Member's content
  std::map<ClientId, Member> members_;
  SharedBytes scale_;
};

// Returns the path of a client's secret signing key within a folder of keys.
std::filesystem::path signing_key_in(const std::filesystem::path& folder, ClientId client);

}  // namespace gossamer
