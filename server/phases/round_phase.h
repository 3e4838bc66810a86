#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/layout.h"
#include "server/actions.h"

namespace gossamer {

class Server;

// A round in lockstep: prepare* -> training -> unmask* -> settle* -> the model changes -> review* -> Commit.
enum class Moment : std::uint8_t {
  prepare,  // the cohort is drawn, and has no model yet
  unmask,   // no further update comes; the sum may still be masked
  settle,   // the server holds the round's updates; skipped if they are too few
  review,   // the new model is there, and is not recorded yet
};

struct Question {
  Compressed content;  // the task's own affair
  // Ascending, and in one question of a poll at most. Not set: everybody. Those who are away are left out. In
  // a tree these are the root's children, and each passes the question to all clients below it.
  std::optional<std::vector<ClientId>> clients{};
  // The model in `content`, if a secure sum may ask for a neighbouring one in place of a repetition.
  std::shared_ptr<const Parameters> point{};
};

// Questions that leave together. A client that returns is asked its own question again.
struct Poll {
  std::int64_t task = WorkTerms::kTrain;  // names the client's handler
  std::vector<Question> questions{};
  Seconds patience_s = 0;   // 0: until all have answered or left
  std::int64_t number = 0;  // that the answers repeat; 0: the count of the phase's earlier polls
  // For a secure sum: the features, classes or floats of an answer, and whether a part of them is of no use.
  std::size_t width = 0;
  bool needs_all = false;
};

// Always by the clients' own ids, also in a tree. Those who left, gave up or were late are missing.
using Answers = std::map<ClientId, CompressedUpdate>;

// The answers in a secure sum, as that of one client with all their data.
struct AnswerSum {
  std::vector<ClientId> clients;  // ascending
  CompressedUpdate pooled;
};

enum class Verdict : std::uint8_t {
  next,     // the phase is over
  again,    // ask() is called again; answers to earlier polls are ignored
  give_up,  // the round is committed with the model that it began with; in a review the same as `next`
  fail,     // the run fails, with RoundView::note as the reason
};

// The open round, as its phases see and change it. One object lasts for the whole round.
struct RoundView {
  Round round;
  Server& server;
  RoundMetrics& metrics;
  std::vector<ClientId> cohort{};  // ascending
  bool last = false;               // in a review: the run ends with this round

  // Set in a settle phase: the round's result, in place of the step of the server's optimizer.
  std::shared_ptr<const Parameters> next_model{};
  std::string note{};  // for people
  Actions actions{};   // for the driver, such as a Refuse of an invalid answer
  // Those who are here now, ascending.
  std::function<std::vector<ClientId>()> present{};

  void add_note(const std::string& more) { note += (note.empty() ? "" : "; ") + more; }
};

// Content that each client must have acknowledged since it joined, before it is sent anything else.
struct Brief {
  std::int64_t task;
  Compressed content;
};

// A step of a round besides its training. No I/O and no clock: the same answers give the same verdict, so
// that a journal replays.
class RoundPhase {
 public:
  virtual ~RoundPhase() = default;

  virtual Moment moment() const = 0;
  // Without a question the phase is over, and close() is not called.
  virtual Poll ask(RoundView& view) = 0;
  // The answers come from peers, and may be invalid or missing altogether.
  virtual Verdict close(const Answers& answers, RoundView& view) = 0;

  // With secure aggregation, in place of close(): the sum is there, or it is given up, with the reason in the
  // round's note. `is_spent`: clients refuse the same question from now on.
  virtual Verdict close_sum(const AnswerSum& /*sum*/, RoundView& /*view*/) { return Verdict::next; }
  virtual Verdict miss_sum(bool /*is_spent*/, RoundView& /*view*/) { return Verdict::next; }

  // Whether its polls take up most of a round. If the members lagged behind those, the next cohort would
  // begin with losses.
  virtual bool needs_current_members() const { return false; }
  // A round begins; the earlier one may have ended without this phase.
  virtual void open_round() {}
  // An update counts in the round. Called in client order, before the settle phases.
  virtual void observe(const CompressedUpdate& /*update*/) {}
  // With secure aggregation, in its place: all updates that count.
  virtual void observe_sum(const AnswerSum& /*sum*/) {}
  // At most one phase of a run has one, and it does not change once it is there.
  virtual std::optional<Brief> brief() const { return std::nullopt; }
  // Why the run ends after the open round, if it does: the summary's stopped_by.
  virtual std::optional<std::string> ends_run() const { return std::nullopt; }

  // May be called inside a round, and then saves the state that belongs to the server's model.
  virtual void save(CheckpointWriter& /*writer*/) const {}
  // Throws FileError if the checkpoint does not fit.
  virtual void restore(const CheckpointReader& /*reader*/) {}
};

// Those of one moment run in this order.
using RoundPhases = std::vector<std::unique_ptr<RoundPhase>>;

}  // namespace gossamer
