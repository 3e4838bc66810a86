#include "server/tree/parent_link.h"

#include <utility>

#include "comms/codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kFarewellTime{5};

}  // namespace

ParentLink::ParentLink(const Options& options, Transport& transport, EdgeAggregator& aggregator,
                       ClientId self, std::chrono::duration<double> patience)
    : options_(options),
      transport_(transport),
      aggregator_(aggregator),
      self_(self),
      handshake_({self}, patience, Clock::now()) {}

Actions ParentLink::listen(Clock::time_point deadline, Seconds now) {
  const Clock::time_point start = Clock::now();
  if (handshake_.is_out_of_patience(start, transport_.last_heard())) {
    over_ = true;
    return {Finish{false, handshake_.silence("the parent at " + transport_.endpoint())}};
  }
  for (const auto& due : handshake_.due(start)) {
    const Hello hello{agreed_digest(options_), aggregator_.model()->layout->fingerprint()};
    static_cast<void>(transport_.send(due.to, due.frame(hello)));
  }
  const auto message = transport_.receive(deadline);
  if (handshake_.hear(message, Clock::now()) == Handshake::News::lost)
    log_warning("connection to the parent lost: " + message.fault().reason);
  if (message) return take(message.value().frame, now);
  if (message.fault().kind == FaultKind::malformed) log_warning("dropped a frame: " + message.fault().reason);
  return {};
}

Actions ParentLink::take(const Frame& frame, Seconds now) {
  switch (frame.header.type) {
    case FrameType::welcome:
      if (!first_version_ && frame.header.sequence != kPreliminaryWelcome) {
        first_version_ = frame.header.round;
        checkpoint_dir_ = decode_text(frame).value_or("");
      }
      return {};
    case FrameType::show:
      to_save_ = frame.header.round;
      return {};
    case FrameType::model: {
      const auto model = decode_model(frame);
      auto actions = model ? aggregator_.asked(frame.header, model.value(), now) : Result<Actions>(model.fault());
      if (actions) return std::move(actions).value();
      const std::string why = "round " + std::to_string(frame.header.round) + ": " + actions.fault().reason;
      if (base_of(frame.header) == 0) return {Finish{false, why}};
      start_anew(why);
      return {};
    }
    case FrameType::refuse:
      throw ConfigError("refused by the parent: " + decode_text(frame).value_or("no reason"));
    case FrameType::rejected: {
      const std::string why = "the parent refuses the update of round " + std::to_string(frame.header.round) + ": " +
                              decode_text(frame).value_or("no reason");
      if (is_out(frame)) {
        over_ = true;
        return {Finish{false, why}};
      }
      log_warning(why);
      return {};
    }
    case FrameType::finish:
      over_ = true;
      return {Finish{!is_failure(frame), decode_text(frame).value_or("no reason")}};
    default:
      return {};
  }
}

// Who comes back is given the model as a whole.
void ParentLink::start_anew(const std::string& why) {
  log_warning(why);
  static_cast<void>(transport_.send(0, encode_text(FrameType::leave, 0, self_, why)));
  handshake_.start_anew(self_);
}

void ParentLink::answer_show(const std::function<void(Round)>& save) {
  const std::optional<Round> version = std::exchange(to_save_, std::nullopt);
  if (!version) return;
  save(*version);
  static_cast<void>(transport_.send(0, encode_saved(0, self_, *version)));
}

void ParentLink::send(const CompressedUpdate& update) {
  static_cast<void>(transport_.send(0, encode_update(options_.digest(), update)));
}

void ParentLink::say_goodbye(const std::string& reason) {
  if (over_) return;
  static_cast<void>(transport_.send(0, encode_text(FrameType::leave, 0, self_, reason)));
  static_cast<void>(transport_.flush(Clock::now() + kFarewellTime));
}

}  // namespace gossamer
