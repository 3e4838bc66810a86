#pragma once

#include <map>
#include <set>

#include "server/cohort/cohort_sampler.h"
#include "server/phases/phase_runner.h"
#include "server/server_coordinator.h"
#include "server/strategy/round_plan.h"
#include "server/sums/round_sum.h"
#include "server/sums/secure_sums.h"
#include "server/terms/round_terms.h"
#include "server/guards/late_streaks.h"

namespace gossamer {

// Rounds in lockstep: a cohort starts together, and its updates become a model when the policy is ready.
class LockstepCoordinator final : public ServerCoordinator, private RoundSum::Listener {
 public:
  // `sums`: null for plain sums.
  LockstepCoordinator(const Options& options, std::shared_ptr<const Parameters> initial, Children children = {},
                      RoundPhases phases = {}, std::unique_ptr<SecureSums> sums = nullptr);

  Actions handle(Event event, Seconds now) override;
  void use(Strategy& strategy) override;
  void rebase(std::shared_ptr<const Parameters> model, Round version) override;
  std::vector<Event> roll_call() const override;
  bool can_save() const noexcept override;
  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 private:
  enum class Slot { waiting, answered, lost };
  struct Participant {
    Slot slot = Slot::waiting;
    Seconds seconds = 0;  // that it took
  };

  Actions hear(const Joined& event, Seconds now) override;
  Actions hear(const Begin& event, Seconds now) override;
  Actions hear(const Left& event, Seconds now) override;
  Actions hear(Arrived&& event, Seconds now) override;
  Actions hear(const Dropped& event, Seconds now) override;
  Actions hear(const Deadline& event, Seconds now) override;
  Actions hear(const Ready& event, Seconds now) override;
  Actions hear(const Keyed& event, Seconds now) override;
  Actions go_on(Seconds now) override;
  void note_presence(const Joined& event);
  // Returns false if the client was away already.
  bool note_absence(const Left& event);
  // Returns whether the client was late with this round.
  bool end_late_work(ClientId client, Round round);
  Actions start_round(Seconds now);
  // Runs the phases of a moment, or goes on with them, and then does what follows that moment.
  Actions run_phases(Moment moment, Seconds now);
  Actions continue_phases(Seconds now);
  void keep_only(std::vector<ClientId>& cohort);
  // The round's model to its cohort, as each needs it.
  Actions send_model(const std::vector<ClientId>& cohort, Seconds now);
  Actions addressed(Actions sends) const;
  Actions commit_if_ready(Seconds now);
  // Makes the next model of what was added, unless the round's terms say otherwise.
  Actions make_model(bool gives_up, Seconds now);
  bool has_enough_updates() const;
  // Those who are present and not stalled; empty if none is stalled, or if they are too few for a round.
  std::vector<ClientId> unstalled() const;
  bool waits_only_for_stalled() const;
  std::optional<std::string> objection_to(const CompressedUpdate& update) const override;
  void note_refused(const UpdateInfo& info, const std::string& reason) override { refuse(info, reason); }
  void note_shortened(const UpdateInfo& info, const std::string& reason) override;
  void note_added(const CompressedUpdate& update) override;
  void note_sum(const AnswerSum& sum, double weight, std::optional<double> denominator) override;
  void lose(Participant& participant);
  std::vector<ClientId> sample_cohort() const;

  const std::unique_ptr<CohortSampler> sampler_;
  const bool asks_once_;  // per round, also if a participant comes back
  const Seconds deadline_s_;
  const double straggler_fraction_;                        // whose partial work is dropped
  const std::vector<std::unique_ptr<RoundTerms>> chosen_;  // anew for each round
  WorkTerms terms_;                                        // what they are in this one
  Seconds since_ = 0;   // when the round began
  Seconds not_before_ = 0;  // an earlier Deadline is that of a prepare phase
  const std::unique_ptr<RoundSum> sum_;
  std::optional<double> denominator_;  // if the round's sum has one
  PhaseRunner phases_;
  Commit commit_;  // during the review
  ModelStream::Broadcast broadcast_;
  std::set<ClientId> up_to_date_;  // whose update of the newest round came in: they hold its model
  std::map<ClientId, Participant> participants_;
  std::map<ClientId, Round> late_;  // who had not answered when that round was over, and has not since
  LateStreaks late_streaks_;
  std::set<ClientId> shortened_;  // whose outliers have been reported
  Strategy* planner_ = nullptr;
  RoundPlan plan_;
  bool is_training_ = false;    // the round's models are sent, and its sum is open
  bool is_committing_ = false;  // stays set if a strategy fails
};

}  // namespace gossamer
