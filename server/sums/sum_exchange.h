#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "privacy/secure_sum/context.h"
#include "privacy/secure_sum/roster.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// The protocol of one secure sum, for both schemes: polls before and after the request whose answers it adds.
// No I/O, no clock and no randomness.
class SumExchange {
 public:
  enum class Stage : std::uint8_t {
    keys,       // next_poll() and close()
    vectors,    // expect_masked_vectors(), add_masked_vector() for each answer, close_vectors()
    unmasking,  // next_poll() and close()
    done,
    given_up,
  };

  virtual ~SumExchange() = default;

  Stage stage() const noexcept { return stage_; }
  bool has_poll() const noexcept { return stage_ == Stage::keys || stage_ == Stage::unmasking; }
  // Returns the clients that are still in the sum, ascending; after close_vectors(), the survivors.
  const std::vector<ClientId>& clients() const noexcept { return clients_; }
  // Returns whether any party may have helped to unmask the sum, and so will refuse another sum of this
  // request.
  bool has_spent_digest() const noexcept { return has_spent_digest_; }
  // Returns why the sum was given up.
  const std::string& failure() const noexcept { return failure_; }
  // Returns whether a party has refused the sum because it already answered this round or a later one.
  bool was_refused_as_repeat() const noexcept { return is_repeated_; }
  // Returns the unmasked sum. Requires Stage::done.
  virtual const secure_sum::Residues& sum() const = 0;

  Poll next_poll();
  // Takes the answers to next_poll(). Adds a Refuse per invalid or declining answer to `actions`.
  virtual void close(const Answers& answers, Actions& actions) = 0;

  // Prepares for masked vectors under this digest. Returns SumRequest::invitation.
  virtual SharedBytes expect_masked_vectors(const secure_sum::Digest& digest) = 0;
  // Adds a masked vector, or returns why it does not count.
  std::optional<std::string> add_masked_vector(const CompressedUpdate& answer);
  // Gives the sum up if it has fewer vectors than `least`, or than its terms demand.
  void close_vectors(std::size_t least);

 protected:
  SumExchange(Stage first, const secure_sum::Context& context);

  virtual Poll poll() const = 0;
  virtual std::optional<Fault> add(ClientId client, secure_sum::ByteSpan answer) = 0;
  // Called by close_vectors() if there are enough survivors.
  virtual void on_vectors_closed() = 0;
  // read_answer() is add() for an answer that may decline. Both functions return why the answer does not
  // count.
  std::optional<std::string> read_answer(const CompressedUpdate& answer);
  static std::optional<std::string> decline_reason(const CompressedUpdate& answer);
  void note_refusal(FailureCode code) noexcept { is_repeated_ |= code == FailureCode::answered_before; }
  void give_up(std::string reason);
  // Returns whether there are enough clients(), and gives the sum up if not.
  bool require_enough_clients(const char* step, std::size_t least = 0);

  Stage stage_;
  std::vector<ClientId> clients_;

 private:
  std::size_t cohort_size_, least_survivors_;
  std::vector<ClientId> survivors_;
  bool has_spent_digest_ = false;
  bool is_repeated_ = false;
  std::string failure_;
};

// `roster` is null unless the context is signed.
std::unique_ptr<SumExchange> make_sum_exchange(secure_sum::Context context,
                                               std::shared_ptr<const secure_sum::Roster> roster);

}  // namespace gossamer
