#pragma once

#include <array>
#include <memory>
#include <optional>
#include <vector>

#include "privacy/secure_sum/masked_sum.h"

namespace gossamer::secure_sum {

// The server's side of one sum of Scheme::bonawitz. No I/O, no clock and no randomness: the same answers, in
// any order within a step, give the same questions and the same sum. Not thread-safe.
//
//   while (server.is_open()) {
//     for (ClientId client : server.asked()) send(client, server.question(client));
//     for (each answer that arrives in time) server.take(client, answer);
//     server.close_step();
//   }
class SumServer {
 public:
  // Throws ConfigError unless there is a roster exactly if the context is signed.
  explicit SumServer(Context context, std::shared_ptr<const Roster> roster = nullptr);

  const Context& context() const noexcept { return context_; }
  Step step() const noexcept { return step_; }
  bool is_open() const noexcept { return step_ < Step::done; }
  // Sets the model's digest. Required before the first answer of `mask`, and must not change after it.
  void expect_model(const Digest& model) noexcept { masked_.expect_model(model); }

  // Returns the clients of the open step, ascending.
  std::vector<ClientId> asked() const;
  // Returns the open step's question for a client. Throws RunError if the client is not asked.
  Bytes question(ClientId client) const;
  // Takes a client's answer. An invalid, late, second or unasked one is a fault, and changes nothing.
  std::optional<Fault> take(ClientId client, ByteSpan answer);
  // Ends a step; clients without an answer are lost. Returns why the sum is given up, if so. Needs is_open().
  std::optional<Fault> close_step();

  // Returns the clients whose vectors are in the sum, once `mask` is closed.
  std::vector<ClientId> survivors() const { return answered(Step::mask).clients(context_); }
  // Returns the unmasked sum; each value is below 2^bits. Throws RunError unless the step is `done`.
  const Residues& sum() const;

  bool operator==(const SumServer&) const = default;

 private:
  const Members& answered(Step step) const noexcept { return answered_[index_of(step)]; }
  const Bytes& answer_body(Step step, Position position) const { return bodies_[index_of(step)][position]; }
  std::optional<Position> asked_position(ClientId client) const;
  std::optional<Fault> check_body(Position position, Cursor in) const;
  std::optional<Fault> store_body(Position position, Cursor in);
  void deliver_boxes();
  std::optional<Fault> unmask();
  std::optional<Fault> add_masks_of(Position owner, const Secret& secret, std::vector<Mask>& masks) const;

  Context context_;
  std::shared_ptr<const Roster> roster_;
  std::vector<std::vector<Position>> holders_;
  Step step_ = Step::advertise;
  Members asked_;
  std::array<Members, kSteps> answered_;
  std::array<std::vector<Bytes>, kSteps> bodies_;  // answers without their headers; empty for `mask`
  std::vector<Bytes> inboxes_;                     // during `mask`: the boxes for each client
  Digest adverts_{};  // the digest of `share`'s question, equal for all clients in a signed sum
  MaskedSum masked_;
  Residues sum_;
};

}  // namespace gossamer::secure_sum
