#include "peers/data_parallel/meeting_thread.h"

#include <utility>

#include "core/logging.h"
#include "peers/data_parallel/loop_meeting.h"

namespace gossamer {

MeetingThread::MeetingThread(const Settings& settings)
    : transport_(make_zmq_server(settings.server)),
      thread_([this, settings](const std::stop_token& stop) { serve(stop, settings); }) {}

void MeetingThread::serve(const std::stop_token& stop, const Settings& settings) {
  constexpr std::chrono::milliseconds kLook{20}, kLastLooks{200};
  try {
    LoopMeeting meeting(settings.plain, *transport_, settings.patience);
    const auto look = [&] {
      auto received = transport_->receive(Transport::Clock::now() + kLook);
      meeting.handle_received(std::move(received), Transport::Clock::now());
      is_needed_ = meeting.is_needed();
    };
    while (!stop.stop_requested()) look();
    // Serve a little longer: the other peers must hear that the hosting peer has left, or may lack a
    // majority.
    const auto end = Transport::Clock::now() + kLastLooks;
    while (is_needed_ && Transport::Clock::now() < end) look();
  } catch (const std::exception& error) {
    log_error(std::string("the rendezvous has failed: ") + error.what());
    transport_.reset();
    is_needed_ = false;
    has_failed_ = true;
  }
}

}  // namespace gossamer
