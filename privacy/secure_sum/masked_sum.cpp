#include "privacy/secure_sum/masked_sum.h"

#include "core/error.h"

namespace gossamer::secure_sum {

MaskedSum::MaskedSum(const Context& context) : shape_(context.terms().shape), sum_(Residues::zeros(shape_)) {}

std::optional<Fault> MaskedSum::add(Cursor in) {
  const auto claimed = in.get<Digest>();
  if (!in.has_exactly(shape_.bytes())) return wrong_length(Step::mask);
  // Its masks would not cancel, and the sum would be noise.
  if (claimed != model()) return malformed("a masked vector for another model");
  add_packed(sum_, shape_.bits, in.rest());
  return std::nullopt;
}

void MaskedSum::save(Bytes& state) const {
  put(state, static_cast<std::uint8_t>(model_.has_value()), model_.value_or(Digest{}), sum_.values,
      sum_.totals);
}

void MaskedSum::restore(Cursor& in) {
  const bool has_model = in.get<std::uint8_t>() != 0;
  const auto saved = in.get<Digest>();
  if (has_model) model_ = saved;
  in.get(sum_.values, shape_.values);
  in.get(sum_.totals, shape_.totals);
}

void check_server_setup(const Context& context, Scheme scheme, const Roster* roster) {
  if (const auto fault = check_terms(context, scheme, {context.terms().run, 0}, roster != nullptr))
    throw ConfigError(fault->reason);
}

}  // namespace gossamer::secure_sum
