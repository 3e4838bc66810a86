#include "client/session/client_session.h"

#include <algorithm>

#include "client/intervals.h"
#include "client/session/copy_routes.h"
#include "client/session/turn_guard.h"
#include "client/sums/site_sums.h"
#include "client/updates/model_decoder.h"
#include "comms/device_waits.h"
#include "comms/messages/final_model.h"
#include "comms/peer_codec.h"
#include "core/errors/run_ended.h"
#include "core/logging.h"
#include "core/notes/skip.h"

namespace gossamer {
namespace {

FloatBuffer read_initial_personal_layers(const Frame& frame, const Journey& journey) {
  // Secure aggregation does not cover these layers, so a lying server could give each client different ones.
  if (journey.sums() != nullptr && journey.sums()->has_roster())
    throw RunError("the server sends personal layers, which a site with security.roster does not take");
  std::size_t floats = 0;
  for (const TensorSpec& tensor : journey.layout().tensors()) floats += tensor.personal ? tensor.size : 0;
  FloatBuffer layers(floats);
  if (const auto read = read_floats(frame, layers); !read)
    throw RunError("the server's personal layers of model.initial are invalid: " + read.fault().reason);
  return layers;
}

}  // namespace

ClientSession::ClientSession(ClientHost& host, Transport& transport, SessionSettings settings)
    : host_(host),
      transport_(transport),
      reach_(std::move(settings.reach)),
      opened_(std::move(settings.opened)),
      takes_folders_(settings.takes_folders),
      // The welcome is not logged under mpirun, which has no address and no waiting to report.
      has_logged_welcome_(!settings.heard.empty() || transport.endpoint().empty()),
      handshake_(std::move(settings.clients), settings.patience, Clock::now(), settings.attempt),
      mailbox_(transport, std::move(settings.heard)),
      models_(host.journey().shards().shards()),
      patience_(settings.patience),
      waits_(std::move(settings.waits)) {
  if (waits_) host_.keep_earlier_states();
  // Not needed under mpirun (no endpoint), since there no client outlives its coordinator.
  if (!transport.endpoint().empty()) host_.prepare_for_restarts();
  // An mpirun job rolls back as a whole, and repeats the sums and turns since its checkpoint: store none.
  if (SiteSums* const sums = host.journey().sums(); sums != nullptr && takes_folders_) sums->store_in({}, {});
  if (host.turns() != nullptr && takes_folders_) host.turns()->store_in({});
}

std::optional<Assignment> ClientSession::next(Clock::time_point deadline) {
  // The time spent on the last assignment does not count as the server's silence.
  if (std::exchange(work_, Work::none) != Work::none) handshake_.renew_patience(Clock::now());
  while (!end_) {
    host_.stopwatch().switch_to(&TimeSpent::exchange_s);
    send_due_messages();
    const Clock::time_point wake = std::min(deadline, Clock::now() + kPollInterval);
    if (auto work = step(waits_ ? waits_->next_due(wake) : wake)) {
      work_ = Work::open;
      return work;
    }
    if (Clock::now() >= deadline) break;
  }
  return std::nullopt;
}

bool ClientSession::called_off(const Assignment& work) {
  if (work_ != Work::called_off && (end_ || mailbox_.is_cancelled(work.client, work.round)))
    work_ = Work::called_off;
  if (!end_) send_due_messages();
  return work_ == Work::called_off;
}

bool ClientSession::submit(const Assignment& work, Result<Update> update) {
  if (work_ != Work::open || end_) return false;
  if (host_.on_request()) served_.insert(work.client);
  const auto answer = host_.close(work, std::move(update));
  work_ = Work::closed;
  if (host_.on_request()) host_.stopwatch().switch_to(&TimeSpent::train_s);
  if (answer || !is_skip(answer.fault())) return deliver(work.client, answer);
  skip(work.client, work.round);
  return false;
}

bool ClientSession::reply(const Assignment& question, Result<CompressedUpdate> answer) {
  if (work_ != Work::open || end_) return false;
  const auto encoded = host_.reply(question, std::move(answer));
  work_ = Work::closed;
  return deliver(question.client, encoded);
}

void ClientSession::request_model(ClientId client) {
  if (waits_) return waits_->hold_request(client);
  send(encode_signal(FrameType::ready, 0, client));
}

void ClientSession::leave(const std::string& reason) {
  if (end_) return;
  for (const ClientId client : clients()) send(encode_text(FrameType::leave, 0, client, reason));
  static_cast<void>(transport_.flush(Clock::now() + kFlushTime));
  end_ = reason;
}

void ClientSession::stop(const std::string& reason) {
  if (end_ || !host_.stays()) return leave(reason);
  static_cast<void>(transport_.flush(Clock::now() + kFlushTime));
  end_ = reason;
}

// Sends the hellos that are due, and handles one message if it arrives before the deadline.
std::optional<Assignment> ClientSession::step(Clock::time_point deadline) {
  for (const auto& due : handshake_.due(Clock::now())) {
    send(due.frame(host_.hello_of(due.client)), due.to);
    // Give up on a silent shard, or shard 0 would wait for ever for this client. Hellos are a second apart.
    if (copies_ && copies_->count_hello(due.to) > patience_.count())
      throw RunError(
          handshake_.silence("shard " + std::to_string(due.to) + " at " + copies_->address_of(due.to)));
  }
  const Result<Message> received = mailbox_.receive(deadline);
  const Handshake::News news = handshake_.hear(received, Clock::now());
  if (handshake_.is_out_of_patience(Clock::now(), transport_.last_heard()))
    throw RunError(handshake_.silence("the server at " + transport_.endpoint()));
  if (!received) {
    const Fault& fault = received.fault();
    if (fault.kind == FaultKind::malformed) log_warning("dropped a frame: " + fault.reason);
    if (fault.kind == FaultKind::disconnected) {
      const std::string whom = fault.peer > 0 ? "shard " + std::to_string(fault.peer) : "the server";
      log_warning("connection to " + whom + " lost: " + fault.reason);
      models_.clear();
      if (host_.journey().shards().shards() > 1) handshake_.greet_again(fault.peer);
    }
    return std::nullopt;
  }
  const Message& message = received.value();
  const auto shard = static_cast<std::size_t>(message.from);
  if (shard >= host_.journey().shards().shards()) return std::nullopt;  // the sender is not a shard
  const FrameHeader& header = message.frame.header;
  if (header.type == FrameType::welcome) {
    handle_welcome(message, news == Handshake::News::welcome);
  } else if (header.type != FrameType::model) {
    handle_notice(message);
  } else if (handshake_.is_welcome(header.client, message.from)) {
    const auto models =
        copies_ ? copies_->add(message.from, message.frame) : models_.add(shard, message.frame);
    if (models) return handle_model(*models, message.arrived);
  }
  return std::nullopt;
}

void ClientSession::handle_welcome(const Message& message, bool is_first) {
  const FrameHeader& header = message.frame.header;
  if (message.from == 0 && header.sequence != kPreliminaryWelcome && !std::exchange(has_resumed_, true))
    host_.states().resume(header.round, clients(),
                          takes_folders_ ? decode_text(message.frame).value_or("") : "");
  if (!std::exchange(has_logged_welcome_, true))
    log_info("taking part as client " + std::to_string(header.client) + " (" + transport_.endpoint() +
             "); waiting for its first model");
  if (!is_first) return;
  if (copies_ && message.from > 0) {
    copies_->reset_hellos(message.from);
    return send_frames_to_shard(header.client, message.from);
  }
  served_.erase(header.client);
  // With several shards, the model is requested only once all of them have welcomed the client.
  if (host_.on_request() && host_.journey().shards().shards() == 1) request_model(header.client);
}

void ClientSession::handle_roster(const Frame& frame) {
  const std::size_t shards = host_.journey().shards().shards();
  if (handshake_.ranks() == shards && !copies_) return;
  const auto addresses = decode_shard_addresses(frame);
  if (!addresses || addresses.value().size() != shards)
    throw RunError("the server's list of its shards is not one of " + std::to_string(shards));
  if (reach_) reach_(frame.header.client, addresses.value());
  handshake_.reach(shards);
  if (!copies_ && frame.header.type == FrameType::copies && shards >= CopyPlan::kLeastShards)
    copies_ = std::make_shared<CopyRoutes>(shards);
  if (!copies_) return;
  for (const Rank shard : copies_->set_addresses(addresses.value())) handshake_.greet_again(shard);
}

std::optional<Assignment> ClientSession::handle_model(const Parcel& models, Clock::time_point arrived) {
  const ClientId client = models.header().client;
  if (waits_ && !waits_->begin(models, arrived)) return std::nullopt;
  auto opened = host_.open(models);
  handshake_.renew_patience(Clock::now());  // a phase's handler may have run for long
  if (!opened && is_skip(opened.fault())) {
    skip(client, models.header().round);
  } else if (!opened) {
    // If a delta cannot be applied here, the client reconnects and is sent a whole model.
    const bool lacks_base = base_of(models.header()) != 0 && opened.fault().kind == FaultKind::malformed;
    leave_after_fault(client, opened.fault(), lacks_base || opened.fault().code == FailureCode::missing_mask);
  } else if (auto* const work = std::get_if<Assignment>(&opened.value())) {
    if (opened_) opened_(*work);
    return std::move(*work);
  } else {
    deliver(client, std::get<Parcel>(std::move(opened).value()));
    // Asks again if this repeated answer used up the request of a new connection. On an old connection the
    // next request is already under way.
    if (host_.on_request() && served_.insert(client).second) request_model(client);
  }
  return std::nullopt;
}

void ClientSession::handle_notice(const Message& message) {
  const Frame& frame = message.frame;
  const ClientId client = frame.header.client;
  const Round round = frame.header.round;
  const auto reason = [&] { return decode_text(frame).value_or("no reason"); };
  switch (frame.header.type) {
    case FrameType::roster:
    case FrameType::copies:
      if (message.from == 0) handle_roster(frame);
      return;
    case FrameType::state:
      if (message.from == 0 && is_first_layers(frame.header))
        host_.states().set_initial_layers(read_initial_personal_layers(frame, host_.journey()));
      return;
    case FrameType::repeat:
      if (!handshake_.is_welcome(client, message.from) || (waits_ && waits_->holds(client, round))) return;
      if (const auto update = host_.answers().update_of(client, round)) return send(update->first);
      return handshake_.start_anew(client);
    case FrameType::show:
      if (round != kProbeRound) host_.states().save(round, clients());
      return send(encode_saved(0, client, round));
    case FrameType::rejected:
      log_error((round > 0 ? "round " + std::to_string(round) + ": " : std::string()) +
                "the server refuses what client " + std::to_string(client) + " has sent: " + reason());
      if (gossamer::is_out(frame)) remove(client);
      return;
    case FrameType::cancel:
      if (copies_) copies_->drop(client, round);
      if (waits_ && waits_->call_off(client, round)) host_.take_back(client, round);
      return models_.drop(client, round);
    case FrameType::clock:
      if (waits_) waits_->set_run_time(static_cast<double>(frame.header.sequence) * 1e-6, message.arrived);
      return;
    case FrameType::refuse:
      throw Coded(RefusedByServer(reason(), {}), {code_in(frame)});
    case FrameType::finish:
      end_ = reason();
      if (is_failure(frame)) throw RunEnded(*end_);
      return;
    default:
      return;
  }
}

bool ClientSession::deliver(ClientId client, const Result<Parcel>& answer) {
  if (!answer) {
    leave_after_fault(client, answer.fault(), false);
    return false;
  }
  if (waits_) {
    waits_->hold(answer.value());
  } else {
    send_answer(client, answer.value());
  }
  return true;
}

void ClientSession::skip(ClientId client, Round round) {
  if (waits_) return waits_->hold_skip();
  send(encode_signal(FrameType::cancel, 0, client, round));
}

void ClientSession::send_answer(ClientId client, const Parcel& answer) {
  for (std::size_t s = 0; s < answer.frames(); ++s) {
    if (copies_ && s > 0) {
      send_frames_to_shard(client, static_cast<Rank>(s));
    } else {
      send(answer[s], static_cast<Rank>(s));
    }
  }
}

void ClientSession::send_due_messages() {
  using Kind = DeviceWaits::Message::Kind;
  while (const auto due = waits_ ? waits_->take_due_message(Clock::now()) : std::nullopt) {
    if (due->kind == Kind::answer) {
      send_answer(due->client, due->answer);
    } else {
      send(encode_signal(due->kind == Kind::gives_up ? FrameType::cancel : FrameType::ready, 0, due->client,
                         due->kind == Kind::gives_up ? due->round : 0));
    }
  }
}

// Sends a replicated shard its parts of the latest update. A shard gets them only after its welcome.
void ClientSession::send_frames_to_shard(ClientId client, Rank shard) {
  const auto answer = host_.answers().update_of(client, copies_->round_of(client));
  if (answer == nullptr || !handshake_.is_welcome(client, shard)) return;
  for (const Frame& part : copies_->frames_for_shard(shard, *answer)) send(part, shard);
}

void ClientSession::leave_after_fault(ClientId client, const Fault& fault, bool comes_back) {
  log_error(fault.reason);
  const bool withholds = fault.code == FailureCode::raised && !transport_.endpoint().empty();
  send(encode_text(FrameType::leave, 0, client, withholds ? kWithheldReason : fault.reason));
  if (comes_back) return handshake_.start_anew(client);
  remove(client);
}

// Ignores failures: a lost frame is sent again after the next hello.
void ClientSession::send(const Frame& frame, Rank to) { static_cast<void>(transport_.send(to, frame)); }

// Removes one client from the run; the session ends only with the last one.
void ClientSession::remove(ClientId client) {
  handshake_.remove(client);
  if (!is_out()) return;
  static_cast<void>(transport_.flush(Clock::now() + kFlushTime));
  end_ = "out of the run";
}

}  // namespace gossamer
