#include "privacy/secure_sum/masked_sum.h"

#include "core/error.h"

namespace gossamer::secure_sum {

MaskedSum::MaskedSum(const Context& context) : shape_(context.terms().shape), sum_(Residues::zeros(shape_)) {}

std::optional<Fault> MaskedSum::add(Cursor in) {
  const auto claimed = in.get<Digest>();
  if (!in.has_exactly_left(shape_.bytes())) return wrong_length(Step::mask);
  // The masks of a vector for another model would not cancel, and the sum would be noise.
  if (claimed != model()) return malformed("a masked vector for another model");
  add_packed(sum_, shape_.bits, in.rest());
  return std::nullopt;
}

void check_server_setup(const Context& context, Scheme scheme, const Roster* roster) {
  if (const auto fault = check_terms(context, scheme, {context.terms().run, 0}, roster != nullptr))
    throw ConfigError(fault->reason);
}

}  // namespace gossamer::secure_sum
