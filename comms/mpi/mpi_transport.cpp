#include "comms/mpi/mpi_transport.h"

#include <mpi.h>
#include <sched.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <exception>
#include <list>
#include <stdexcept>
#include <string>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "comms/mpi/mpi_communicator.h"
#include "comms/mpi/mpi_watch.h"
#include "core/byte_source.h"
#include "core/error.h"
#include "core/system/launcher.h"

namespace gossamer {
namespace {

constexpr int kHeaderTag = 1;
constexpr int kPayloadTag = 2;
// Frames that a rank has begun and not finished to receive, all senders together: what bounds its memory.
constexpr std::size_t kMaxOpenReceives = 16;
// No further one begins while these have so many bytes.
constexpr std::size_t kMaxOpenBytes = std::size_t{64} << 20U;
// Receives that take longer are stalled, and leave their room to other senders.
constexpr std::chrono::seconds kStall{1};
constexpr std::chrono::nanoseconds kStallPerByte{100};
constexpr std::size_t kMaxQueuedFrames = 1024;

// Waits a little longer each time: first not at all, then a turn of the scheduler, then up to a millisecond,
// or less while a transfer is under way that may need us to go on.
class BackOff {
 public:
  void pause(Transport::Clock::time_point deadline, bool under_way) {
    ++turns_;
    if (turns_ < kSpins) return;
    if (turns_ < kSpins + kYields) {
      sched_yield();
      return;
    }
    const auto left = deadline - Transport::Clock::now();
    const auto longest = under_way ? kLongestNapUnderWay : kLongestNap;
    std::this_thread::sleep_for(std::min<Transport::Clock::duration>(left, std::min(nap_, longest)));
    nap_ = std::min(nap_ * 2, kLongestNap);
  }

 private:
  static constexpr int kSpins = 200;
  static constexpr int kYields = 50;
  static constexpr std::chrono::microseconds kLongestNap{1000};
  static constexpr std::chrono::microseconds kLongestNapUnderWay{50};
  int turns_ = 0;
  std::chrono::microseconds nap_{10};
};

// A frame on its way out: MPI reads the header and the payload where they lie.
struct Outgoing {
  Rank to = 0;
  HeaderBytes header;
  SharedBytes payload;
  std::vector<MPI_Request> requests;
  FrameHeader fields;
  bool is_cancelled = false;
};

// A frame on its way in. `bytes` is what MPI writes into.
struct Incoming {
  FrameHeader header;
  std::shared_ptr<ByteBuffer> bytes;
  std::vector<MPI_Request> requests;
  bool is_stalled = false;
};

// What MPI may be reading or writing. A list, since an Outgoing's header must stay where it is.
struct Open {
  std::list<Outgoing> outgoing;
  std::unordered_map<Rank, std::deque<Incoming>> incoming;
  std::size_t receives = 0, bytes = 0;  // of `incoming`, without the stalled ones
  std::size_t stalled = 0;

  bool empty() const noexcept { return outgoing.empty() && receives + stalled == 0; }
};

bool all_done(std::vector<MPI_Request>& requests) {
  int done = 0;
  check_mpi(MPI_Testall(static_cast<int>(requests.size()), requests.data(), &done, MPI_STATUSES_IGNORE),
            "MPI_Testall");
  return done != 0;
}

// Payload and header go as separate messages: the header on one tag, the payload's chunks on another. MPI
// keeps the order of messages of one sender on one tag, so receives that are posted in the order of the
// headers meet the chunks that belong to them.
class MpiTransport final : public Transport {
 public:
  MpiTransport(MpiSession& session, std::uint64_t max_payload_bytes, std::size_t chunk_bytes)
      : session_(session),
        self_(session.rank()),
        world_size_(session.world_size()),
        max_payload_bytes_(max_payload_bytes),
        chunk_bytes_(std::min(chunk_bytes, kMpiChunkBytes)) {}

  ~MpiTransport() override {
    if (!open_->empty()) session_.keep(open_);
  }

  Rank self() const noexcept override { return self_; }
  std::string endpoint() const override {
    return "MPI rank " + std::to_string(self_) + " of " + std::to_string(world_size_);
  }

  Result<Message> receive(Clock::time_point deadline) override {
    BackOff back_off;
    while (true) {
      if (inbox_.empty()) progress(kMaxOpenReceives);
      if (!inbox_.empty()) {
        Result<Message> next = std::move(inbox_.front());
        inbox_.pop_front();
        return next;
      }
      session_.watch().beat();
      if (Clock::now() >= deadline) return Fault{FaultKind::timeout, "nothing arrived"};
      back_off.pause(deadline, !open_->empty());
    }
  }

  // Goes on receiving: two ranks that flush towards each other must both get through.
  Result<std::monostate> flush(Clock::time_point deadline) override {
    BackOff back_off;
    while (true) {
      progress(kMaxQueuedFrames);
      if (open_->outgoing.empty()) return std::monostate{};
      if (Clock::now() >= deadline) return Fault{FaultKind::timeout, "frames are still waiting to leave"};
      session_.watch().beat();
      back_off.pause(deadline, true);
    }
  }

 private:
  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    if (to == self_) {
      inbox_.push_back(Message{self_, frame});
      return std::monostate{};
    }
    if (to < 0 || to >= world_size_ || refused_.contains(to)) {
      return Fault{FaultKind::disconnected, "rank " + std::to_string(to) + " is not part of this", to};
    }
    session_.watch().beat();
    progress_sends();
    if (holds_back(to, frame)) return std::monostate{};
    if (queued_[to] >= kMaxQueuedFrames) {
      return Fault{FaultKind::timeout, "rank " + std::to_string(to) + ": its queue is full", to};
    }
    post(to, frame);
    return std::monostate{};
  }

  // A rank that has not yet taken a cancelled model is a straggler. Its next models wait here, where they can
  // still be cancelled: MPI would hold one per round.
  bool holds_back(Rank to, const Frame& frame) {
    const FrameHeader& next = frame.header;
    const auto cancels = [&](const FrameHeader& model) {
      return model.type == FrameType::model && model.client == next.client && model.round == next.round;
    };
    const auto held = held_.find(to);
    if (next.type == FrameType::model) {
      if (held != held_.end()) held->second.push_back(frame);
      return held != held_.end();
    }
    if (next.type != FrameType::cancel) {
      release(to);
      return false;
    }
    if (held != held_.end() &&
        std::erase_if(held->second, [&](const Frame& model) { return cancels(model.header); }) > 0)
      return true;
    for (Outgoing& outgoing : open_->outgoing) {
      if (outgoing.to != to || !cancels(outgoing.fields)) continue;
      outgoing.is_cancelled = true;
      held_.try_emplace(to);
    }
    return false;
  }

  void release(Rank to) {
    const auto held = held_.extract(to);
    if (!held) return;
    for (const Frame& frame : held.mapped()) post(to, frame);
  }

  void post(Rank to, const Frame& frame) {
    ++queued_[to];
    Outgoing& outgoing = open_->outgoing.emplace_back(
        Outgoing{to, encode_header(frame.header), in_memory(frame.payload), std::vector<MPI_Request>(1),
                 frame.header});
    check_mpi(MPI_Isend(outgoing.header.data(), static_cast<int>(outgoing.header.size()), MPI_BYTE, to,
                        kHeaderTag, communicator_.get(), &outgoing.requests.front()),
              "MPI_Isend");
    const auto bytes = outgoing.payload.bytes;
    for (std::size_t at = 0; at < bytes.size(); at += chunk_bytes_) {
      MPI_Request request = MPI_REQUEST_NULL;
      check_mpi(MPI_Isend(bytes.data() + at, static_cast<int>(std::min(chunk_bytes_, bytes.size() - at)),
                          MPI_BYTE, to, kPayloadTag, communicator_.get(), &request),
                "MPI_Isend");
      outgoing.requests.push_back(request);
    }
  }

  void progress(std::size_t max_open) {
    progress_sends();
    while (open_->receives < max_open && open_->bytes < kMaxOpenBytes && accept_header()) {
    }
    for (auto& [rank, queue] : open_->incoming) {
      // In the order of their headers, also where a small frame is complete before a large one ahead of it.
      while (!queue.empty() && all_done(queue.front().requests)) {
        if (queue.front().is_stalled) {
          --open_->stalled;
        } else {
          --open_->receives;
          open_->bytes -= queue.front().bytes->size();
        }
        waited_ = {};
        deliver(rank, std::move(queue.front()));
        queue.pop_front();
      }
    }
    if (open_->receives >= max_open || open_->bytes >= kMaxOpenBytes) look_for_stall();
  }

  void look_for_stall() {
    constexpr std::chrono::milliseconds kLongestGap{100};  // nothing moves between calls
    const Clock::time_point now = Clock::now();
    waited_ += std::min<Clock::duration>(now - std::exchange(last_look_, now), kLongestGap);
    if (waited_ < kStall + static_cast<std::int64_t>(open_->bytes) * kStallPerByte) return;
    for (auto& [rank, queue] : open_->incoming) {
      for (Incoming& incoming : queue) incoming.is_stalled = true;
    }
    open_->stalled += std::exchange(open_->receives, 0);
    open_->bytes = 0;
    waited_ = {};
  }

  void progress_sends() {
    std::vector<Rank> caught_up;
    std::erase_if(open_->outgoing, [&](Outgoing& outgoing) {
      if (!all_done(outgoing.requests)) return false;
      --queued_[outgoing.to];
      if (outgoing.is_cancelled) caught_up.push_back(outgoing.to);
      return true;
    });
    for (const Rank rank : caught_up) release(rank);
  }

  // Takes one header, if there is one, and posts the receives of its payload.
  bool accept_header() {
    int found = 0;
    MPI_Message message = MPI_MESSAGE_NULL;
    MPI_Status status;
    check_mpi(MPI_Improbe(MPI_ANY_SOURCE, kHeaderTag, communicator_.get(), &found, &message, &status),
              "MPI_Improbe");
    if (found == 0) return false;

    const Rank from = status.MPI_SOURCE;
    int size = 0;
    check_mpi(MPI_Get_count(&status, MPI_BYTE, &size), "MPI_Get_count");
    std::array<std::byte, kMostHeaderBytes> bytes;
    const int received =
        MPI_Mrecv(bytes.data(), static_cast<int>(bytes.size()), MPI_BYTE, &message, MPI_STATUS_IGNORE);
    const bool too_long = size > static_cast<int>(bytes.size());
    if (!too_long) check_mpi(received, "MPI_Mrecv");  // else it is the error that says so
    if (refused_.contains(from)) return true;

    auto header =
        too_long ? Fault{FaultKind::malformed, "header of " + std::to_string(size) + " bytes"}
                 : decode_header(std::span(bytes).first(static_cast<std::size_t>(size)), max_payload_bytes_);
    if (!header) {
      refuse(from, header.fault());
      return true;
    }
    ++open_->receives;
    const auto payload_bytes = static_cast<std::size_t>(header.value().payload_bytes);
    open_->bytes += payload_bytes;
    Incoming& incoming = open_->incoming[from].emplace_back(
        Incoming{header.value(), std::make_shared<ByteBuffer>(payload_bytes), {}});
    for (std::size_t at = 0; at < payload_bytes; at += chunk_bytes_) {
      MPI_Request request = MPI_REQUEST_NULL;
      check_mpi(
          MPI_Irecv(incoming.bytes->data() + at, static_cast<int>(std::min(chunk_bytes_, payload_bytes - at)),
                    MPI_BYTE, from, kPayloadTag, communicator_.get(), &request),
          "MPI_Irecv");
      incoming.requests.push_back(request);
    }
    return true;
  }

  void deliver(Rank from, Incoming incoming) {
    const std::span<const std::byte> bytes{incoming.bytes->data(), incoming.bytes->size()};
    auto frame = decode_frame(incoming.header, {std::move(incoming.bytes), bytes});
    if (frame) {
      inbox_.push_back(Message{from, std::move(frame).value()});
    } else {
      inbox_.push_back(
          Fault{FaultKind::malformed, "rank " + std::to_string(from) + ": " + frame.fault().reason, from});
    }
  }

  void refuse(Rank from, const Fault& fault) {
    refused_.insert(from);
    inbox_.push_back(Fault{FaultKind::malformed, "rank " + std::to_string(from) + ": " + fault.reason, from});
  }

  MpiSession& session_;
  Communicator communicator_;
  const Rank self_;
  const int world_size_;
  const std::uint64_t max_payload_bytes_;
  const std::size_t chunk_bytes_;
  const std::shared_ptr<Open> open_ = std::make_shared<Open>();
  std::deque<Result<Message>> inbox_;
  std::unordered_map<Rank, std::size_t> queued_;
  std::unordered_map<Rank, std::vector<Frame>> held_;
  std::unordered_set<Rank> refused_;
  Clock::duration waited_{};  // without room, since the last complete receive
  Clock::time_point last_look_{};
};

// Containers may forbid reading another process's memory. Open MPI tries it for each long message all the
// same, and prints a line for each failure.
void use_permitted_copies() {
  char from = 0;
  char to = 0;
  const iovec source{&from, 1};
  const iovec target{&to, 1};
  if (process_vm_readv(getpid(), &target, 1, &source, 1, 0) == 1) return;
  setenv("OMPI_MCA_btl_vader_single_copy_mechanism", "none", 0);
  setenv("OMPI_MCA_smsc", "^cma", 0);  // the same from version 5 on
}

}  // namespace

MpiSession::MpiSession() : exceptions_at_start_(std::uncaught_exceptions()) {
  use_permitted_copies();
  const auto launch = find_launch();
  int provided = 0;
  check_mpi(MPI_Init_thread(nullptr, nullptr, MPI_THREAD_SERIALIZED, &provided), "MPI_Init_thread");
  if (provided < MPI_THREAD_SERIALIZED) throw TransportError("MPI: no support for a program with threads");
  check_mpi(MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN), "MPI_Comm_set_errhandler");
  check_mpi(MPI_Comm_rank(MPI_COMM_WORLD, &rank_), "MPI_Comm_rank");
  check_mpi(MPI_Comm_size(MPI_COMM_WORLD, &world_size_), "MPI_Comm_size");
  if (world_size_ == 1 && launch && launch->copies > 1) {
    MPI_Finalize();
    throw ConfigError(launch->describe() +
                      ", but MPI finds only this one; use the mpirun of the Open MPI that Gossamer was built with");
  }
  watch_ = std::make_unique<MpiWatch>(rank_, world_size_);
}

MpiSession::~MpiSession() {
  if (std::uncaught_exceptions() > exceptions_at_start_) abort(3);
  try {
    watch_->close();
  } catch (const TransportError&) {
    abort(3);
  }
  watch_.reset();
  MPI_Finalize();
}

void MpiSession::keep(std::shared_ptr<const void> memory) { kept_.push_back(std::move(memory)); }

void MpiSession::abort(int exit_code) noexcept {
  MPI_Abort(MPI_COMM_WORLD, exit_code);
  std::abort();  // not reached: MPI_Abort ends this process too
}

std::unique_ptr<Transport> make_mpi_transport(MpiSession& session, std::uint64_t max_payload_bytes,
                                              std::size_t chunk_bytes) {
  if (chunk_bytes == 0) throw std::logic_error("make_mpi_transport: chunks of 0 bytes");
  session.watch().barrier();  // a rank may still be reading its data
  return std::make_unique<MpiTransport>(session, max_payload_bytes, chunk_bytes);
}

}  // namespace gossamer
