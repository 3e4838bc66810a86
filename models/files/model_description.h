#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/tensors/value_range.h"
#include "datasets/preparation/data_description.h"

namespace gossamer {

struct PrivacyGuarantee {
  std::string mechanism;
  std::string placement;
  std::string unit;               // the unit of privacy: "example" or "client"
  std::optional<double> epsilon;  // not set if epsilon is infinite
  double delta = 0;
  std::vector<std::string> not_covered;
  std::optional<double> epsilon_outsiders{};  // epsilon against outsiders (SpentEpsilons::outsiders)
};

// Everything but the weights that is needed to use a model (docs/model_file.md). It names no file.
struct ModelDescription {
  static constexpr int kVersion = 1;

  std::map<std::string, std::string> keys;  // the settings of the architecture and of the kind of data
  bool is_torchscript = false;
  DataDescription data;
  // Set if the run's scale or fill values are omitted, as they were measured at the sites or without noise.
  bool lacks_scale = false, lacks_fill = false;
  std::map<std::string, std::string> roles;  // per tensor: parameter, frozen or buffer
  std::vector<std::string> personal;         // tensors that each client has trained for itself
  bool has_personal_layers = false;          // if false, the `personal` tensors have their initial values
  bool is_pruned = false;                    // its run has made weights zero for good
  std::optional<std::string> site;           // the site that this model belongs to, if any
  std::optional<PrivacyGuarantee> privacy;
  std::string weights_sha256;  // empty: the weights are not verified
  // Ranges for 8-bit quantization, by the names of the network's values; empty without a calibration.
  std::map<std::string, ValueRange> ranges{};
};

std::string to_json(const ModelDescription& description);
// Parses a description. Throws FileError, prefixed with `file`, if it is inconsistent or of a later version.
ModelDescription parse_model_description(const std::string& file, std::string_view text);

}  // namespace gossamer
