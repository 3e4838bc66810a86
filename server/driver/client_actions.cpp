#include "server/driver/client_actions.h"

#include "comms/codec.h"
#include "core/logging.h"
#include "core/settings/emulated_devices.h"
#include "core/settings/run_kind.h"
#include "server/keeper/time_book.h"

namespace gossamer {

ClientActions::ClientActions(const Options& options, Connections& connections, JournaledRun& run,
                             ShardRelay& relay, LocalQueue& local, StatusBoard* board)
    : connections_(connections),
      run_(run),
      relay_(relay),
      local_(local),
      board_(board),
      run_id_(options.digest()),
      on_request_(pulls_on_request(options)),
      tells_time_(emulates_devices(options) && options.real("devices.availability") < 1),
      encoder_(run_id_) {}

// The payload is hashed once; each client gets it with a header of its own.
void ClientActions::send(const SendModel& work) {
  const Frame& model =
      encoder_.encode(work.round, work.clients.front(), work.model, {}, work.terms, work.bases).first;
  for (const ClientId client : work.clients) {
    relay_.record_served(client, work.round);
    const auto held = held_.extract(client);
    const bool has_answer = held && held.mapped() == work.round && work.terms.task == WorkTerms::kTrain;
    const Frame frame =
        has_answer ? encode_signal(FrameType::repeat, run_id_, client, work.round) : readdress(model, client);
    if (counts_models_) run_.count_bytes_down(frame.wire_bytes() - (has_answer ? 0 : work.repeated_bytes));
    if (board_ != nullptr) board_->asked(client, run_.now());
    if (connections_.has(client)) {
      connections_.ask(client, on_request_ ? 2 : 1);
      if (tells_time_)
        connections_.send(client, encode_signal(FrameType::clock, run_id_, client, 0,
                                                static_cast<std::uint64_t>(run_.now() * 1e6)));
      connections_.send(client, frame);
    } else if (!connections_.returning().is_missing(client)) {
      local_.set_run_time(run_.now());
      local_.add(0, frame);
    }
  }
}

void ClientActions::call_off(const Abandon& abandon) {
  for (const ClientId client : abandon.clients) {
    run_.times().note_late(client);
    if (board_ != nullptr) board_->called_off(client, run_.now());
    local_.call_off(client, abandon.round);
    connections_.send(client, encode_signal(FrameType::cancel, run_id_, client, abandon.round));
  }
}

void ClientActions::refuse(const Refuse& refusal) {
  log_warning(describe(refusal, run_.coordinator().children()));
  run_.note(refusal.client, refusal.reason, refusal.round);
  if (board_ != nullptr) board_->refused(refusal.client, refusal.reason);
  connections_.send(refusal.client,
                    encode_rejection(run_id_, refusal.client, refusal.round, refusal.reason, false));
}

}  // namespace gossamer
