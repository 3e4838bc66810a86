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

// The parts that the clients of one process have in a run's secure sums: their secrets, their memory of
// earlier sums, and their ledger of distributed noise. Questions are untrusted. A fault depends on no data,
// so it may be told to the server. Safe from any thread, except for keep_in(), and for the ledger, which a
// simulation does not have.
class SiteSums {
 public:
  enum class Clients : std::uint8_t {
    real,
    simulated,  // are never asked twice, and their server keeps the only ledger
  };

  // Requires secure aggregation. Throws ConfigError or FileError if a roster or a key is missing or invalid.
  SiteSums(const Options& options, Clients clients);

  // Before the first question: from now on each answer is stored in this folder before it is returned.
  void keep_in(std::filesystem::path state_dir) { state_dir_ = std::move(state_dir); }

  // A question of WorkTerms::kSum. That of step `mask` is kept for mask(), and its answer is empty. Throws
  // like SumFolder, and ConfigError if the roster does not list the client's key.
  Result<secure_sum::Bytes> answer(ClientId client, secure_sum::ByteSpan question);
  // The terms of the sum that waits for this client's vector. `invitation` is the request's.
  Result<secure_sum::Terms> terms(ClientId client, Round round, secure_sum::ByteSpan invitation);
  // Fails if the open sum is no longer that of `terms`. Fresh noise is a release in the client's ledger.
  Result<secure_sum::Bytes> mask(ClientId client, const secure_sum::Terms& terms,
                                 secure_sum::ByteSpan invitation, const secure_sum::Contribution& vector);
  // The length of mask()'s result.
  std::size_t masked_bytes(const secure_sum::Terms& terms) const;

  bool has_roster() const noexcept { return roster_ != nullptr; }
  // Whether privacy.target_epsilon allows this client one more release.
  bool has_budget(ClientId client);

  // The scale of features that this process has accepted (WorkTerms::kScale); empty before that.
  SharedBytes scale() const;
  void note_scale(const SharedBytes& scale);

 private:
  struct Member {
    std::mutex mutex;  // guards what follows
    bool is_loaded = false;
    std::optional<secure_sum::SigningKey> key;
    std::optional<secure_sum::SumClient> sums;  // not set with two servers
    secure_sum::Bytes mask_question;
    std::unique_ptr<SumFolder> folder;
  };
  struct LockedMember {
    Member& member;
    std::unique_lock<std::mutex> lock;
  };

  LockedMember lock(ClientId client);
  void load(ClientId client, Member& member);
  std::optional<secure_sum::SigningKey> key_of(ClientId client) const;
  static void save(const Member& member);

  const secure_sum::Settings settings_;
  const secure_sum::SiteRules rules_;
  const Clients clients_;
  const std::shared_ptr<const secure_sum::Roster> roster_;
  const std::filesystem::path signing_key_;  // a file or a folder
  secure_sum::PublicKey second_server_{};
  std::filesystem::path state_dir_;      // empty: in memory alone
  std::optional<PrivacyLedger> ledger_;  // with privacy.placement = distributed

  mutable std::mutex mutex_;  // guards what follows, but not the members' content
  std::map<ClientId, Member> members_;
  SharedBytes scale_;
};

// The file of a client's secret signing key, in a folder of them.
std::filesystem::path signing_key_in(const std::filesystem::path& folder, ClientId client);

}  // namespace gossamer
