#include "privacy/secure_sum/two_servers.h"

#include <algorithm>
#include <string>

#include "core/error.h"

namespace gossamer::secure_sum {
namespace {

constexpr std::string_view kSecondState = "second server's state";

struct SealedSeed {
  Digest address;  // binds the seed to one sum, model and client
  std::array<unsigned char, 32> seed;
  std::uint8_t fresh_noise;
};

constexpr std::size_t kSealedBytes = sizeof(SealedSeed) + kSealOverhead;

// Returns the size of an envelope: a sealed seed, and in a signed sum the client's signature of it.
constexpr std::size_t envelope_bytes(bool is_signed) {
  return kSealedBytes + (is_signed ? sizeof(Signature) : 0);
}

Digest seed_address(const Context& context, const Digest& model, Position client) {
  return hash("seed address", context.digest(), model, client);
}

Digest envelope_statement(const Digest& address, ByteSpan sealed) {
  return hash("envelope", address, sealed);
}

bool is_authentic(ByteSpan envelope, const Digest& address, ClientId client, const Roster* roster) {
  Cursor in(envelope);
  const ByteSpan sealed = in.take(kSealedBytes);
  return roster == nullptr ||
         roster->is_signed_by(client, envelope_statement(address, sealed), in.get<Signature>());
}

}  // namespace

TwoServerLimits two_server_limits(std::size_t clients, const Shape& shape) noexcept {
  const std::size_t invitation = sizeof(Header) + Context::encoded_bytes(clients);
  const std::size_t vector = sizeof(Header) + sizeof(Digest) + shape.bytes();
  return {invitation, vector + envelope_bytes(true),
          invitation + sizeof(Digest) + packed_bytes(clients, 1) + clients * envelope_bytes(true), vector};
}

Result<Bytes> TwoServerClient::answer(ByteSpan invitation, const Contribution& contribution) const {
  Cursor in(invitation);
  const Result<Context> read = read_terms(in, Step::mask);
  if (!read) return read.fault();
  if (!in.has_exactly_left(0)) return wrong_length(Step::mask);
  const Context& context = read.value();
  if (auto fault = check_terms(context, Scheme::two_servers, rules, key.has_value())) return *fault;
  if (auto fault = contribution.check(context.terms().shape)) return *fault;
  const std::optional<Position> position = context.position_of(self);
  if (!position) return malformed("a cohort without this client");

  const Wiped<SealedSeed> plain{{seed_address(context, contribution.model, *position), random_key().value,
                                 static_cast<std::uint8_t>(contribution.fresh_noise)}};
  Bytes reply = begin_message(Step::mask, context);
  if (!seal(reply, second_server, bytes_of(plain.value)))
    throw ConfigError("secure aggregation: the second server's key is invalid");
  if (key) put(reply, key->sign(envelope_statement(plain.value.address, ByteSpan(reply).last(kSealedBytes))));
  const Mask mask = own_mask(context, contribution.model, *position, bytes_of(plain.value.seed));
  contribution.put_masked(reply, std::span(&mask, 1));
  return reply;
}

FirstServer::FirstServer(Context context, const Digest& model, std::shared_ptr<const Roster> roster)
    : context_(std::move(context)),
      roster_(std::move(roster)),
      survivors_(context_.size()),
      envelopes_(context_.size() * envelope_bytes(context_.is_signed())),
      masked_(context_) {
  check_server_setup(context_, Scheme::two_servers, roster_.get());
  masked_.expect_model(model);
}

Bytes FirstServer::invitation() const {
  Bytes message = begin_message(Step::mask, context_);
  put(message, context_.encoded());
  return message;
}

std::optional<Fault> FirstServer::take(ClientId client, ByteSpan answer) {
  const std::optional<Position> position = context_.position_of(client);
  if (step_ != Step::mask || !position) return malformed("an answer of a client that was not asked");
  if (survivors_.has(*position)) return malformed("a second answer in step mask");
  Result<Cursor> in = open_message(answer, Step::mask, context_);
  if (!in) return in.fault();
  const ByteSpan envelope = in.value().take(envelope_bytes(context_.is_signed()));
  if (!is_authentic(envelope, seed_address(context_, masked_.model(), *position), client, roster_.get()))
    return malformed("a seed for another model, or a signature that does not match the roster");
  if (auto fault = masked_.add(in.value())) return fault;
  std::copy(envelope.begin(), envelope.end(), &envelopes_[*position * envelope.size()]);
  survivors_.add(*position);
  return std::nullopt;
}

Result<Bytes> FirstServer::close() {
  const std::optional<Fault> fault = check_enough_survivors(survivors_, context_);
  if (step_ == Step::mask) step_ = fault ? Step::given_up : Step::unmask;
  if (fault) return *fault;
  return question();
}

Bytes FirstServer::question() const {
  Bytes message = begin_message(Step::unmask, context_);
  put(message, context_.encoded(), masked_.model(), survivors_.bits());
  const std::size_t length = envelope_bytes(context_.is_signed());
  for (Position position = 0; position < context_.size(); ++position)
    if (survivors_.has(position)) put(message, ByteSpan(envelopes_).subspan(position * length, length));
  return message;
}

Result<Residues> FirstServer::finish(ByteSpan answer) {
  if (step_ != Step::unmask) return malformed("an answer of the second server, which was not asked");
  Result<Cursor> opened = open_message(answer, Step::unmask, context_);
  if (!opened) return opened.fault();
  Cursor& in = opened.value();
  const std::uint32_t bits = context_.terms().shape.bits;
  const auto answered = in.get<Digest>();
  if (!in.has_exactly_left(context_.terms().shape.bytes())) return wrong_length(Step::unmask);
  if (answered != question_digest(question())) return malformed("the answer to another question");
  step_ = Step::done;
  Residues sum = masked_.take_sum();
  add_packed(sum, bits, in.rest());
  reduce(sum, bits);
  return sum;
}

SecondServer::SecondServer(const Key& secret, SiteRules rules, std::size_t most_bytes,
                           std::shared_ptr<const Roster> roster)
    : secret_(secret), rules_(rules), most_bytes_(most_bytes), roster_(std::move(roster)) {
  start_crypto();
  public_ = public_key_of(secret_);
}

Result<std::vector<Mask>> SecondServer::open_envelopes(const Context& context, const Digest& model,
                                                       const Members& survivors, Cursor in,
                                                       bool is_repeated) const {
  std::vector<Mask> masks;
  for (Position position = 0; position < context.size(); ++position) {
    if (!survivors.has(position)) continue;
    const ClientId client = context.terms().cohort[position];
    const Digest address = seed_address(context, model, position);
    const ByteSpan envelope = in.take(envelope_bytes(context.is_signed()));
    Wiped<SealedSeed> plain;
    if (!is_authentic(envelope, address, client, roster_.get()) ||
        !unseal(std::as_writable_bytes(std::span(&plain.value, 1)), secret_, public_,
                envelope.first(kSealedBytes)) ||
        plain.value.address != address)
      return malformed("a seed that client " + std::to_string(client) +
                       " has not made for this sum and model");
    if (auto fault = spent_.check(model, plain.value.fresh_noise != 0); fault && !is_repeated) return *fault;
    masks.push_back(own_mask(context, model, position, bytes_of(plain.value.seed)));
    masks.back().subtract = true;
  }
  return masks;
}

Result<Bytes> SecondServer::answer(ByteSpan question) {
  Cursor in(question);
  const Result<Context> read = read_terms(in, Step::unmask);
  if (!read) return read.fault();
  const Context& context = read.value();
  const Terms& terms = context.terms();
  if (auto fault = check_terms(context, Scheme::two_servers, rules_, roster_ != nullptr)) return *fault;
  if (terms.shape.bytes() > most_bytes_)
    return malformed("a sum of " + std::to_string(terms.shape.bytes()) + " bytes: expected at most " +
                     std::to_string(most_bytes_));
  const auto model = in.get<Digest>();
  const Members survivors = Members::read(in, context.size());
  if (!in.has_exactly_left(survivors.count() * envelope_bytes(context.is_signed())))
    return wrong_length(Step::unmask);
  if (auto fault = check_enough_survivors(survivors, context)) return *fault;
  const Digest digest = question_digest(question);
  const bool is_repeated = digest == latest_question_;
  if (terms.id <= latest_ && !is_repeated)
    return malformed("a second question for round " + std::to_string(terms.id.round) + kAnsweredBefore,
                     FailureCode::answered_before);
  const auto masks = open_envelopes(context, model, survivors, in, is_repeated);
  if (!masks) return masks.fault();

  Residues negated = Residues::zeros(terms.shape);
  apply_masks(negated, terms.shape.bits, masks.value());
  Bytes reply = begin_message(Step::unmask, context);
  put(reply, digest);
  put_packed(reply, negated, terms.shape.bits);
  if (!is_repeated) spent_.add(model);
  latest_ = terms.id;
  latest_question_ = digest;
  return reply;
}

Bytes SecondServer::save() const {
  Bytes state;
  put(state, rules_.run, latest_, latest_question_, spent_);
  put_checksum(state, kSecondState);
  return state;
}

void SecondServer::restore(ByteSpan state) {
  Cursor in = open_checksummed_state(state, kSecondState);
  require_valid_state(in.get<std::uint64_t>() == rules_.run &&
                          in.has_exactly_left(sizeof latest_ + sizeof latest_question_ + sizeof spent_),
                      kSecondState);
  latest_ = in.get<SumId>();
  latest_question_ = in.get<Digest>();
  spent_ = in.get<SpentModels>();
}

}  // namespace gossamer::secure_sum
