#pragma once

#include <array>
#include <optional>

#include "privacy/secure_sum/contribution.h"
#include "privacy/secure_sum/messages.h"

namespace gossamer::secure_sum {

// A client's side of Bonawitz et al., "Practical secure aggregation for privacy-preserving machine learning"
// (2017), for all sums of one run, one at a time. No I/O, no clock; not thread-safe.
//
// Questions are untrusted. A refused one changes nothing. A repeated one gets the same answer, and a second,
// different question for a step is refused. The caller must store save() durably before it sends an answer:
// a client that falls back to an older state can be made to give both secrets of another.
class SumClient {
 public:
  // Throws ConfigError if the identity's roster does not list this client with its key.
  SumClient(ClientId self, SiteRules rules, std::optional<Identity> identity = std::nullopt);

  // Answers a question of any step but `mask`. The terms of a later sum end the open one.
  Result<Bytes> answer(ByteSpan question);
  // Answers `mask`. A repeat needs the same contribution: two vectors under one mask leak their difference.
  Result<Bytes> mask(ByteSpan question, const Contribution& contribution);

  // Returns the open sum's context; null before the first sum, and after abandon().
  const Context* context() const noexcept { return sum_ ? &sum_->context : nullptr; }
  // Wipes the secrets of the open sum, which cannot be begun again.
  void abandon() noexcept { sum_.reset(); }

  // Returns the state, which holds the secrets of the open sum unencrypted.
  SecretBytes save() const;
  // Loads a state from save(). Throws FileError if it is damaged, or belongs to another client or run.
  void restore(ByteSpan state);

 private:
  struct Secrets {
    std::array<unsigned char, 32> cipher_key;
    Secret mask_key;
    Secret seed;
  };
  // The client's record of one of its Context::holders(), which include the client itself.
  struct Peer {
    Position position;
    std::uint32_t has_shared;
    PublicKey mask_key;
    Digest inbound_key;
    SharePair shares;
  };
  struct StoredAnswer {
    Digest question{};
    Bytes answer{};  // the answer sent; for `mask` only its hash
  };
  struct OpenSum {
    Context context;
    Position self;
    Step next = Step::advertise;
    Members members{};  // the latest list that the client has accepted
    Digest model{};
    Wiped<Secrets> secrets{};
    WipedVector<Peer> peers{};
    std::array<StoredAnswer, kSteps> answered{};
  };

  Result<OpenSum> prepare_sum(Result<Context> context) const;
  Result<Bytes> advertise_keys(ByteSpan question);
  Result<Bytes> share_secrets(const Members& advertised, Cursor in);
  Result<Bytes> confirm_survivors(const Members& survivors, Cursor in) const;
  Result<Bytes> unmask(const Members& listed, Cursor in);

  Result<Cursor> open_question(ByteSpan question, Step step, Members& listed) const;
  Result<WipedVector<Peer>> receive_shares(const Members& senders, Cursor in) const;
  Result<Bytes> masked_vector(std::span<const Peer> peers, const Contribution& contribution) const;
  Digest statement_to_sign(const Members& survivors) const;
  void finish_step(ByteSpan question, Bytes answer, Members listed);

  ClientId self_;
  SiteRules rules_;
  std::optional<Identity> identity_;
  SumId latest_{};
  SpentModels spent_;
  std::optional<OpenSum> sum_;
};

}  // namespace gossamer::secure_sum
