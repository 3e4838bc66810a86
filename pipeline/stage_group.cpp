#include "pipeline/stage_group.h"

#include <algorithm>
#include <array>
#include <stdexcept>
#include <tuple>
#include <utility>

#include "core/error.h"

namespace gossamer {
namespace {

constexpr const char* kCutsSection = "pipeline.cuts";

bool is_result(const Letter& letter) {
  return letter.subject == Subject::update || letter.subject == Subject::report;
}

}  // namespace

Crew::Crew(const Options& options, const ModelOutline& model, Switchboard& board)
    : plan_(options),
      model_(model),
      board_(board),
      timeline_{options.text("pipeline.schedule"), "", board.is_virtual() ? "virtual" : "wall", {}} {}

void Crew::set_up(std::vector<BlockRange> stages) {
  stages_ = std::move(stages);
  timeline_.cuts = cut_names(model_, stages_);
  for (const BlockRange blocks : stages_) layouts_.emplace_back(model_.tensors(blocks));
  for (Node node = 0; node < plan_.nodes(); ++node) {
    const BlockRange blocks = stages_[static_cast<std::size_t>(plan_.stage_of(node))];
    std::string names = model_.blocks[blocks.first].name;
    if (blocks.end - blocks.first > 1) names.append(" to ").append(model_.blocks[blocks.end - 1].name);
    timeline_.rows.push_back({plan_.name_of(node), std::move(names), layout_of(plan_.stage_of(node)).size()});
    const std::array<std::uint64_t, 2> bounds{blocks.first, blocks.end};
    command(node, {.subject = Subject::set_up, .content = pack<std::uint64_t>(bounds)});
  }
  for (Node node = 0; node < plan_.nodes(); ++node) {
    constexpr std::size_t kMostVectors = 8;
    const Letter ready = answer(node, Subject::ready);
    if (ready.content.elements > kMostVectors * (layout_of(plan_.stage_of(node)).size() + kChunkFloats))
      reject(plan_, ready, "a state that is far larger than its weights");
    state_floats_.push_back(ready.content.elements);
  }
}

void Crew::command(Node to, Letter letter) {
  letter.from = plan_.conductor();
  if (letter.subject != Subject::train || !plan_.has_server) control_bytes_ += letter.wire_bytes();
  board_.send(to, std::move(letter));
}

Letter Crew::answer(Node from, Subject subject) {
  std::deque<Letter>& letters = board_.conductors_letters();
  for (std::size_t seen = 0;;) {
    for (; seen < letters.size(); ++seen) {
      if (letters[seen].from != from || letters[seen].subject != subject) continue;
      Letter letter = std::move(letters[seen]);
      letters.erase(letters.begin() + static_cast<std::ptrdiff_t>(seen));
      control_bytes_ += letter.wire_bytes();
      return letter;
    }
    if (!board_.turn()) throw std::logic_error("pipeline: a command has no answer");
  }
}

std::uint64_t Crew::train(ClientId pipeline, Round round, const WorkTerms& terms, Seconds since,
                          std::span<const Compressed> weights) {
  const auto [entry, is_new] = at_work_.try_emplace(pipeline);
  if (!is_new) throw std::logic_error("pipeline: new work before the end of the last");
  Work& work = entry->second;
  work.outcome.info = {pipeline, round, static_cast<std::uint64_t>(round)};
  work.outcome.updates.resize(weights.size());
  std::uint64_t bytes = 0;
  for (std::int64_t stage = 0; stage < plan_.stages; ++stage) {
    const Node node = plan_.node(pipeline, stage);
    Letter letter{.subject = Subject::train,
                  .round = round,
                  .index = terms.model_round > 0 ? terms.model_round : round,
                  .count = terms.steps,
                  .sent = since};
    work.awaited.emplace(node, Subject::report);
    if (plan_.has_server) {
      letter.content = weights[static_cast<std::size_t>(stage)];
      bytes += letter.wire_bytes();
      work.awaited.emplace(node, Subject::update);
    }
    command(node, std::move(letter));
  }
  return bytes;
}

// In virtual time all work is done first, since any of it may end earliest.
std::optional<Letter> Crew::next_result(const std::function<bool()>& gives_up) {
  std::deque<Letter>& letters = board_.conductors_letters();
  while (board_.is_virtual() || letters.empty()) {
    if (gives_up && gives_up()) return std::nullopt;
    if (!board_.turn()) break;
  }
  if (letters.empty()) throw std::logic_error("pipeline: all stages wait");
  const auto first = std::ranges::min_element(
      letters, {}, [](const Letter& letter) { return std::tuple(letter.arrives, letter.from); });
  Letter letter = std::move(*first);
  letters.erase(first);
  if (!is_result(letter)) reject(plan_, letter, "an answer without a question");
  if (board_.is_virtual()) time_ = std::max(time_, letter.arrives);
  return letter;
}

std::optional<PipelineOutcome> Crew::next_outcome(const std::function<bool()>& gives_up) {
  while (const std::optional<Letter> letter = next_result(gives_up)) {
    const auto work = at_work_.find(plan_.pipeline_of(letter->from));
    if (work == at_work_.end() || work->second.outcome.info.round != letter->round ||
        work->second.awaited.erase({letter->from, letter->subject}) == 0)
      reject(plan_, *letter, "a result out of turn");
    PipelineOutcome& outcome = work->second.outcome;
    if (letter->subject == Subject::report) {
      note_report(*letter, outcome);
    } else {
      outcome.bytes_up += letter->wire_bytes();
      outcome.updates[static_cast<std::size_t>(plan_.stage_of(letter->from))] = letter->content;
    }
    if (!work->second.awaited.empty()) continue;
    settle_idle_shares(work->first);
    return std::move(at_work_.extract(work).mapped().outcome);
  }
  return std::nullopt;
}

void Crew::note_report(const Letter& letter, PipelineOutcome& outcome) {
  auto report = decode_stage_report(letter.content);
  if (!report) reject(plan_, letter, report.fault().reason);
  control_bytes_ += letter.wire_bytes();
  outcome.bytes_up += report.value().totals.bytes_up;
  outcome.bytes_down += report.value().totals.bytes_down;
  timeline_.rows[static_cast<std::size_t>(letter.from)].report = std::move(report).value();
  if (!plan_.is_last(letter.from)) return;
  outcome.info.weight = letter.weight;
  outcome.info.samples = letter.count;
  outcome.info.train_loss = letter.loss;
}

void Crew::settle_idle_shares(ClientId pipeline) {
  const auto rows =
      std::span(timeline_.rows).subspan(static_cast<std::size_t>(plan_.node(pipeline, 0)), stages_.size());
  Seconds end = 0;
  for (const Timeline::Row& row : rows) end = std::max(end, row.report.totals.end);
  for (Timeline::Row& row : rows) row.idle_share = end > 0 ? 1 - row.report.totals.busy / end : 0;
  has_trained_ = true;
}

FloatBuffer Crew::predict(const StageInput& input) {
  const bool has_tokens = !input.tokens.empty();
  command(0, {.subject = Subject::predict,
              .index = has_tokens ? 1 : 0,
              .count = input.examples,
              .content = has_tokens ? pack(input.tokens) : pack(input.floats)});
  const Letter letter = answer(plan_.stages - 1, Subject::floats);
  FloatBuffer logits(static_cast<std::size_t>(input.examples) * floats_in(model_.blocks.back().output));
  if (!unpack(letter.content, std::span(logits))) reject(plan_, letter, "logits of another size");
  return logits;
}

void Crew::get(Node node, StageVector vector, std::size_t offset, std::span<float> into) {
  command(node, {.subject = Subject::get,
                 .index = static_cast<std::int64_t>(vector),
                 .count = static_cast<std::int64_t>(offset),
                 .content = {into.size(), {}}});
  const Letter letter = answer(node, Subject::floats);
  if (!unpack(letter.content, into)) reject(plan_, letter, "another number of floats");
}

// Weights go to this stage of all pipelines.
void Crew::put(Node node, StageVector vector, std::size_t offset, std::span<const float> values) {
  const Letter letter{.subject = Subject::put,
                      .index = static_cast<std::int64_t>(vector),
                      .count = static_cast<std::int64_t>(offset),
                      .content = pack(values)};
  const Node end = vector == StageVector::values ? plan_.nodes() : node + 1;
  for (; node < end; node += plan_.stages) {
    command(node, letter);
    answer(node, Subject::ready);
  }
}

void Crew::gather_weights(const WeightSink& sink) {
  FloatBuffer values;
  for (const Chunk& chunk : chunks()) {
    if (chunk.vector != StageVector::values) continue;
    values.resize(chunk.size);
    get(chunk.node, chunk.vector, chunk.offset, values);
    sink(stages_[static_cast<std::size_t>(chunk.node)], chunk.offset, values);
  }
}

void Crew::scatter_weights(StageHost& host) {
  std::unique_ptr<ModelStage> stage;
  for (const Chunk& chunk : chunks()) {
    if (chunk.vector != StageVector::values) continue;
    if (chunk.offset == 0) {
      stage.reset();
      stage = host.make_stage(0, stages_[static_cast<std::size_t>(chunk.node)]);
    }
    put(chunk.node, chunk.vector, chunk.offset, stage->values().subspan(chunk.offset, chunk.size));
  }
}

// All pipelines of a ring have the weights of the first.
std::vector<Crew::Chunk> Crew::chunks() const {
  std::vector<Chunk> all;
  const auto add = [&](Node node, StageVector vector, const std::string& name, std::size_t floats) {
    for (std::size_t offset = 0; offset < floats; offset += kChunkFloats) {
      all.push_back({"pipeline." + name + '.' + std::to_string(node) + '.' + std::to_string(offset), node,
                     vector, offset, std::min(kChunkFloats, floats - offset)});
    }
  };
  for (Node node = 0; node < plan_.nodes(); ++node) {
    if (!plan_.has_server && node < plan_.stages)
      add(node, StageVector::values, "values", layout_of(node).size());
    add(node, StageVector::state, "state", state_floats_[static_cast<std::size_t>(node)]);
  }
  return all;
}

void Crew::save(CheckpointWriter& writer) {
  writer.add_text(kCutsSection, timeline_.cuts);
  for (const Chunk& chunk : chunks()) {
    writer.add_stream(chunk.name, chunk.size * sizeof(float),
                      [this, chunk](const CheckpointWriter::Sink& sink) {
                        FloatBuffer values(chunk.size);
                        get(chunk.node, chunk.vector, chunk.offset, values);
                        sink(std::as_bytes(std::span(values)));
                      });
  }
}

bool Crew::restore(const CheckpointReader& reader) {
  if (!reader.has(kCutsSection)) return false;
  std::vector<BlockRange> stages =
      cut_at(model_, "the checkpoint's cuts", std::string(reader.text(kCutsSection)));
  if (std::ssize(stages) != plan_.stages) throw FileError("the checkpoint has another number of stages");
  set_up(std::move(stages));
  for (const Chunk& chunk : chunks()) {
    const std::span<const float> values = reader.floats(chunk.name);
    if (values.size() != chunk.size) throw FileError("the checkpoint's " + chunk.name + " has another size");
    put(chunk.node, chunk.vector, chunk.offset, values);
    reader.forget(chunk.name);
  }
  return true;
}

void Crew::start_clock(Seconds offset) {
  time_ = offset;
  start_ = std::chrono::steady_clock::now();
}

Seconds Crew::now() const {
  if (board_.is_virtual()) return time_;
  return time_ + std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count();
}

}  // namespace gossamer
