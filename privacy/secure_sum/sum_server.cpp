#include "privacy/secure_sum/sum_server.h"

#include <string>

#include "core/error.h"

namespace gossamer::secure_sum {

SumServer::SumServer(Context context, std::shared_ptr<const Roster> roster)
    : context_(std::move(context)), roster_(std::move(roster)), asked_(context_.size()), masked_(context_) {
  check_server_setup(context_, Scheme::bonawitz, roster_.get());
  answered_.fill(asked_);
  bodies_.fill(std::vector<Bytes>(context_.size()));
  for (Position position = 0; position < context_.size(); ++position) {
    asked_.add(position);
    holders_.push_back(context_.holders(position));
  }
}

std::vector<ClientId> SumServer::asked() const {
  return is_open() ? asked_.clients(context_) : std::vector<ClientId>();
}

std::optional<Position> SumServer::asked_position(ClientId client) const {
  const std::optional<Position> position = context_.position_of(client);
  return is_open() && position && asked_.has(*position) ? position : std::nullopt;
}

Bytes SumServer::question(ClientId client) const {
  const std::optional<Position> position = asked_position(client);
  if (!position)
    throw RunError("secure aggregation: there is no question for client " + std::to_string(client));
  Bytes message = begin_message(step_, context_);
  if (step_ == Step::advertise) {
    put(message, context_.encoded());
    return message;
  }
  put(message, asked_.bits());
  if (step_ == Step::mask) put(message, inboxes_[*position]);
  if (step_ == Step::share || (step_ == Step::unmask && roster_)) {
    const Step before = step_ == Step::share ? Step::advertise : Step::consistency;
    for (const Position holder : holders_[*position]) put(message, answer_body(before, holder));
  }
  return message;
}

std::optional<Fault> SumServer::take(ClientId client, ByteSpan answer) {
  const std::optional<Position> position = asked_position(client);
  if (!position) return malformed("an answer of a client that was not asked");
  const Result<Cursor> in = open_message(answer, step_, context_);
  if (!in) return in.fault();
  if (answered(step_).has(*position))
    return malformed(std::string("a second answer in step ") + name_of(step_));
  if (auto fault = step_ == Step::mask ? masked_.add(in.value()) : store_body(*position, in.value()))
    return fault;
  answered_[index_of(step_)].add(*position);
  return std::nullopt;
}

std::optional<Fault> SumServer::store_body(Position position, Cursor in) {
  if (auto fault = check_body(position, in)) return fault;
  put(bodies_[index_of(step_)][position], in.rest());
  return std::nullopt;
}

// Validates an answer. A wrong signature that was passed on would make every receiver leave the sum.
std::optional<Fault> SumServer::check_body(Position position, Cursor in) const {
  const auto signed_by_client = [&](const Digest& statement) -> std::optional<Fault> {
    if (roster_->is_signed_by(context_.terms().cohort[position], statement, in.get<Signature>()))
      return std::nullopt;
    return malformed("a signature that does not match the roster, which is read once at the start");
  };
  const std::vector<Position>& holders = holders_[position];
  switch (step_) {
    case Step::advertise:
      if (!in.has_exactly_left(sizeof(Advert) + (roster_ ? sizeof(Signature) : 0))) break;
      if (!roster_) return std::nullopt;
      return signed_by_client(advert_statement(context_, position, in.get<Advert>()));
    case Step::share:
      if (!in.has_exactly_left(sizeof(Digest) + (asked_.count_among(holders) - 1) * kShareBoxBytes)) break;
      return std::nullopt;
    case Step::consistency:
      if (!in.has_exactly_left(sizeof(Signature))) break;
      return signed_by_client(survivors_statement(context_, adverts_, masked_.model(), asked_));
    case Step::unmask:
      if (!in.has_exactly_left(answered(Step::share).count_among(holders) * sizeof(Share))) break;
      while (!in.has_exactly_left(0))
        if (!is_in_field(in.get<Share>())) return malformed("a share outside the field");
      return std::nullopt;
    default:  // answers to the `mask` step are not checked here
      break;
  }
  return wrong_length(step_);
}

std::optional<Fault> SumServer::close_step() {
  if (!is_open()) throw RunError("secure aggregation: no step is open");
  // The last step needs enough shares of each secret, not enough senders.
  std::optional<Fault> fault =
      step_ == Step::unmask ? unmask() : check_enough_survivors(answered(step_), context_);
  inboxes_.clear();
  if (fault) {
    fault->reason = std::string("step ") + name_of(step_) + ": " + fault->reason;
    step_ = Step::given_up;
    return fault;
  }
  if (step_ == Step::share) deliver_boxes();
  asked_ = answered(step_);
  step_ = step_after(step_, context_);
  if (step_ == Step::share && roster_) adverts_ = question_digest(question(asked().front()));
  return std::nullopt;
}

void SumServer::deliver_boxes() {
  inboxes_.resize(context_.size());
  for (Bytes& inbox : inboxes_) inbox.reserve(context_.plan().neighbours * kShareBoxBytes);
  for (Position sender = 0; sender < context_.size(); ++sender) {
    if (!answered(Step::share).has(sender)) continue;
    Cursor in(answer_body(Step::share, sender));
    in.take(sizeof(Digest));
    for (const Position holder : holders_[sender])
      if (holder != sender && asked_.has(holder)) put(inboxes_[holder], in.take(kShareBoxBytes));
  }
}

std::optional<Fault> SumServer::unmask() {
  const std::uint32_t threshold = context_.plan().threshold;
  std::vector<Cursor> answers;
  answers.reserve(context_.size());
  for (const Bytes& shares : bodies_[index_of(Step::unmask)]) answers.emplace_back(shares);
  std::vector<Mask> masks;
  WipedVector<Sharing::Point> points;
  // Each answer lists its shares by ascending owner, so the next one always belongs to this owner.
  for (Position owner = 0; owner < context_.size(); ++owner) {
    if (!answered(Step::share).has(owner)) continue;
    points.clear();
    for (const Position holder : holders_[owner])
      if (answered(Step::unmask).has(holder))
        points.push_back({share_x_coordinate(holder), answers[holder].get<Share>()});
    if (points.size() < threshold)
      return Fault{FaultKind::failed, std::to_string(points.size()) + " shares of client " +
                                          std::to_string(context_.terms().cohort[owner]) +
                                          " have come: expected at least " + std::to_string(threshold)};
    const Wiped<Secret> secret{Sharing::combine(std::span(points).first(threshold))};
    if (auto fault = add_masks_of(owner, secret.value, masks)) return fault;
  }
  sum_ = masked_.take_sum();
  apply_masks(sum_, context_.terms().shape.bits, masks);
  reduce(sum_, context_.terms().shape.bits);
  return std::nullopt;
}

// Appends the masks from a recovered secret, after checking it: a wrong share must not give a wrong sum.
std::optional<Fault> SumServer::add_masks_of(Position owner, const Secret& secret,
                                             std::vector<Mask>& masks) const {
  const auto mask_key = [&](Position of) {
    return Cursor(answer_body(Step::advertise, of)).get<Advert>().mask_key;
  };
  const auto invalid = [&](const char* what, Position of) {
    return malformed(what + std::to_string(context_.terms().cohort[of]));
  };
  const Members& survived = answered(Step::mask);
  if (survived.has(owner)) {
    if (seed_commitment(context_, owner, secret) != Cursor(answer_body(Step::share, owner)).get<Digest>())
      return invalid("the shares do not give the seed of client ", owner);
    masks.push_back(own_mask(context_, masked_.model(), owner, bytes_of(secret)));
    masks.back().subtract = true;
    return std::nullopt;
  }
  const Key key = mask_key_of(secret);
  if (public_key_of(key) != mask_key(owner))
    return invalid("the shares do not give the key of client ", owner);
  for (const Position neighbour : holders_[owner]) {
    if (!survived.has(neighbour)) continue;
    const auto mask = pair_mask(context_, masked_.model(), owner, key, neighbour, mask_key(neighbour));
    if (!mask) return invalid("an invalid key of client ", neighbour);
    masks.push_back(*mask);
  }
  return std::nullopt;
}

const Residues& SumServer::sum() const {
  if (step_ != Step::done)
    throw RunError(std::string("secure aggregation: no result in step ") + name_of(step_));
  return sum_;
}

}  // namespace gossamer::secure_sum
