#pragma once

#include <cstdint>
#include <exception>
#include <string>
#include <utility>

namespace gossamer {

// Codes of the failures that callers handle specially. The numbers are sent and stored.
enum class FailureCode : std::uint8_t {
  none,
  setting,   // Failure::subject names a refused setting
  unset,     // Failure::subject names a setting that needs a value
  tensor,    // Failure::subject names a refused tensor
  gradient,  // Failure::subject names a tensor whose gradient is refused
  differs,   // Failure::subject names a term in which a peer differs from its group
  skipped,
  diverged,
  id_taken,
  no_description,   // the server does not describe its run
  answered_before,  // the id of a secure sum is not later than the last id that a party answered
  missing_mask,     // the client lacks the pruning mask, and gets it by registering again
  flood,
  closed,      // the client has closed its session, rather than lost its link
  in_transit,  // a long payload has advanced since the last timeout
  no_link,     // the server is unreachable; the fault's reason gives the cause
  raised,      // a module or loop has thrown, and the text may quote a row
};

// Replaces that text in what a real site sends.
inline constexpr const char* kWithheldReason =
    "its training has raised an exception, whose text is in its own log";

// Returns the message for a diverged run. Stored summaries are matched by these words, so they never change.
inline std::string divergence(const std::string& rest = "") { return "training diverged" + rest; }

struct Failure {
  FailureCode code = FailureCode::none;
  std::string subject{};
};

// An exception of type `Thrown` that also carries a failure code.
template <class Thrown>
struct Coded : Thrown, Failure {
  Coded(Thrown error, Failure failure) : Thrown(std::move(error)), Failure(std::move(failure)) {}
};

inline Failure failure_of(const std::exception& error) {
  const auto* failure = dynamic_cast<const Failure*>(&error);
  return failure != nullptr ? *failure : Failure{};
}

}  // namespace gossamer
