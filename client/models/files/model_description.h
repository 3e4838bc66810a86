#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/datasets/preparation/data_description.h"
#include "core/tensors/value_range.h"

namespace gossamer {

struct PrivacyGuarantee {
  std::string mechanism;
  std::string placement;
  std::string unit;               // that is protected: "example" or "client"
  std::optional<double> epsilon;  // not set if there is no finite one
  double delta = 0;
  std::vector<std::string> not_covered;
  std::optional<double> epsilon_outsiders{};  // SpentEpsilons::outsiders
};

// Everything but the weights that is needed to use a model (docs/model_file.md). It names no file.
struct ModelDescription {
  static constexpr int kVersion = 1;

  std::map<std::string, std::string> keys;  // the architecture and the kind of data
  bool is_torchscript = false;
  DataDescription data;
  // The run used these, but they were measured at the sites, or without noise.
  bool lacks_scale = false, lacks_fill = false;
  std::map<std::string, std::string> roles;  // per tensor: parameter, frozen or buffer
  std::vector<std::string> personal;         // tensors that each client has trained for itself
  bool has_personal_layers = false;          // otherwise those tensors are as the run began
  std::optional<std::string> site;           // whose model this is
  std::optional<PrivacyGuarantee> privacy;
  std::string weights_sha256;  // empty: not checked
  // For 8 bits, by the names of the network's values; empty without a calibration.
  std::map<std::string, ValueRange> ranges{};
};

std::string to_json(const ModelDescription& description);
// Throws FileError, which begins with `file`, for a later version and for parts that do not fit together.
ModelDescription parse_model_description(const std::string& file, std::string_view text);

}  // namespace gossamer
