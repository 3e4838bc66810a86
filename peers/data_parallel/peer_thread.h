#pragma once

#include <condition_variable>
#include <exception>
#include <mutex>
#include <thread>
#include <variant>

#include "peers/data_parallel/peer_sums.h"

namespace gossamer {

// PeerSums on a thread of its own, so that a peer finds a new meeting point, or hosts one, while its loop
// computes. Sums move only while the loop waits for them: until it has joined, and from start() to an
// outcome.
class PeerThread {
 public:
  struct Joined {};
  struct Asked {};  // for give()
  struct Left {};
  // A Counted stays valid until start().
  using News =
      std::variant<std::monostate, Joined, Asked, ElasticAllReduce::Adopted, ElasticAllReduce::Counted, Left>;

  // As PeerSums.
  PeerThread(const Options& options, const ParameterLayout& layout, PeerSums::Settings settings);
  ~PeerThread();

  // The first call begins to join. Throws the thread's exception, each time.
  News next(PeerSums::Clock::time_point deadline);
  void start(PeerSums::Input input);
  void give(FloatBuffer state);
  // News that waits is dropped.
  void leave();

 private:
  struct Interrupted {};

  void run() noexcept;
  void take_part();
  FloatBuffer ask();
  void post(News news);
  bool goes_on();
  template <class Change>
  void change(Change make);

  std::mutex mutex_;
  std::condition_variable changed_;
  News news_;
  std::optional<PeerSums::Input> input_;
  std::optional<FloatBuffer> state_;
  std::exception_ptr error_;
  bool leaves_ = false, closes_ = false;
  PeerSums sums_;
  std::thread thread_;
};

}  // namespace gossamer
