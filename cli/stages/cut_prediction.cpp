#include "cli/stages/cut_prediction.h"

#include <ATen/ops/from_blob.h>

#include <algorithm>
#include <exception>
#include <utility>

#include "cli/stages/program_stages.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/text/printable.h"
#include "models/losses.h"
#include "models/native_model.h"
#include "models/stages/stage_models.h"

namespace gossamer {
namespace {

Options split_prediction_options(const CommandLine& line, const SavedModel& saved,
                                 const std::optional<ExitFile>& exit) {
  if (saved.description.privacy)
    throw ConfigError(saved.file +
                      ": is of a private run, and the activations of a prediction would leave a " +
                      "device without noise; predict with the whole model");
  if (saved.lacks_personal_layers()) throw ConfigError(lack_of_personal_layers(saved));
  if (exit && exit->weights_sha256 != saved.description.weights_sha256)
    throw FileError(exit_file_of(saved.file).string() + ": was trained with another model than " +
                    saved.file);
  Options options = options_of_saved_model(line.options, saved);
  if (has_own_loss(options))
    throw ConfigError(saved.file + ": has model.loss = module, which needs the whole module");
  options.set("model.initial", saved.file);
  options.set("split.exit_weight", exit ? "1" : "0");
  if (is_cut_undecided(options, outline_model(options, saved.description.data.shape))) {
    if (!exit)
      throw ConfigError(
          "split.cut = auto: only training chooses a cut; give the run's config.ini, which names it");
    options.set("split.cut", "");
  }
  if (!options.text("split.cut").empty()) return options;
  if (!exit)
    throw ConfigError("split.cut is missing: " + saved.file + " has no exit that names it; give the run's " +
                      "configuration, or the device's last layer");
  options.set("split.cut", printable(exit->cut));
  return options;
}

// Returns the weights' SHA-256, or a checksum of the file if it has none since its weights were edited.
std::string weights_id(const SavedModel& saved) {
  const std::string& sha256 = saved.description.weights_sha256;
  return sha256.empty() ? std::to_string(checksum_of(read_text(saved.file))) : sha256;
}

// The device's layers as a model, whose forward() asks the edge server for the rest.
class DeviceSideModel final : public NativeModel {
 public:
  DeviceSideModel(const CutModel& cut, const std::string& address)
      : NativeModel(cut.options()),
        predictor_(cut.device(address)),
        threshold_(cut.exit() ? cut.exit()->threshold : 0),
        row_(cut.plan().logits.back()) {
    seal();
  }
  ~DeviceSideModel() override {
    const DevicePredictor::ExitAndByteCounts& counts = predictor_.counts();
    if (counts.examples == 0 || std::uncaught_exceptions() > 0) return;
    log_info(std::to_string(counts.exits) + " of " + std::to_string(counts.examples) +
             " examples took the exit; " + std::to_string(counts.bytes_up) + " bytes went to the edge, and " +
             std::to_string(counts.bytes_down) + " came back");
  }

  at::Tensor forward(const at::Tensor& features) override {
    FloatBuffer logits = predictor_.predict(stage_input_of(features), threshold_);
    return at::from_blob(logits.data(), {std::ssize(logits) / row_, row_}, at::kFloat).clone();
  }

 private:
  DevicePredictor predictor_;
  double threshold_;
  std::int64_t row_;
};

}  // namespace

CutModel::CutModel(const CommandLine& line, const SavedModel& saved)
    : file_(saved.file),
      exit_(read_exit_file(exit_file_of(saved.file))),
      options_(split_prediction_options(line, saved, exit_)),
      outline_(outline_model(options_, saved.description.data.shape)),
      plan_(options_, outline_, saved.description.data.shape),
      identity_(checksum_of(weights_id(saved) + ' ' + std::to_string(plan_.upper.first) + ' ' +
                            std::to_string(plan_.upper.end) + ' ' + options_.text("split.compression") + ' ' +
                            options_.raw("split.density"))) {
  if (exit_ && exit_->cut != outline_.blocks[plan_.lower.end - 1].name)
    throw ConfigError("split.cut = " + options_.text("split.cut") + ": the exit beside " + file_ +
                      " is behind " + printable(exit_->cut) + "; leave it out");
}

EdgePredictor CutModel::edge() const {
  return {options_, plan_, make_stage(options_, plan_.shape, plan_.upper), identity_};
}

DevicePredictor CutModel::device(const std::string& address) const {
  DeviceStages stages;
  stages.lower = make_stage(options_, plan_.shape, plan_.lower);
  if (plan_.head) stages.head = make_stage(options_, plan_.shape, *plan_.head);
  if (exit_) {
    stages.exit = make_exit_stage(options_, plan_);
    if (exit_->tensors.layout->fingerprint() != stages.exit->layout()->fingerprint())
      throw FileError(exit_file_of(file_).string() + ": its tensors do not fit the cut");
    std::ranges::copy(exit_->tensors.values, stages.exit->values().begin());
  }
  DevicePredictor::QueryEdge ask;
  if (address.empty()) {
    ask = [own = std::make_shared<EdgePredictor>(edge())](const Frame& frame) { return own->answer(frame); };
  } else {
#ifdef GOSSAMER_HAVE_ZMQ
    ask = connect_to_edge(options_, address, most_payload_bytes());
#else
    throw ConfigError("--edge = " + address + ": this program was built without ZeroMQ");
#endif
  }
  return {options_, plan_, std::move(stages), identity_, std::move(ask)};
}

SavedModel open_model_or_device(const CommandLine& line, const std::string& file) {
  const auto address = line.extra.find("edge");
  if (address == line.extra.end()) return open_saved_model(line, file);
  SavedModel saved = describe_saved_model(line, file);
  const CutModel cut(line, saved);
  if (cut.exit() && cut.exit()->threshold == 0)
    log_warning(exit_file_of(file).string() +
                " has no threshold, so every example goes to the edge; gossamer exits chooses one");
  saved.model = std::make_unique<DeviceSideModel>(cut, address->second);
  return saved;
}

}  // namespace gossamer
