#pragma once

#include <cstdint>
#include <exception>
#include <string>
#include <utility>

namespace gossamer {

// The failures that a caller treats specially, whatever their wording. The numbers travel and are stored.
enum class FailureCode : std::uint8_t {
  none,
  setting,   // the subject is refused
  unset,     // the subject is a setting that needs a value
  tensor,    // the subject is refused
  gradient,  // that of the subject is refused
  differs,   // a peer differs from its group in the subject, a term
  skipped,
  diverged,
  id_taken,
  no_description,   // the server does not describe its run
  answered_before,  // a secure sum is not after a party's latest
  missing_mask,     // a client that registers anew is sent it again
  flood,
  closed,      // the client has ended its session, and not its link
  in_transit,  // a long payload has advanced since the last timeout
  no_link,     // the reason is the cause
};

// A stored summary has no code but these words in its `stopped_by`, so they never change.
inline std::string divergence(const std::string& rest = "") { return "training diverged" + rest; }

struct Failure {
  FailureCode code = FailureCode::none;
  std::string subject{};
};

// An exception with a code. It is caught as a `Thrown`.
template <class Thrown>
struct Coded : Thrown, Failure {
  Coded(Thrown error, Failure failure) : Thrown(std::move(error)), Failure(std::move(failure)) {}
};

inline Failure failure_of(const std::exception& error) {
  const auto* failure = dynamic_cast<const Failure*>(&error);
  return failure != nullptr ? *failure : Failure{};
}

}  // namespace gossamer
