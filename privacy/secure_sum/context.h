#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "privacy/secure_sum/masks.h"
#include "privacy/secure_sum/plan.h"

namespace gossamer::secure_sum {

enum class Scheme : std::uint8_t { bonawitz, two_servers };

// A sum's id, ascending within a run. A round can have several: updates, line search trials, evaluation.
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
  std::uint32_t colluding = 0;     // the most clients of the cohort that may collude
  std::uint32_t lost = 0;          // the most clients that may be lost, in all steps together
  Shape shape{};
};

// A client's index in the cohort.
using Position = std::uint32_t;

// A sum's validated terms, and the plan and graph derived from them; the same on all sides.
class Context {
 public:
  static Result<Context> of(Terms terms);
  // Reads encoded() terms from a peer.
  static Result<Context> read(Cursor& in);
  static constexpr std::size_t encoded_bytes(std::size_t clients) noexcept { return 50 + 8 * clients; }
  Bytes encoded() const;

  const Terms& terms() const noexcept { return terms_; }
  const Plan& plan() const noexcept { return plan_; }
  // Returns the digest of terms and plan. Every key, mask and signature of the sum depends on it.
  const Digest& digest() const noexcept { return digest_; }
  std::uint32_t size() const noexcept { return static_cast<std::uint32_t>(terms_.cohort.size()); }
  bool is_signed() const noexcept { return terms_.threat == Threat::lying; }

  std::optional<Position> position_of(ClientId client) const;
  // Returns a client and its neighbours, ascending. They hold its shares, and it holds theirs.
  std::vector<Position> holders(Position position) const;
  bool operator==(const Context& other) const noexcept { return digest_ == other.digest_; }

 private:
  Context(Terms terms, Plan plan);

  Terms terms_;
  Plan plan_;
  Digest digest_{};
  std::vector<Position> ring_, place_in_ring_;  // the ring's order; empty in the full graph
};

// A site's own demands, which no server can lower.
struct SiteRules {
  std::uint64_t run = 0;           // a run id that the site has not used before
  std::uint32_t least_cohort = 3;  // the fewest vectors in any sum that is unmasked
  double colluding = 0;            // the terms must withstand at least this share of colluders
  double lost = 1;                 // the terms may tolerate at most this share of lost clients
  // The least number of colluders to withstand, since a lying server can put them all into one small cohort.
  std::uint32_t least_colluding = 0;
};

// Checks terms against a site's rules. With a roster they must assume a lying server; without, a curious one.
std::optional<Fault> check_terms(const Context& context, Scheme scheme, const SiteRules& rules,
                                 bool has_roster);

}  // namespace gossamer::secure_sum
