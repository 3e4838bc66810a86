#include "engine/c/meeting_host.h"

#include <utility>

#include "core/logging.h"
#include "engine/configuration.h"
#include "engine/limits.h"
#include "peers/data_parallel/loop_meeting.h"

namespace gossamer {

ZmqLimits meeting_limits(const Options& options) {
  ZmqLimits limits = zmq_limits(options, kMostTermsBytes);
  // All wait for a killed peer until it is missed. One whose connection has only broken joins again.
  limits.resume_timeout = {};
  return limits;
}

MeetingHost::MeetingHost(const Options& options, const std::string& address,
                         std::optional<ZmqServerKeys> keys) {
  if (keys) keys->first_server = kUnassignedClient;
  transport_ = make_zmq_server({.listen = address,
                                .insecure = options.flag("security.insecure"),
                                .keys = std::move(keys),
                                .limits = meeting_limits(options)});
  thread_ = std::jthread([this, limit = patience(options, "client.server_timeout_s")](
                             const std::stop_token& stop) { serve(stop, limit); });
}

void MeetingHost::serve(const std::stop_token& stop, std::chrono::duration<double> patience) {
  constexpr std::chrono::milliseconds kLook{20};
  try {
    const Options plain(full_schema());
    LoopMeeting meeting(plain, *transport_, patience);
    while (!stop.stop_requested()) {
      auto received = transport_->receive(Transport::Clock::now() + kLook);
      meeting.take(std::move(received), Transport::Clock::now());
      is_needed_ = meeting.is_needed();
    }
  } catch (const std::exception& error) {
    log_error(std::string("the rendezvous has failed: ") + error.what());
    transport_.reset();
    is_needed_ = false;
    has_failed_ = true;
  }
}

}  // namespace gossamer
