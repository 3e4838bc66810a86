#include "privacy/secure_sum/sum_client.h"

#include <algorithm>
#include <string>

#include "core/error.h"

namespace gossamer::secure_sum {
namespace {

constexpr std::string_view kClientState = "client's state";

Fault fault_about_client(const char* what, const Context& context, Position position) {
  return malformed(what + (" of client " + std::to_string(context.terms().cohort[position])));
}

// Sender and receiver are part of the key, so a box opens for no other pair, direction or sum.
Key share_encryption_key(const Context& context, Position sender, Position receiver, const Key& shared) {
  return Key{hash("share box", context.digest(), sender, receiver, shared.value)};
}

}  // namespace

SumClient::SumClient(ClientId self, SiteRules rules, std::optional<Identity> identity)
    : self_(self), rules_(rules), identity_(std::move(identity)) {
  start_crypto();
  if (identity_ && !(identity_->roster && identity_->roster->lists(self, identity_->key.public_key())))
    throw ConfigError("secure aggregation: the roster does not list client " + std::to_string(self) +
                      " with its key");
}

Result<Bytes> SumClient::answer(ByteSpan question) {
  const Step step = Cursor(question).get<Header>().step;
  if (step == Step::mask || index_of(step) >= kSteps)
    return malformed(std::string("an unexpected question of step ") + name_of(step));
  if (sum_) {
    const StoredAnswer& earlier = sum_->answered[index_of(step)];
    if (!earlier.answer.empty() && earlier.question == question_digest(question)) return earlier.answer;
  }
  if (step == Step::advertise) return advertise_keys(question);

  Members listed;
  const Result<Cursor> in = open_question(question, step, listed);
  if (!in) return in.fault();
  Result<Bytes> reply = step == Step::share         ? share_secrets(listed, in.value())
                        : step == Step::consistency ? confirm_survivors(listed, in.value())
                                                    : unmask(listed, in.value());
  if (reply) finish_step(question, reply.value(), std::move(listed));
  return reply;
}

// Checks a question's header and its list of the clients that answered the previous step. Returns the rest.
Result<Cursor> SumClient::open_question(ByteSpan question, Step step, Members& listed) const {
  if (!sum_ || sum_->next != step)
    return malformed(std::string("an unexpected question of step ") + name_of(step));
  const Context& context = sum_->context;
  Result<Cursor> in = open_message(question, step, context);
  if (!in) return in;
  listed = Members::read(in.value(), context.size());
  if (!in.value().ok()) return wrong_length(step);
  if (!listed.has(sum_->self)) return malformed("a list of clients without this one");
  if (!listed.is_within(sum_->members)) return malformed("a list with a client that was lost before");
  if (auto fault = check_enough_survivors(listed, context)) return *fault;
  if (listed.count_among(context.holders(sum_->self)) < context.plan().threshold)
    return Fault{FaultKind::failed, "fewer neighbours are left than the threshold"};
  return in;
}

void SumClient::finish_step(ByteSpan question, Bytes answer, Members listed) {
  sum_->answered[index_of(sum_->next)] = {question_digest(question), std::move(answer)};
  sum_->members = std::move(listed);
  sum_->next = step_after(sum_->next, sum_->context);
}

Result<SumClient::OpenSum> SumClient::prepare_sum(Result<Context> context) const {
  if (!context) return context.fault();
  if (auto fault = check_terms(context.value(), Scheme::bonawitz, rules_, identity_.has_value()))
    return *fault;
  const std::optional<Position> self = context.value().position_of(self_);
  if (!self) return malformed("a cohort without this client");
  OpenSum sum{std::move(context).value(), *self};
  for (const Position holder : sum.context.holders(*self)) sum.peers.emplace_back().position = holder;
  return sum;
}

Result<Bytes> SumClient::advertise_keys(ByteSpan question) {
  Cursor in(question);
  Result<OpenSum> admitted = prepare_sum(read_terms(in, Step::advertise));
  if (!admitted) return admitted.fault();
  if (!in.has_exactly_left(0)) return wrong_length(Step::advertise);
  const SumId id = admitted.value().context.terms().id;
  if (id <= latest_)
    return malformed("sum " + std::to_string(id.number) + " of round " + std::to_string(id.round) +
                         ": expected one after sum " + std::to_string(latest_.number) + " of round " +
                         std::to_string(latest_.round) + kAnsweredBefore,
                     FailureCode::answered_before);
  latest_ = id;
  sum_ = std::move(admitted).value();

  const Context& context = sum_->context;
  Secrets& secrets = sum_->secrets.value;
  fill_randomly(std::as_writable_bytes(std::span(secrets.cipher_key)));
  draw_secret(secrets.mask_key);
  draw_secret(secrets.seed);
  const Advert advert{public_key_of(Key{secrets.cipher_key}), public_key_of(mask_key_of(secrets.mask_key))};
  Bytes reply = begin_message(Step::advertise, context);
  put(reply, advert);
  if (identity_) put(reply, identity_->key.sign(advert_statement(context, sum_->self, advert)));

  Members everybody(context.size());
  for (Position position = 0; position < context.size(); ++position) everybody.add(position);
  finish_step(question, reply, std::move(everybody));
  return reply;
}

Result<Bytes> SumClient::share_secrets(const Members& advertised, Cursor in) {
  const Context& context = sum_->context;
  const Position self = sum_->self;
  Secrets& secrets = sum_->secrets.value;
  const std::size_t record = sizeof(Advert) + (identity_ ? sizeof(Signature) : 0);
  if (!in.has_exactly_left(advertised.count_among(context.holders(self)) * record))
    return wrong_length(Step::share);

  Cursor own(sum_->answered[index_of(Step::advertise)].answer);
  own.take(sizeof(Header));
  const auto own_advert = own.get<Advert>();
  const auto key_polynomial = draw_polynomial(secrets.mask_key, context.plan().threshold);
  const auto seed_polynomial = draw_polynomial(secrets.seed, context.plan().threshold);
  Bytes reply = begin_message(Step::share, context);
  put(reply, seed_commitment(context, self, secrets.seed));
  WipedVector<Peer> peers = sum_->peers;
  std::vector<PublicKey> keys;
  for (Peer& peer : peers) {
    if (!advertised.has(peer.position)) continue;
    const auto advert = in.get<Advert>();
    if (identity_ && !identity_->roster->is_signed_by(context.terms().cohort[peer.position],
                                                      advert_statement(context, peer.position, advert),
                                                      in.get<Signature>()))
      return fault_about_client("keys without the signature", context, peer.position);
    keys.insert(keys.end(), {advert.cipher_key, advert.mask_key});
    peer.mask_key = advert.mask_key;
    const Wiped<SharePair> shares{{Sharing::evaluate(key_polynomial, share_x_coordinate(peer.position)),
                                   Sharing::evaluate(seed_polynomial, share_x_coordinate(peer.position))}};
    if (peer.position == self) {
      if (advert != own_advert) return fault_about_client("changed keys", context, self);
      peer.shares = shares.value;
      continue;
    }
    const std::optional<Key> shared = agree_on_key(Key{secrets.cipher_key}, advert.cipher_key);
    if (!shared) return fault_about_client("an invalid key", context, peer.position);
    peer.inbound_key = share_encryption_key(context, peer.position, self, *shared).value;
    encrypt(reply, share_encryption_key(context, self, peer.position, *shared), bytes_of(shares.value));
  }
  std::sort(keys.begin(), keys.end());
  if (std::adjacent_find(keys.begin(), keys.end()) != keys.end())
    return malformed("a key that is listed twice");
  sum_->peers = std::move(peers);
  wipe(secrets.cipher_key.data(), secrets.cipher_key.size());
  return reply;
}

Result<WipedVector<SumClient::Peer>> SumClient::receive_shares(const Members& senders, Cursor in) const {
  const Context& context = sum_->context;
  if (!in.has_exactly_left((senders.count_among(context.holders(sum_->self)) - 1) * kShareBoxBytes))
    return wrong_length(Step::mask);
  WipedVector<Peer> peers = sum_->peers;
  for (Peer& peer : peers) {
    peer.has_shared = senders.has(peer.position) ? 1 : 0;
    if (peer.has_shared == 0 || peer.position == sum_->self) continue;
    if (!decrypt(std::as_writable_bytes(std::span(&peer.shares, 1)), Key{peer.inbound_key},
                 in.take(kShareBoxBytes)) ||
        !is_in_field(peer.shares.mask_key) || !is_in_field(peer.shares.seed))
      return fault_about_client("invalid shares", context, peer.position);
  }
  return peers;
}

Result<Bytes> SumClient::masked_vector(std::span<const Peer> peers, const Contribution& contribution) const {
  const Context& context = sum_->context;
  if (auto fault = contribution.check(context.terms().shape)) return *fault;
  const Key secret = mask_key_of(sum_->secrets.value.mask_key);
  std::vector<Mask> masks{
      own_mask(context, contribution.model, sum_->self, bytes_of(sum_->secrets.value.seed))};
  for (const Peer& peer : peers) {
    if (peer.has_shared == 0 || peer.position == sum_->self) continue;
    const auto pair =
        pair_mask(context, contribution.model, sum_->self, secret, peer.position, peer.mask_key);
    if (!pair) return fault_about_client("an invalid key", context, peer.position);
    masks.push_back(*pair);
  }
  Bytes reply = begin_message(Step::mask, context);
  contribution.put_masked(reply, masks);
  return reply;
}

Result<Bytes> SumClient::mask(ByteSpan question, const Contribution& contribution) {
  const auto fingerprint = [](const Bytes& reply) {
    Bytes digest;
    put(digest, hash("masked vector", reply));
    return digest;
  };
  if (sum_ && sum_->next > Step::mask && sum_->next != Step::done) {
    const StoredAnswer& earlier = sum_->answered[index_of(Step::mask)];
    if (earlier.question != question_digest(question)) return malformed("a second question of step mask");
    Result<Bytes> reply = masked_vector(sum_->peers, contribution);
    if (reply && fingerprint(reply.value()) != earlier.answer)
      return Fault{FaultKind::failed, "this sum has another vector of this client already"};
    return reply;
  }
  Members senders;
  const Result<Cursor> in = open_question(question, Step::mask, senders);
  if (!in) return in.fault();
  if (auto fault = spent_.check(contribution.model, contribution.fresh_noise)) return *fault;
  auto peers = receive_shares(senders, in.value());
  if (!peers) return peers.fault();
  Result<Bytes> reply = masked_vector(peers.value(), contribution);
  if (!reply) return reply;
  sum_->peers = std::move(peers).value();
  sum_->model = contribution.model;
  finish_step(question, fingerprint(reply.value()), std::move(senders));
  return reply;
}

Digest SumClient::statement_to_sign(const Members& survivors) const {
  return survivors_statement(sum_->context, sum_->answered[index_of(Step::share)].question, sum_->model,
                             survivors);
}

Result<Bytes> SumClient::confirm_survivors(const Members& survivors, Cursor in) const {
  if (!in.has_exactly_left(0)) return wrong_length(Step::consistency);
  Bytes reply = begin_message(Step::consistency, sum_->context);
  put(reply, identity_.value().key.sign(statement_to_sign(survivors)));
  return reply;
}

Result<Bytes> SumClient::unmask(const Members& listed, Cursor in) {
  const Context& context = sum_->context;
  // In a signed sum `listed` has the signers; the survivors are then the list that this client has signed.
  const Members& survivors = identity_ ? sum_->members : listed;
  if (!in.has_exactly_left(identity_ ? listed.count() * sizeof(Signature) : 0))
    return wrong_length(Step::unmask);
  if (identity_) {
    const Digest statement = statement_to_sign(survivors);
    for (const ClientId signer : listed.clients(context))
      if (!identity_->roster->is_signed_by(signer, statement, in.get<Signature>()))
        return malformed("client " + std::to_string(signer) +
                         " has not signed these survivors and this model");
  }
  Bytes reply = begin_message(Step::unmask, context);
  for (const Peer& peer : sum_->peers)
    if (peer.has_shared != 0)
      put(reply, survivors.has(peer.position) ? peer.shares.seed : peer.shares.mask_key);
  spent_.add(sum_->model);
  sum_->secrets = {};
  for (Peer& peer : sum_->peers) wipe(&peer, sizeof peer);
  return reply;
}

SecretBytes SumClient::save() const {
  SecretBytes state;
  put(state, self_, rules_.run, latest_, spent_);
  if (sum_) {
    put(state, sum_->context.encoded(), sum_->next, sum_->members.bits(), sum_->model, sum_->secrets.value,
        sum_->peers);
    for (const StoredAnswer& step : sum_->answered)
      put(state, step.question, std::uint64_t{step.answer.size()}, step.answer);
  }
  put_checksum(state, kClientState);
  return state;
}

void SumClient::restore(ByteSpan state) {
  Cursor in = open_checksummed_state(state, kClientState);
  require_valid_state(in.get<ClientId>() == self_ && in.get<std::uint64_t>() == rules_.run, kClientState);
  const auto latest = in.get<SumId>();
  const auto spent = in.get<SpentModels>();
  std::optional<OpenSum> open;
  if (!in.has_exactly_left(0)) {
    Result<Context> context = Context::read(in);
    require_valid_state(context.ok(), kClientState);
    // If the site's rules now forbid the stored open sum, drop that sum, but still restore the earlier ones.
    if (Result<OpenSum> admitted = prepare_sum(std::move(context))) {
      OpenSum& sum = open.emplace(std::move(admitted).value());
      sum.next = in.get<Step>();
      sum.members = Members::read(in, sum.context.size());
      sum.model = in.get<Digest>();
      sum.secrets = Wiped<Secrets>{in.get<Secrets>()};
      in.get(sum.peers, sum.peers.size());
      for (StoredAnswer& step : sum.answered) {
        step.question = in.get<Digest>();
        in.get(step.answer, in.get<std::uint64_t>());
      }
      // Bytes may be left only for a small cohort, stored by a version that used a ring for it. Drop that
      // sum.
      require_valid_state(in.has_exactly_left(0) || sum.context.size() < kLeastRingClients, kClientState);
      if (!in.has_exactly_left(0)) open.reset();
    }
  }
  latest_ = latest;
  spent_ = spent;
  sum_ = std::move(open);
}

}  // namespace gossamer::secure_sum
