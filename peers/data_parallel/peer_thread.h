#pragma once

#include <condition_variable>
#include <exception>
#include <mutex>
#include <thread>
#include <variant>

#include "peers/data_parallel/peer_sums.h"

namespace gossamer {

// PeerSums on a thread of its own, so that a peer finds a new meeting point, or hosts one, while its loop
// computes. Sums move until it has joined, and from a step's first input to an outcome.
class PeerThread {
 public:
  struct Joined {};
  struct Asked {};  // for give()
  struct Left {};
  // A Counted stays valid until add().
  using News =
      std::variant<std::monostate, Joined, Asked, ElasticAllReduce::Adopted, ElasticAllReduce::Counted, Left>;

  // As PeerSums.
  PeerThread(const Options& options, const PeerSums::Layouts& layouts, PeerSums::Settings settings);
  ~PeerThread();

  // The first call begins to join. Throws the thread's exception, each time.
  News next(PeerSums::Clock::time_point deadline);
  // After an Adopted that next() has not returned yet, the rest of the step is dropped.
  void add(PeerSums::Input input);
  void end_step(std::string terms);
  void drop_state();
  void give(FloatBuffer state);
  // News that waits is dropped.
  void leave();

 private:
  struct Interrupted {};

  void run() noexcept;
  void take_part();
  bool take_orders(bool may_sleep);
  FloatBuffer ask();
  void post(News news);
  bool goes_on();
  template <class Change>
  void change(Change make);

  std::mutex mutex_;
  std::condition_variable changed_;
  News news_;
  // What the loop has asked for, and the thread has not taken yet.
  struct Orders {
    std::vector<PeerSums::Input> inputs;
    std::optional<std::string> terms;  // the step is complete
    bool drops_state = false;

    bool empty() const noexcept { return inputs.empty() && !terms && !drops_state; }
  } orders_;
  std::optional<FloatBuffer> state_;
  std::exception_ptr error_;
  bool leaves_ = false, closes_ = false;
  PeerSums sums_;
  std::thread thread_;
};

}  // namespace gossamer
