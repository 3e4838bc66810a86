#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "privacy/secure_sum/masks.h"
#include "privacy/secure_sum/plan.h"

namespace gossamer::secure_sum {

enum class Scheme : std::uint8_t { bonawitz, two_servers };

// The sums of a run ascend. A round can have several: its updates, a line search's trials, an evaluation.
struct SumId {
  Round round = 0;
  std::int64_t number = 0;
  auto operator<=>(const SumId&) const = default;  // NOLINT(modernize-use-nullptr): it compares with 0
};

// The server's description of one sum.
struct Terms {
  Scheme scheme = Scheme::bonawitz;
  Threat threat = Threat::curious;
  std::uint64_t run = 0;
  SumId id{};
  std::vector<ClientId> cohort{};  // ascending
  std::uint32_t colluding = 0;     // at most so many of the cohort
  std::uint32_t lost = 0;          // likewise, in all steps together
  Shape shape{};
};

// A client's index in the cohort.
using Position = std::uint32_t;

// Valid terms and their consequences, the same on all sides.
class Context {
 public:
  static Result<Context> of(Terms terms);
  // Reads encoded() terms from a peer.
  static Result<Context> read(Cursor& in);
  static constexpr std::size_t encoded_bytes(std::size_t clients) noexcept { return 50 + 8 * clients; }
  Bytes encoded() const;

  const Terms& terms() const noexcept { return terms_; }
  const Plan& plan() const noexcept { return plan_; }
  // Covers terms and plan. Every key, mask and signature of the sum depends on it.
  const Digest& digest() const noexcept { return digest_; }
  std::uint32_t size() const noexcept { return static_cast<std::uint32_t>(terms_.cohort.size()); }
  bool is_signed() const noexcept { return terms_.threat == Threat::lying; }

  std::optional<Position> position_of(ClientId client) const;
  // A client and its neighbours, ascending: the holders of its shares, and the owners of those it holds.
  std::vector<Position> holders(Position position) const;
  bool operator==(const Context& other) const noexcept { return digest_ == other.digest_; }

 private:
  Context(Terms terms, Plan plan);

  Terms terms_;
  Plan plan_;
  Digest digest_{};
  std::vector<Position> ring_, place_in_ring_;  // empty in the full graph
};

// A site's own demands, which no server can lower.
struct SiteRules {
  std::uint64_t run = 0;           // one that the site has not used before
  std::uint32_t least_cohort = 3;  // vectors in any sum that is unmasked
  double colluding = 0;            // the terms must withstand at least this share
  double lost = 1;                 // and may tolerate at most this share
  // A lying server chooses the cohort, and can put all its accomplices into a small one.
  std::uint32_t least_colluding = 0;
};

// A party with a roster accepts only terms for a lying server, and one without only those for a curious one.
std::optional<Fault> check_terms(const Context& context, Scheme scheme, const SiteRules& rules,
                                 bool has_roster);

}  // namespace gossamer::secure_sum
