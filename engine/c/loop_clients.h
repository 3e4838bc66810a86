#pragma once

#include <map>
#include <optional>

#include "client/updates/journey.h"
#include "engine/c/loop_work.h"
#include "engine/run_setup.h"
#include "simulation/simulated_clients.h"

namespace gossamer {

// Simulated clients that a user's loop trains. Models are decoded and updates encoded (Journey) on the run's
// thread in the order of virtual time, so no result depends on the order of the loop's answers.
class LoopClients final : public SimulatedClients {
 public:
  // `loop` must outlive this object.
  LoopClients(const RunSetup& setup, LoopWork& loop, ClientStates states);

  const ShardPlan& shards() const override { return journey_.shards(); }
  std::int64_t examples(ClientId client) const override { return loop_.examples(client); }
  std::size_t ahead() const override { return ahead_; }

  void begin(Work work, const Parcel& model) override;
  bool may_report_samples() const override { return loop_.may_report_samples(); }
  std::int64_t reported_samples(Work work) override;
  Result<Parcel> outcome(Work work) override;
  void forget(Work work) override;
  // Throws std::logic_error, since a user's loop does not support sync.pull = on_request.
  void go_on(Work work, const FrameHeader& model) override;
  void wait(Work /*work*/) override {}

 private:
  struct StartedWork {
    Result<Opened> opened;
    RequestQueue::Ticket ticket = 0;  // the loop's request; 0 without an assignment

    // Returns the work for the loop, or null if Journey::open() has failed or has replied by itself.
    Assignment* assignment() { return opened ? std::get_if<Assignment>(&opened.value()) : nullptr; }
  };

  Result<Parcel> close(const Assignment& assignment, LoopAnswer& answer);
  void changed(ClientId client) override;

  LoopWork& loop_;
  Journey journey_;
  const std::size_t ahead_;
  std::map<Work, StartedWork> begun_;
};

}  // namespace gossamer
