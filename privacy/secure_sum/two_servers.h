// Additive shares between two servers that do not collude, as in Mohassel and Zhang, "SecureML" (2017). The
// first server gets the masked vectors. The second gets their seeds, sealed, through the first, and returns
// the sum of the masks. No I/O, no clock; not thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "privacy/secure_sum/contribution.h"
#include "privacy/secure_sum/masked_sum.h"

namespace gossamer::secure_sum {

// Upper bounds on the sizes of whole messages, for cohorts of at most a given size.
struct TwoServerLimits {
  std::size_t invitation, client_answer, question, second_answer;
};
TwoServerLimits two_server_limits(std::size_t clients, const Shape& shape) noexcept;

// A client's side. It needs no state: each answer has a new seed, and the second server accepts one per
// client.
struct TwoServerClient {
  ClientId self;
  SiteRules rules;
  PublicKey second_server;  // obtained outside the run
  std::optional<SigningKey> key{};

  // Returns the masked vector and its sealed seed. Throws ConfigError if the second server's key is invalid.
  Result<Bytes> answer(ByteSpan invitation, const Contribution& contribution) const;
};

// The first server's side of one sum: `mask` with the clients, `unmask` with the second. Deterministic.
class FirstServer {
 public:
  // Throws ConfigError unless there is a roster exactly if the context is signed.
  FirstServer(Context context, const Digest& model, std::shared_ptr<const Roster> roster = nullptr);

  Step step() const noexcept { return step_; }
  // Returns the invitation, which is the same for all clients and can be sent with the model.
  Bytes invitation() const;
  // Takes a client's answer. An invalid, late, second or unasked one is a fault, and changes nothing.
  std::optional<Fault> take(ClientId client, ByteSpan answer);
  // Ends `mask`, and returns the question for the second server, or the reason why the sum is given up.
  // Further calls return the same.
  Result<Bytes> close();
  // Takes the second server's answer, and returns the sum, once; each value is below 2^bits.
  Result<Residues> finish(ByteSpan answer);
  std::vector<ClientId> survivors() const { return survivors_.clients(context_); }

 private:
  Bytes question() const;

  Context context_;
  std::shared_ptr<const Roster> roster_;
  Step step_ = Step::mask;
  Members survivors_;
  Bytes envelopes_;  // one slot per client for its sealed seed
  MaskedSum masked_;
};

// The second server's side of a run's sums. It answers only one question per sum (and repeats of it), and
// only if it lists the terms' least survivors, which each client has checked against its own rules. The
// caller must store save() durably before it sends an answer, and take questions from the first server alone.
class SecondServer {
 public:
  // `most_bytes` limits Shape::bytes().
  SecondServer(const Key& secret, SiteRules rules, std::size_t most_bytes,
               std::shared_ptr<const Roster> roster = nullptr);

  const PublicKey& public_key() const noexcept { return public_; }
  // Returns the sum of the survivors' masks. A refused question changes nothing.
  Result<Bytes> answer(ByteSpan question);

  // Returns the state, which holds no secret.
  Bytes save() const;
  // Loads a state from save(). Throws FileError if it is damaged or belongs to another run.
  void restore(ByteSpan state);

 private:
  Result<std::vector<Mask>> open_envelopes(const Context& context, const Digest& model,
                                           const Members& survivors, Cursor in, bool is_repeated) const;

  Key secret_;
  PublicKey public_{};
  SiteRules rules_;
  std::size_t most_bytes_;
  std::shared_ptr<const Roster> roster_;
  SumId latest_{};
  Digest latest_question_{};
  SpentModels spent_;
};

}  // namespace gossamer::secure_sum
