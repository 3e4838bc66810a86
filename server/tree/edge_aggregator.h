#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "comms/frame.h"
#include "comms/topologies/tree.h"
#include "core/notes/subtree_report.h"
#include "server/filters/update_filter.h"
#include "server/phases/briefing.h"
#include "server/phases/question_relay.h"
#include "server/server_coordinator.h"

namespace gossamer {

// The sync mode of an inner node: sync.mode of the root, and of the others what topology.tree.sync says of
// their level. Throws ConfigError.
std::string tree_sync_mode(const Options& options, const TreePlan& plan, const TreeNode& node);
// Whether aggregators keep nothing between rounds, so that the root's checkpoint is enough.
bool can_resume_tree(const Options& options);

// Returns the settings of an inner node, by those of the run.
using NodeRule = Options (*)(const Options&, const TreePlan&, const TreeNode&);

// The coordinator of an inner node and its children. Only the root has phases: aggregators pass its questions on.
std::unique_ptr<ServerCoordinator> make_node_coordinator(const Options& options, NodeRule rule, const TreePlan& plan,
                                                         const TreeNode& node,
                                                         std::shared_ptr<const Parameters> initial,
                                                         RoundPhases phases);

// An inner node of a tree below the root: to its children what a server is to clients, to its parent what a
// client is. It takes the parent's model, makes topology.tree.rounds rounds with its children, and answers
// with how these have moved it, weighted by what stands behind that. (A round with sync.mode = async is as
// many updates as a cohort has.) Between its answer and the next model its children rest, and what happens to
// them is heard then. No I/O, no clock. Not thread-safe.
class EdgeAggregator final : public Coordinator {
 public:
  EdgeAggregator(const Options& options, NodeRule rule, const TreePlan& plan, const TreeNode& node,
                 std::shared_ptr<const Parameters> initial);

  // The parent's model for the header's round, as a whole or as a difference to the one with its base_of(), which
  // is the last that came. The same round again is answered with the same update; while the children work,
  // another one waits until they have finished. The header may name the root's round (WorkTerms::model_round),
  // or another task than training: the Report is then the answer of the clients below.
  Result<Actions> asked(const FrameHeader& header, const Compressed& model, Seconds now);
  bool waits_for_parent() const noexcept { return !working_ && !relay_.is_asking(); }

  // An event of the children. Of the actions, Report is for the parent; Finish says why the aggregator cannot
  // go on (too few children are left), and Commit never comes out.
  Actions handle(Event event, Seconds now) override;
  void spill_with(const Spill& spill) override { coordinator_->spill_with(spill); }

  const Progress& progress() const noexcept override { return coordinator_->progress(); }
  const Children& children() const noexcept override { return members_.children(); }
  std::int64_t population() const noexcept override { return members_.population(); }
  bool is_present(ClientId child) const override { return members_.is_present(child); }

  Round version() const noexcept override { return coordinator_->version(); }
  const std::shared_ptr<const Parameters>& model() const noexcept override { return coordinator_->model(); }
  void save(CheckpointWriter& writer) override { coordinator_->save(writer); }
  void restore(const CheckpointReader& reader) override { coordinator_->restore(reader); }

 private:
  struct Order {
    Round round;
    Compressed model;
    std::uint64_t base;
    Round root_round;
  };

  Result<Actions> train(const Order& order, Seconds now);
  Result<Actions> take(const Order& order, Seconds now);
  Actions route(Event event, Seconds now);
  // Adds the relay's next step, and lets the actions out as far as the children have the brief.
  Actions let_out(Actions actions, Seconds now);
  Actions count_questions(Actions actions);
  Actions go_on(Seconds now);
  // Passes on what is for the children, and sees to the rest.
  Actions digested(Actions actions, Seconds now);
  Actions count(const Commit& commit, Seconds now);
  Report report();

  const ClientId id_;
  const Round rounds_;       // for each of the parent's
  const std::int64_t laps_;  // commits that are a round
  const bool tells_round_;   // the root's, to the children
  const MetricReductions reductions_;
  std::unique_ptr<ServerCoordinator> coordinator_;
  std::unique_ptr<UpdateFilter> filter_;
  ModelCodec codec_;
  Members members_;  // as of now, where the coordinator may not have heard yet
  Briefing briefing_;
  QuestionRelay relay_;

  bool begun_ = false;  // all children have been here, or the run began without some
  bool working_ = false;
  bool paused_ = false;  // the coordinator waits for committed()
  Round round_ = 0;      // the parent's
  Round root_round_ = 0;
  std::shared_ptr<const Parameters> base_;
  std::int64_t commits_ = 0;
  double weight_ = 0, loss_ = 0;  // sums over the commits
  std::int64_t samples_ = 0;
  NamedMetrics named_;
  SiteMetrics site_named_;  // each site's latest
  SubtreeReport below_;
  std::string note_;
  std::deque<Event> held_;
  std::optional<Order> next_;
  std::optional<CompressedUpdate> last_;
};

}  // namespace gossamer
