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
  review,   // the new model exists, and is not recorded yet
};

struct Question {
  Compressed content;  // defined by the task
  // The recipients, ascending, each in at most one question of a poll. Not set: all. Absent ones are skipped.
  // In a tree these are the root's children, and each passes the question to all clients below it.
  std::optional<std::vector<ClientId>> clients{};
  // The model in `content`, if a secure sum may perturb it slightly to avoid repeating a question.
  std::shared_ptr<const Parameters> point{};
};

// Questions that are sent together. A client that reconnects gets its own question again.
struct Poll {
  std::int64_t task = WorkTerms::kTrain;  // names the client's handler
  std::vector<Question> questions{};
  Seconds patience_s = 0;   // 0: until all have answered or left
  std::int64_t number = 0;  // an id that the answers repeat; 0: the count of the phase's earlier polls
  // For a secure sum: an answer's features, classes or floats, and whether every client must answer.
  std::size_t width = 0;
  bool needs_all = false;
};

// A poll's answers by the clients' own ids, also in a tree. Clients that left, gave up or were late lack one.
using Answers = std::map<ClientId, CompressedUpdate>;

// The secure sum of a poll's answers, in the form of an answer from one client with all their data.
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
  std::vector<ClientId> cohort{};  // the round's clients, ascending
  bool last = false;               // in a review: the run ends with this round

  // Set in a settle phase: the round's result, in place of the step of the server's optimizer.
  std::shared_ptr<const Parameters> next_model{};
  std::string note{};  // a remark for the log
  Actions actions{};   // for the driver, such as a Refuse of an invalid answer
  // Returns the connected clients, ascending.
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
  // Returns the next poll. If it has no question, the phase is over and close() is not called.
  virtual Poll ask(RoundView& view) = 0;
  // Judges a poll's answers. They are untrusted, and may be invalid or missing altogether.
  virtual Verdict close(const Answers& answers, RoundView& view) = 0;

  // Replace close() with secure aggregation: close_sum() takes the sum; handle_failed_sum() is called if it
  // is given up, with the reason in the round's note. `is_spent`: clients will refuse the same question.
  virtual Verdict close_sum(const AnswerSum& /*sum*/, RoundView& /*view*/) { return Verdict::next; }
  virtual Verdict handle_failed_sum(bool /*is_spent*/, RoundView& /*view*/) { return Verdict::next; }

  // Returns whether the phase's polls take up most of a round, so that the next cohort must first learn which
  // clients have joined or left during them.
  virtual bool needs_current_members() const { return false; }
  // Called when a round begins. The previous round may have ended without this phase.
  virtual void open_round() {}
  // Called for each update that counts in the round, in client order, before the settle phases.
  virtual void observe(const CompressedUpdate& /*update*/) {}
  // Replaces observe() with secure aggregation, with the sum of all updates that count.
  virtual void observe_sum(const AnswerSum& /*sum*/) {}
  // Returns the run's Brief. At most one phase has one, and it does not change once it is set.
  virtual std::optional<Brief> brief() const { return std::nullopt; }
  // Returns why the run ends after the open round, if it does, for the summary's stopped_by.
  virtual std::optional<std::string> ends_run() const { return std::nullopt; }

  // Saves the phase's state. Inside a round, saves the state that belongs to the server's model.
  virtual void save(CheckpointWriter& /*writer*/) const {}
  // Throws FileError if the checkpoint does not fit.
  virtual void restore(const CheckpointReader& /*reader*/) {}
};

// A run's phases. Those of the same moment run in this order.
using RoundPhases = std::vector<std::unique_ptr<RoundPhase>>;

}  // namespace gossamer
