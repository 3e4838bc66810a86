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
};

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
