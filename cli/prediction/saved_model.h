#pragma once

#include <memory>
#include <string>

#include "cli/federation.h"
#include "models/files/model_description.h"

namespace gossamer {

// The model of --model FILE, for predict and evaluate.
struct SavedModel {
  std::string file;
  ModelDescription description;  // has all that preprocessing needs, unless it `lacks_fill`
  std::unique_ptr<Model> model;
  bool is_described = false;  // false if the description was derived from the configuration and its data
  bool is_safetensors = false;
  // The configuration with its data, if the scale or the fill values had to be taken from there.
  std::unique_ptr<Federation> federation{};

  bool lacks_personal_layers() const {
    return !description.personal.empty() && !description.has_personal_layers;
  }
};

// Loads a model with the description in its file, or for a model.pt in the .safetensors file beside it that
// has the same weights. The configuration supplies what is missing. Throws FileError and ConfigError.
SavedModel open_saved_model(const CommandLine& line, const std::string& file);

// Reads only the description, which the file must have. `for_examples` also completes the preprocessing.
SavedModel describe_saved_model(const CommandLine& line, const std::string& file, bool for_examples = true);
// Returns the configuration from which the saved model is built.
Options options_of_saved_model(const Options& given, const SavedModel& saved);

// Returns the one-line message for a model that lacks_personal_layers().
std::string lack_of_personal_layers(const SavedModel& saved);

// Returns the DataUser that reads the data: one client for a site's own configuration, else all clients.
DataUser data_user_of(const Options& options);

// Throws ConfigError if the model has an added data set, which the built-in readers would bypass.
void check_form_of_input(const SavedModel& saved, const std::string& input);

}  // namespace gossamer
