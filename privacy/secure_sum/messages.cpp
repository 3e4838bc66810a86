#include "privacy/secure_sum/messages.h"

#include <algorithm>
#include <bit>
#include <string>

namespace gossamer::secure_sum {

const char* name_of(Step step) noexcept {
  constexpr std::array kNames{"advertise", "share", "mask", "consistency", "unmask", "done", "given up"};
  return index_of(step) < kNames.size() ? kNames[index_of(step)] : "unknown";
}

Step step_after(Step step, const Context& context) noexcept {
  if (step == Step::mask && !context.is_signed()) return Step::unmask;
  return static_cast<Step>(index_of(step) + 1);
}

Bytes begin_message(Step step, const Context& context) {
  Bytes message;
  put(message, Header{kVersion, step, context.digest()});
  return message;
}

Result<Cursor> open_message(ByteSpan message, Step step, const Context& context) {
  Cursor in(message);
  if (in.get<Header>() == Header{kVersion, step, context.digest()}) return in;
  return malformed(std::string("a message of another step or sum: expected ") + name_of(step));
}

Result<Context> read_terms(Cursor& in, Step step) {
  const auto header = in.get<Header>();
  if (header.version != kVersion || header.step != step)
    return malformed(std::string("a message of another step or version: expected ") + name_of(step));
  Result<Context> context = Context::read(in);
  if (context && context.value().digest() != header.context) return malformed("terms with a wrong hash");
  return context;
}

Fault wrong_length(Step step) {
  return malformed(std::string("an invalid length or list in step ") + name_of(step));
}

Members Members::read(Cursor& in, std::uint32_t clients) {
  Members members(clients);
  const ByteSpan bits = in.take(members.bits_.size());
  if (in.ok() && clients % 8 != 0 && (bits.back() >> (clients % 8)) != std::byte{}) in.fail();
  if (in.ok()) members.bits_.assign(bits.begin(), bits.end());
  return members;
}

std::uint32_t Members::count() const noexcept {
  std::uint32_t total = 0;
  for (const std::byte bits : bits_) total += std::popcount(std::to_integer<unsigned>(bits));
  return total;
}

std::uint32_t Members::count_among(std::span<const Position> positions) const {
  return std::count_if(positions.begin(), positions.end(), [&](Position position) { return has(position); });
}

bool Members::is_within(const Members& other) const {
  return std::equal(bits_.begin(), bits_.end(), other.bits_.begin(), other.bits_.end(),
                    [](std::byte own, std::byte others) { return (own & others) == own; });
}

std::vector<ClientId> Members::clients(const Context& context) const {
  std::vector<ClientId> ids;
  for (Position position = 0; position < context.size(); ++position)
    if (has(position)) ids.push_back(context.terms().cohort[position]);
  return ids;
}

std::optional<Fault> check_enough_survivors(const Members& members, const Context& context) {
  const std::uint32_t count = members.count(), least = context.plan().least_survivors;
  if (count >= least) return std::nullopt;
  return Fault{FaultKind::failed, std::to_string(count) + " of " + std::to_string(context.size()) +
                                      " clients are left: expected at least " + std::to_string(least)};
}

std::size_t most_question_bytes(Step step, std::size_t clients) noexcept {
  if (step == Step::advertise) return sizeof(Header) + Context::encoded_bytes(clients);
  const std::size_t record = step == Step::share    ? sizeof(Advert) + sizeof(Signature)
                             : step == Step::mask   ? kShareBoxBytes
                             : step == Step::unmask ? sizeof(Signature)
                                                    : 0;
  return sizeof(Header) + packed_bytes(clients, 1) + clients * record;
}

std::size_t most_answer_bytes(Step step, std::size_t clients, const Shape& shape) noexcept {
  switch (step) {
    case Step::advertise:
      return sizeof(Header) + sizeof(Advert) + sizeof(Signature);
    case Step::share:
      return sizeof(Header) + sizeof(Digest) + clients * kShareBoxBytes;
    case Step::mask:
      return sizeof(Header) + sizeof(Digest) + shape.bytes();
    case Step::consistency:
      return sizeof(Header) + sizeof(Signature);
    default:
      return sizeof(Header) + clients * sizeof(Share);
  }
}

Digest question_digest(ByteSpan question) { return hash("question", question); }

Digest advert_statement(const Context& context, Position client, const Advert& advert) {
  return hash("advert", context.digest(), client, advert);
}

Digest survivors_statement(const Context& context, const Digest& adverts, const Digest& model,
                           const Members& survivors) {
  return hash("survivors", context.digest(), adverts, model, survivors.bits());
}

Digest seed_commitment(const Context& context, Position client, const Secret& seed) {
  return hash("commitment", context.digest(), client, seed);
}

Key mask_key_of(const Secret& secret) { return Key{hash("mask key", secret)}; }

Mask own_mask(const Context& context, const Digest& model, Position client, ByteSpan seed) {
  return Mask{Key{hash("own mask", context.digest(), model, client, seed)}};
}

std::optional<Mask> pair_mask(const Context& context, const Digest& model, Position client, const Key& secret,
                              Position other, const PublicKey& other_key) {
  const std::optional<Key> shared = agree_on_key(secret, other_key);
  if (!shared) return std::nullopt;
  return Mask{Key{hash("pair mask", context.digest(), model, std::min(client, other), std::max(client, other),
                       shared->value)},
              client < other};
}

}  // namespace gossamer::secure_sum
