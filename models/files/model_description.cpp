#include "models/files/model_description.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer {
namespace {

using DescriptionJson = nlohmann::json;

// In the order of their enumerators.
constexpr std::array<std::string_view, 3> kFeatureKindNames{"pixels", "reals", "tokens"};
constexpr std::array<std::string_view, 3> kMissingRuleNames{"refuse", "mean", "drop"};
constexpr std::int64_t kMostDescribed = std::numeric_limits<std::int32_t>::max();

// Encodes text as a JSON string, or as a list of its bytes if it is not valid UTF-8.
DescriptionJson text_json(const std::string& text) {
  DescriptionJson plain = text;
  try {
    static_cast<void>(plain.dump());
  } catch (const DescriptionJson::type_error&) {
    return std::vector<std::uint8_t>(text.begin(), text.end());
  }
  return plain;
}

DescriptionJson texts_json(const std::vector<std::string>& texts) {
  DescriptionJson list = DescriptionJson::array();
  for (const std::string& text : texts) list.push_back(text_json(text));
  return list;
}

DescriptionJson table_json(const DataDescription& data) {
  DescriptionJson table;
  table["header"] = data.form.has_header;
  table["fields"] = data.form.fields;
  table["blank_fields"] = data.form.blank_fields;
  table["positions"] = data.form.features;
  table["label_position"] = data.form.label;
  table["label"] = text_json(data.label);
  table["client_column"] = text_json(data.client_column);
  table["merge_classes"] = text_json(data.merges);
  for (const auto& [spelling, category] : data.form.spellings)
    table["spellings"].push_back(texts_json({spelling, category}));
  return table;
}

DescriptionJson input_json(const DataDescription& data) {
  DescriptionJson input;
  input["kind"] = std::string(kFeatureKindNames.at(static_cast<std::size_t>(data.shape.kind)));
  input["shape"] = data.shape.features;
  input["columns"] = DescriptionJson::array();
  for (const std::string& name : data.shape.names) {
    const FeatureColumn column = parse_column(name);
    DescriptionJson& entry = input["columns"].emplace_back();
    entry["name"] = text_json(column.name);
    entry["categories"] = texts_json(column.categories);
  }
  input["missing"] = std::string(kMissingRuleNames.at(static_cast<std::size_t>(data.missing)));
  input["fill"] = data.preparation.fill;
  input["scales"] = DescriptionJson::array();
  for (const FeatureScale& scale : data.preparation.scales) {
    DescriptionJson& entry = input["scales"].emplace_back();
    entry["mean"] = scale.mean;
    entry["factor"] = scale.inverse_deviation;
  }
  input["table"] = table_json(data);
  return input;
}

DescriptionJson arrays_json(const std::vector<InputArray>& arrays) {
  DescriptionJson list = DescriptionJson::array();
  for (const InputArray& array : arrays) {
    DescriptionJson& entry = list.emplace_back();
    entry["name"] = text_json(array.name);
    entry["shape"] = array.extents;
    entry["type"] = std::string(kArrayTypeNames.at(static_cast<std::size_t>(array.type)));
  }
  return list;
}

DescriptionJson privacy_json(const PrivacyGuarantee& guarantee) {
  DescriptionJson privacy;
  privacy["mechanism"] = guarantee.mechanism;
  privacy["placement"] = guarantee.placement;
  privacy["unit"] = guarantee.unit;
  privacy["epsilon"] = guarantee.epsilon ? DescriptionJson(*guarantee.epsilon) : DescriptionJson();
  if (guarantee.epsilon_outsiders) privacy["epsilon_outsiders"] = *guarantee.epsilon_outsiders;
  privacy["delta"] = guarantee.delta;
  privacy["not_covered"] = guarantee.not_covered;
  return privacy;
}

// A value of the JSON with its name, for messages. Its readers throw std::invalid_argument.
class DescriptionField {
 public:
  DescriptionField(const DescriptionJson& value, std::string name) : value_(&value), name_(std::move(name)) {}

  DescriptionField operator[](const std::string& key) const {
    const std::string name = name_.empty() ? key : name_ + '.' + key;
    if (!value_->contains(key)) throw std::invalid_argument(name + " is missing");
    return {value_->at(key), name};
  }
  bool has(const std::string& key) const { return value_->contains(key); }
  bool is_null() const { return value_->is_null(); }
  void expect(bool holds, const std::string& what) const {
    if (!holds) throw std::invalid_argument(name_ + " is invalid; expected " + what);
  }

  bool flag() const {
    expect(value_->is_boolean(), "true or false");
    return value_->get<bool>();
  }
  double number() const {
    expect(value_->is_number(), "a number");
    return value_->get<double>();
  }
  float as_float() const {
    expect(std::abs(number()) <= static_cast<double>(std::numeric_limits<float>::max()), "a 32-bit float");
    return static_cast<float>(number());
  }
  std::int64_t integer(std::int64_t least, std::int64_t most = kMostDescribed) const {
    expect(value_->is_number_integer() && number() >= static_cast<double>(least) &&
               number() <= static_cast<double>(most),
           "an integer from " + std::to_string(least) + " to " + std::to_string(most));
    return value_->get<std::int64_t>();
  }
  std::string text() const {
    if (value_->is_string()) return value_->get<std::string>();
    expect(value_->is_array(), "a text");
    std::string bytes;
    for (const DescriptionField& byte : list()) bytes += static_cast<char>(byte.integer(0, 255));
    return bytes;
  }
  template <class Enum, std::size_t kCount>
  Enum choice(const std::array<std::string_view, kCount>& names) const {
    const auto found = std::ranges::find(names, text());
    expect(found != names.end(), joined(std::vector<std::string>(names.begin(), names.end() - 1)) + " or " +
                                     std::string(names.back()));
    return static_cast<Enum>(found - names.begin());
  }

  std::vector<DescriptionField> list() const {
    expect(value_->is_array(), "a list");
    std::vector<DescriptionField> fields;
    fields.reserve(value_->size());
    for (const DescriptionJson& element : *value_) fields.emplace_back(element, name_);
    return fields;
  }
  // Reads a shape whose product is at most kMostDescribed.
  std::vector<std::int64_t> extents() const {
    std::vector<std::int64_t> values;
    std::int64_t product = 1;
    for (const DescriptionField& field : list()) {
      values.push_back(field.integer(1, kMostDescribed / product));
      product *= values.back();
    }
    return values;
  }
  std::vector<float> as_float_list() const {
    std::vector<float> values;
    for (const DescriptionField& field : list()) values.push_back(field.as_float());
    return values;
  }
  std::vector<std::string> texts() const {
    std::vector<std::string> values;
    for (const DescriptionField& field : list()) values.push_back(field.text());
    return values;
  }
  std::map<std::string, ValueRange> ranges_by_name() const {
    expect(value_->is_object(), "ranges by their names");
    std::map<std::string, ValueRange> ranges;
    for (auto entry = value_->begin(); entry != value_->end(); ++entry) {
      const DescriptionField field = (*this)[entry.key()];
      const std::vector<float> bounds = field.as_float_list();
      field.expect(bounds.size() == 2 && ValueRange{bounds[0], bounds[1]}.is_sane(), "two numbers around 0");
      ranges[entry.key()] = {bounds[0], bounds[1]};
    }
    return ranges;
  }
  std::map<std::string, std::string> texts_by_name() const {
    expect(value_->is_object(), "strings by their names");
    std::map<std::string, std::string> values;
    for (auto entry = value_->begin(); entry != value_->end(); ++entry)
      values[entry.key()] = (*this)[entry.key()].text();
    return values;
  }

 private:
  const DescriptionJson* value_;
  std::string name_;
};

void read_table_description(const DescriptionField& table, DataDescription& data) {
  data.form.has_header = table["header"].flag();
  data.form.fields = table["fields"].integer(0);
  data.form.blank_fields = table["blank_fields"].integer(0);
  for (const DescriptionField& position : table["positions"].list())
    data.form.features.push_back(position.integer(-1));
  data.form.label = table["label_position"].integer(-1);
  data.label = table["label"].text();
  data.client_column = table["client_column"].text();
  data.merges = table["merge_classes"].text();
  if (!table.has("spellings")) return;
  for (const DescriptionField& pair : table["spellings"].list()) {
    const std::vector<std::string> texts = pair.texts();
    pair.expect(texts.size() == 2, "pairs of a spelling and its category");
    data.form.spellings[texts[0]] = texts[1];
  }
}

DataDescription read_data_description(const DescriptionField& input, const DescriptionField& output) {
  DataDescription data;
  data.shape.kind = input["kind"].choice<FeatureKind>(kFeatureKindNames);
  data.shape.features = input["shape"].extents();
  if (input.has("arrays")) {
    for (const DescriptionField& array : input["arrays"].list())
      data.shape.arrays.push_back({array["name"].text(), array["shape"].extents(),
                                   array["type"].choice<InputArray::Type>(kArrayTypeNames)});
  }
  input["shape"].expect(!data.shape.features.empty(), "at least one extent");
  for (const DescriptionField& column : input["columns"].list())
    data.shape.names.push_back(column_text({column["name"].text(), column["categories"].texts()}));
  data.missing = input["missing"].choice<MissingRule>(kMissingRuleNames);
  data.preparation.fill = input["fill"].as_float_list();
  for (const DescriptionField& scale : input["scales"].list())
    data.preparation.scales.push_back({scale["mean"].as_float_list(), scale["factor"].as_float_list()});
  read_table_description(input["table"], data);
  data.shape.classes = output["classes"].integer(1);
  if (output.has("shape")) {
    data.shape.label_extents = output["shape"].extents();
    data.shape.is_multi_label = output["multi_label"].flag();
  }
  data.shape.labels =
      output["labels"].integer(1, data.shape.has_label_array() ? kMostDescribed : data.shape.feature_count());
  data.shape.class_names = output["names"].texts();
  data.preparation.target.mean = output["mean"].as_float();
  data.preparation.target.deviation = output["deviation"].as_float();
  return data;
}

PrivacyGuarantee read_privacy_guarantee(const DescriptionField& privacy) {
  PrivacyGuarantee guarantee;
  guarantee.mechanism = privacy["mechanism"].text();
  guarantee.placement = privacy["placement"].text();
  guarantee.unit = privacy["unit"].text();
  if (!privacy["epsilon"].is_null()) guarantee.epsilon = privacy["epsilon"].number();
  if (privacy.has("epsilon_outsiders")) guarantee.epsilon_outsiders = privacy["epsilon_outsiders"].number();
  guarantee.delta = privacy["delta"].number();
  guarantee.not_covered = privacy["not_covered"].texts();
  return guarantee;
}

ModelDescription read_description_json(const DescriptionField& root) {
  if (const std::int64_t version = root["version"].integer(1); version != ModelDescription::kVersion)
    throw std::invalid_argument("version is " + std::to_string(version) + "; this program reads version " +
                                std::to_string(ModelDescription::kVersion));
  ModelDescription description;
  description.keys = root["keys"].texts_by_name();
  description.is_torchscript = root["torchscript"].flag();
  description.data = read_data_description(root["input"], root["output"]);
  description.lacks_scale = root["lacks_scale"].flag();
  description.lacks_fill = root["lacks_fill"].flag();
  description.roles = root["roles"].texts_by_name();
  description.personal = root["personal"].texts();
  description.has_personal_layers = root["has_personal_layers"].flag();
  description.is_pruned = root.has("pruned") && root["pruned"].flag();
  if (!root["site"].is_null()) description.site = root["site"].text();
  if (!root["privacy"].is_null()) description.privacy = read_privacy_guarantee(root["privacy"]);
  description.weights_sha256 = root["weights_sha256"].text();
  if (root.has("ranges")) description.ranges = root["ranges"].ranges_by_name();
  return description;
}

}  // namespace

std::string to_json(const ModelDescription& description) {
  const DataDescription& data = description.data;
  DescriptionJson root;
  root["version"] = ModelDescription::kVersion;
  root["keys"] = DescriptionJson::object();
  for (const auto& [key, value] : description.keys) root["keys"][key] = text_json(value);
  root["torchscript"] = description.is_torchscript;
  root["input"] = input_json(data);
  // Omits a built-in model's single input array, since such a model takes any array with as many values.
  const auto model = description.keys.find("model.name");
  const bool is_added_model =
      model != description.keys.end() && find_added(model->first, model->second) != nullptr;
  if (data.shape.arrays.size() > (description.is_torchscript || is_added_model ? 0U : 1U))
    root["input"]["arrays"] = arrays_json(data.shape.arrays);
  DescriptionJson& output = root["output"];
  if (data.shape.has_label_array()) {
    output["shape"] = data.shape.label_extents;
    output["multi_label"] = data.shape.is_multi_label;
  }
  output["classes"] = data.shape.classes;
  output["labels"] = data.shape.labels;
  output["names"] = texts_json(data.shape.class_names);
  output["mean"] = data.preparation.target.mean;
  output["deviation"] = data.preparation.target.deviation;
  root["lacks_scale"] = description.lacks_scale;
  root["lacks_fill"] = description.lacks_fill;
  root["roles"] = DescriptionJson::object();
  for (const auto& [tensor, role] : description.roles) root["roles"][tensor] = text_json(role);
  root["personal"] = texts_json(description.personal);
  root["has_personal_layers"] = description.has_personal_layers;
  if (description.is_pruned) root["pruned"] = true;
  root["site"] = description.site ? text_json(*description.site) : DescriptionJson();
  root["privacy"] = description.privacy ? privacy_json(*description.privacy) : DescriptionJson();
  root["weights_sha256"] = description.weights_sha256;
  for (const auto& [name, range] : description.ranges) root["ranges"][name] = {range.low, range.high};
  return root.dump(-1, ' ', /*ensure_ascii=*/false, DescriptionJson::error_handler_t::replace);
}

ModelDescription parse_model_description(const std::string& file, std::string_view text) {
  const auto root = DescriptionJson::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!root.is_object())
    throw FileError(file + ": the model's description is damaged; expected a JSON object");
  ModelDescription description;
  try {
    description = read_description_json({root, ""});
  } catch (const std::invalid_argument& error) {
    throw FileError(file + ": in the model's description " + error.what());
  }
  if (const auto crop = description.keys.find("data.pictures.crop"); crop != description.keys.end())
    description.data.shape.crop = std::strtod(crop->second.c_str(), nullptr);
  if (description.keys.contains("data.offsets"))
    description.data.offsets = description.keys.at("data.offsets");
  check_description(description.data, file);
  return description;
}

}  // namespace gossamer
