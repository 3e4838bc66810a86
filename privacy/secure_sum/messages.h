// The bytes of docs/internals/secure_sum.md, and the derivations that both sides must agree on.
#pragma once

#include <cstdint>
#include <vector>

#include "privacy/secure_sum/context.h"
#include "privacy/secure_sum/masks.h"
#include "privacy/secure_sum/roster.h"
#include "privacy/secure_sum/shamir.h"

namespace gossamer::secure_sum {

// The protocol's steps. Only a signed sum has `consistency`; two servers use only `mask` and `unmask`.
enum class Step : std::uint8_t { advertise, share, mask, consistency, unmask, done, given_up };
inline constexpr std::size_t kSteps = 5;

constexpr std::size_t index_of(Step step) noexcept { return static_cast<std::size_t>(step); }
const char* name_of(Step step) noexcept;
// Returns the next step of this sum. Requires a step before `done`.
Step step_after(Step step, const Context& context) noexcept;

inline constexpr std::uint8_t kVersion = 1;

// The header of every question and answer.
struct Header {
  std::uint8_t version;
  Step step;
  Digest context;
  bool operator==(const Header&) const = default;
};

Bytes begin_message(Step step, const Context& context);
// Returns the rest of the message, if it belongs to this step of this sum.
Result<Cursor> open_message(ByteSpan message, Step step, const Context& context);
// Reads a header and the terms that it names.
Result<Context> read_terms(Cursor& in, Step step);
Fault wrong_length(Step step);

// A subset of the cohort, as one bit per position: no list can name a client twice, or as alive and lost.
class Members {
 public:
  explicit Members(std::uint32_t clients = 0) : bits_(packed_bytes(clients, 1)) {}
  // Fails the cursor if the bits are missing, or if one beyond the cohort is set.
  static Members read(Cursor& in, std::uint32_t clients);

  void add(Position position) { bits_.at(position / 8) |= bit_of(position); }
  bool has(Position position) const { return (bits_.at(position / 8) & bit_of(position)) != std::byte{}; }
  std::uint32_t count() const noexcept;
  std::uint32_t count_among(std::span<const Position> positions) const;
  bool is_within(const Members& other) const;
  std::vector<ClientId> clients(const Context& context) const;
  const Bytes& bits() const noexcept { return bits_; }
  bool operator==(const Members&) const = default;

 private:
  static std::byte bit_of(Position position) noexcept { return std::byte{1} << (position % 8); }

  Bytes bits_;
};

// Fails if the members are fewer than the plan's least survivors.
std::optional<Fault> check_enough_survivors(const Members& members, const Context& context);

struct Advert {
  PublicKey cipher_key;  // encrypts shares
  PublicKey mask_key;
  bool operator==(const Advert&) const = default;
};

// One holder's shares of a client's two secrets.
struct SharePair {
  Share mask_key;
  Share seed;
};

inline constexpr std::size_t kShareBoxBytes = sizeof(SharePair) + kBoxOverhead;
constexpr std::uint32_t share_x_coordinate(Position holder) noexcept { return holder + 1; }

// Return upper bounds on the sizes of whole messages of Scheme::bonawitz, for the transport's limits. They
// hold for all cohorts of at most `clients`.
std::size_t most_question_bytes(Step step, std::size_t clients) noexcept;
std::size_t most_answer_bytes(Step step, std::size_t clients, const Shape& shape) noexcept;

Digest question_digest(ByteSpan question);
Digest advert_statement(const Context& context, Position client, const Advert& advert);
// Returns the digest that clients sign. `adverts` is the question_digest() of `share`. It covers fresh keys,
// so no old signature fits.
Digest survivors_statement(const Context& context, const Digest& adverts, const Digest& model,
                           const Members& survivors);
Digest seed_commitment(const Context& context, Position client, const Secret& seed);

Key mask_key_of(const Secret& secret);
Mask own_mask(const Context& context, const Digest& model, Position client, ByteSpan seed);
// Returns the mask that `client` applies for `other`, who applies its negative; nothing for an invalid key.
std::optional<Mask> pair_mask(const Context& context, const Digest& model, Position client, const Key& secret,
                              Position other, const PublicKey& other_key);

}  // namespace gossamer::secure_sum
