#pragma once

#include <condition_variable>
#include <exception>
#include <mutex>
#include <thread>
#include <variant>

#include "peers/data_parallel/peer_sums.h"

namespace gossamer {

// Runs PeerSums on its own thread, so that a peer finds or hosts a new rendezvous while its loop computes.
// The all-reduce advances until the peer has joined, and from a step's first input to its outcome.
class PeerThread {
 public:
  struct Joined {};
  struct Asked {};  // the thread needs the loop's state, through give()
  struct Left {};
  // An event for the training loop. A Counted stays valid until add().
  using News =
      std::variant<std::monostate, Joined, Asked, ElasticAllReduce::Adopted, ElasticAllReduce::Counted, Left>;

  // Takes the same arguments as PeerSums, with the same requirements.
  PeerThread(const Options& options, const PeerSums::Layouts& layouts, PeerSums::Settings settings);
  ~PeerThread();

  // Waits for the next event. The first call starts joining. Rethrows the thread's exception on every call.
  News next(PeerSums::Clock::time_point deadline);
  // Queues an input. The step's inputs are dropped if an Adopted state, not yet returned by next(), outdates
  // them.
  void add(PeerSums::Input input);
  void end_step(std::string terms);
  void drop_state();
  void give(FloatBuffer state);
  // Leaves the group, and drops any event that next() has not returned.
  void leave();

 private:
  struct Interrupted {};

  void run() noexcept;
  void run_all_reduces();
  bool take_orders(bool may_sleep);
  FloatBuffer request_state();
  void post_news(News news);
  bool keeps_running();
  template <class Change>
  void update_orders(Change make);

  std::mutex mutex_;
  std::condition_variable changed_;
  News news_;
  // The loop's requests that the thread has not taken yet.
  struct Orders {
    std::vector<PeerSums::Input> inputs;
    std::optional<std::string> terms;  // set once the step has all its inputs
    bool drops_state = false;

    bool empty() const noexcept { return inputs.empty() && !terms && !drops_state; }
  } orders_;
  std::optional<FloatBuffer> state_;
  std::exception_ptr error_;
  bool leaves_ = false, closes_ = false;
  const std::size_t helpers_;  // threads that compress beside this one
  PeerSums sums_;
  std::thread thread_;
};

}  // namespace gossamer
