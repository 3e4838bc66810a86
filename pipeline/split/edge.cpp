#include "pipeline/split/edge.h"

#include <cmath>
#include <string>
#include <utility>

#include "pipeline/split/learner.h"
#include "pipeline/split/wire.h"

namespace gossamer {

struct SplitEdge::Trainer {
  SplitLearner upper;
  CutFrameCodec wire;
};

struct SplitEdge::Session {
  Round round = 0;
  SharedFloats model;
  std::unique_ptr<Trainer> trainer;  // set from the first frame on
  std::uint64_t sequence = 0;        // the number that the next frame must have
  std::int64_t batch = 0;            // examples of the open batch
  std::int64_t left = 0;             // examples of the open batch that have not come yet
  std::int64_t awaited = 0;          // examples whose gradient is due from the device's head
  std::string failure;
  EdgeRoundCounts work;
};

SplitEdge::SplitEdge(const Options& options, SplitPlan plan, std::shared_ptr<const ParameterLayout> whole,
                     MakeStage make_upper)
    : options_(options),
      plan_(std::move(plan)),
      whole_(std::move(whole)),
      make_upper_(std::move(make_upper)) {}

SplitEdge::~SplitEdge() = default;

void SplitEdge::open(ClientId client, Round round, SharedFloats model) {
  auto session = std::make_shared<Session>();
  session->round = round;
  session->model = std::move(model);
  const std::scoped_lock lock(mutex_);
  sessions_[client] = std::move(session);
}

Frame SplitEdge::answer(const Frame& question) {
  const FrameHeader& header = question.header;
  std::shared_ptr<Session> session;
  {
    const std::scoped_lock lock(mutex_);
    if (const auto found = sessions_.find(header.client); found != sessions_.end()) session = found->second;
  }
  // A frame with another sequence number belongs to an attempt from before the model was sent again.
  if (!session || session->round != header.round || session->sequence != header.sequence)
    return edge_refusal(header);
  if (!session->failure.empty()) return edge_refusal(header, session->failure);
  ++session->sequence;
  try {
    Result<Frame> answer = train(*session, question);
    if (answer) {
      session->work.bytes_up += question.wire_bytes();
      session->work.bytes_down += answer.value().wire_bytes();
      return std::move(answer).value();
    }
    session->failure = "at the edge: " + answer.fault().reason;
  } catch (const std::exception& error) {
    session->failure = "at the edge: " + first_line_of(error);
  }
  return edge_refusal(header, session->failure);
}

Result<Frame> SplitEdge::train(Session& session, const Frame& question) {
  const FrameHeader& asked = question.header;
  if (asked.type != (session.awaited > 0 ? FrameType::gradient : FrameType::activation))
    return malformed("a frame out of turn");
  if (!session.trainer) {
    session.trainer = take_or_make_trainer();
    session.trainer->upper.begin(session.model.values, asked.client, session.round);
  }
  FrameHeader header{
      .round = asked.round, .client = asked.client, .sequence = asked.sequence, .samples = asked.samples};
  if (session.awaited == 0) return forward(session, question, std::move(header));
  if (asked.samples != std::exchange(session.awaited, 0)) return malformed("a gradient of other examples");
  const auto gradient =
      session.trainer->wire.unpack(question, CutFrameCodec::Coding::gradients, plan_.upper_floats);
  if (!gradient) return gradient.fault();
  return backward(session, std::move(header), gradient.value().values.values);
}

Result<Frame> SplitEdge::forward(Session& session, const Frame& question, FrameHeader header) {
  constexpr double kLargestBatch = 1e12;
  const std::int64_t examples = question.header.samples;
  const double batch = question.header.weight;
  const bool begins = session.left == 0;
  if (begins && batch <= kLargestBatch) session.left = session.batch = static_cast<std::int64_t>(batch);
  if (batch != static_cast<double>(session.batch) || examples > session.left)
    return malformed("examples that do not fit their batch");
  CutFrameCodec& wire = session.trainer->wire;
  const auto content =
      wire.unpack(question, CutFrameCodec::Coding::activations, plan_.cut_floats, !plan_.head);
  if (!content) return content.fault();
  session.left -= examples;

  ModelStage& upper = session.trainer->upper.stage();
  const auto output = upper.forward({.begins_batch_of = begins ? session.batch : 0},
                                    {.examples = examples, .floats = content.value().values.values});
  if (plan_.head) {
    session.awaited = examples;
    header.type = FrameType::activation;
    return wire.pack(std::move(header), CutFrameCodec::Coding::activations, output);
  }
  header.train_loss =
      upper.loss(0, content.value().labels, static_cast<float>(examples) / static_cast<float>(session.batch));
  if (!std::isfinite(header.train_loss))
    return Fault{FaultKind::failed,
                 divergence(": the loss is not finite; a lower client.lr or scaled features may help")};
  return backward(session, std::move(header), {});
}

Frame SplitEdge::backward(Session& session, FrameHeader header, std::span<const float> of_output) {
  SplitLearner& upper = session.trainer->upper;
  const auto of_input = upper.stage().backward(0, of_output);
  header.type = FrameType::gradient;
  Frame answer = session.trainer->wire.pack(std::move(header), CutFrameCodec::Coding::gradients,
                                            plan_.is_frozen ? std::span<const float>() : of_input);
  if (session.left == 0) {
    upper.step();
    session.work.samples += session.batch;
  }
  return answer;
}

std::unique_ptr<SplitEdge::Trainer> SplitEdge::take_or_make_trainer() {
  const std::scoped_lock lock(mutex_);
  if (idle_.empty())
    return std::make_unique<Trainer>(
        Trainer{{options_, make_upper_(), *whole_}, {options_, plan_.shape, CutFrameCodec::Side::edge}});
  auto trainer = std::move(idle_.back());
  idle_.pop_back();
  return trainer;
}

Result<EdgeRoundCounts> SplitEdge::close(ClientId client, Round round, std::span<float> update) {
  const std::scoped_lock lock(mutex_);
  const auto found = sessions_.find(client);
  if (found == sessions_.end() || found->second->round != round)
    return Fault{FaultKind::timeout, "the edge has no such work"};
  const std::shared_ptr<Session> session = std::move(sessions_.extract(found).mapped());
  if (!session->failure.empty()) return Fault{FaultKind::failed, session->failure};
  if (session->trainer) {
    session->trainer->upper.write_update(session->model.values, update);
    idle_.push_back(std::move(session->trainer));
  }
  return session->work;
}

void SplitEdge::forget(ClientId client) {
  const std::scoped_lock lock(mutex_);
  sessions_.erase(client);
}

void SplitEdge::forget_all() {
  const std::scoped_lock lock(mutex_);
  sessions_.clear();
}

}  // namespace gossamer
