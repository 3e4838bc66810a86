#include "pipeline/split/prediction.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"

namespace gossamer {

double entropy_of(std::span<const float> logits) {
  if (!all_finite(std::as_bytes(logits))) return std::numeric_limits<double>::infinity();
  const double largest = *std::ranges::max_element(logits);
  double sum = 0, weighted = 0;
  for (const float logit : logits) {
    const double below = largest - logit, share = std::exp(-below);
    sum += share;
    weighted += share * below;
  }
  return std::log(sum) + weighted / sum;
}

double choose_exit_threshold(std::vector<ExitTrial> trials, double most_loss) {
  const double allowed = most_loss * static_cast<double>(trials.size());
  std::erase_if(trials, [](const ExitTrial& trial) { return std::isinf(trial.entropy); });
  std::ranges::sort(trials, {}, &ExitTrial::entropy);
  double threshold = 0;
  std::int64_t lost = 0;
  for (std::size_t i = 0; i < trials.size(); ++i) {
    lost += int{trials[i].model_is_right} - int{trials[i].exit_is_right};
    const double entropy = trials[i].entropy;
    const double next = i + 1 < trials.size() ? trials[i + 1].entropy : std::nextafter(entropy, entropy + 1);
    if (next > entropy && static_cast<double>(lost) <= allowed) {
      const double halfway = (entropy + next) / 2;
      threshold = halfway > entropy ? halfway : next;
    }
  }
  return threshold;
}

EdgePredictor::EdgePredictor(const Options& options, SplitPlan plan, std::unique_ptr<ModelStage> upper,
                             std::uint64_t identity)
    : plan_(std::move(plan)),
      upper_(std::move(upper)),
      wire_(options, plan_.shape, CutFrameCodec::Side::edge),
      identity_(identity) {}

Frame EdgePredictor::answer(const Frame& question) {
  const FrameHeader& asked = question.header;
  if (asked.type != FrameType::activation || asked.run_id != identity_)
    return edge_refusal(asked, "it has another model, split.cut, split.labels or split.compression");
  const auto cut = wire_.unpack(question, CutFrameCodec::Coding::activations, plan_.cut_floats);
  if (!cut) return edge_refusal(asked, cut.fault().reason);
  try {
    return wire_.pack(asked, CutFrameCodec::Coding::plain,
                      upper_->evaluate({asked.samples, cut.value().values.values}));
  } catch (const std::exception& error) {
    return edge_refusal(asked, first_line_of(error));
  }
}

DevicePredictor::DevicePredictor(const Options& options, SplitPlan plan, DeviceStages stages,
                                 std::uint64_t identity, QueryEdge ask)
    : plan_(std::move(plan)),
      stages_(std::move(stages)),
      wire_(options, plan_.shape, CutFrameCodec::Side::device),
      ask_(std::move(ask)),
      mixes_rows_(options.text("split.compression") != "none" &&
                  !options.text("split.compression").ends_with("16")),
      header_{.type = FrameType::activation,
              .run_id = identity,
              .client = std::max<ClientId>(0, options.integer("client.id"))} {}

FloatBuffer DevicePredictor::model_logits(const StageInput& cut) {
  ++header_.sequence;
  header_.samples = cut.examples;
  const Frame question = wire_.pack(header_, CutFrameCodec::Coding::activations, cut.floats);
  const Frame answer = ask_(question);
  if (const auto reason = reason_of_refusal(answer)) throw RunError("the edge refuses: " + *reason);
  const auto content = wire_.unpack(answer, CutFrameCodec::Coding::plain, plan_.upper_floats);
  if (!content || answer.header.samples != cut.examples) throw RunError("the edge's answer is invalid");
  counts_.bytes_up += question.wire_bytes();
  counts_.bytes_down += answer.wire_bytes();
  std::span<const float> logits = content.value().values.values;
  if (stages_.head) logits = stages_.head->evaluate({cut.examples, logits});
  return {logits.begin(), logits.end()};
}

FloatBuffer DevicePredictor::predict(const StageInput& input, double threshold) {
  const std::size_t floats = plan_.cut_floats;
  const auto width = static_cast<std::size_t>(element_count(plan_.logits));
  const auto examples = static_cast<std::size_t>(input.examples);
  const std::span<const float> cut = cut_activations(input);
  // An example with missing values keeps NaN as its logits. It is not sent, since it would fail the whole
  // frame.
  FloatBuffer logits(examples * width, std::numeric_limits<float>::quiet_NaN());
  const std::span<const float> early =
      stages_.exit ? exit_logits({input.examples, cut}) : std::span<const float>();
  std::vector<std::size_t> sent;
  FloatBuffer rows;
  for (std::size_t i = 0; i < examples; ++i) {
    const std::span<const float> row = cut.subspan(i * floats, floats);
    if (!early.empty() && entropy_of(early.subspan(i * width, width)) < threshold) {
      std::ranges::copy(early.subspan(i * width, width), &logits[i * width]);
      ++counts_.exits;
    } else if (all_finite(std::as_bytes(row))) {
      sent.push_back(i);
      rows.insert(rows.end(), row.begin(), row.end());
    }
  }
  counts_.examples += input.examples;
  const std::size_t together = mixes_rows_ ? 1 : sent.size();
  for (std::size_t first = 0; first < sent.size(); first += together) {
    const FloatBuffer late = model_logits(
        {static_cast<std::int64_t>(together), std::span(rows).subspan(first * floats, together * floats)});
    for (std::size_t k = 0; k < together; ++k)
      std::copy_n(&late[k * width], width, &logits[sent[first + k] * width]);
  }
  return logits;
}

}  // namespace gossamer
