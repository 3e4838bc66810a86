#pragma once

#include <memory>
#include <string>

#include "cli/federation.h"
#include "client/models/files/model_description.h"

namespace gossamer {

// The model of --model FILE, for predict and evaluate.
struct SavedModel {
  std::string file;
  ModelDescription description;  // with all that is needed to prepare examples, but for `lacks_fill`
  std::unique_ptr<Model> model;
  bool is_described = false;  // by a file; otherwise by the configuration and its training files
  bool is_safetensors = false;
  // The configuration with its data, if the scale or the fill values had to be taken from there.
  std::unique_ptr<Federation> federation{};

  bool lacks_personal_layers() const {
    return !description.personal.empty() && !description.has_personal_layers;
  }
};

// Takes the description from the file, or for a model.pt from the .safetensors file beside it that has the
// same weights; what these lack comes from the command line's configuration. Throws FileError and
// ConfigError.
SavedModel open_saved_model(const CommandLine& line, const std::string& file);

// The same without `model`, from a file that has its description. `for_examples`: completes their
// preparation.
SavedModel describe_saved_model(const CommandLine& line, const std::string& file, bool for_examples = true);
// The configuration from which its model is made.
Options options_of_saved_model(const Options& given, const SavedModel& saved);

// One line for a model that lacks_personal_layers().
std::string lack_of_personal_layers(const SavedModel& saved);

// A site's own configuration reads its file as that site does.
DataUser reader_of_configuration(const Options& options);

// Throws ConfigError if the model has an added data set, which the built-in readers would bypass.
void check_form_of_input(const SavedModel& saved, const std::string& input);

}  // namespace gossamer
