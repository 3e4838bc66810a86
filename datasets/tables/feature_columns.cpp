#include "datasets/tables/feature_columns.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <cstdint>
#include <span>
#include <utility>

#include "core/text/parsing.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// Replaces control characters and `marks`, which separate the entries of data.columns, by blanks.
std::string separators_to_blanks(std::string_view text, std::string_view marks) {
  std::string plain(text);
  std::ranges::replace_if(
      plain, [&](char c) { return static_cast<unsigned char>(c) < ' ' || marks.contains(c); }, ' ');
  return plain;
}

class CategoricalExamples final : public ExampleSet {
 public:
  CategoricalExamples(std::shared_ptr<const ExampleSet> codes, std::vector<std::string> columns)
      : codes_(std::move(codes)), shape_(codes_->shape()) {
    std::int64_t features = 0;
    for (const std::string& column : columns) {
      categories_.push_back(parse_column(column).categories.size());
      features += std::max<std::int64_t>(1, static_cast<std::int64_t>(categories_.back()));
    }
    shape_.features = {features};
    shape_.names = std::move(columns);
  }

  std::int64_t size() const override { return codes_->size(); }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    std::vector<float> codes(indices.size() * categories_.size());
    codes_->gather(indices, codes.data(), labels);
    const float* code = codes.data();
    for (std::size_t i = 0; i < indices.size(); ++i) {
      for (const std::size_t categories : categories_) features = write(*code++, categories, features);
    }
  }
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override {
    auto codes = codes_->copy(indices);
    return codes ? with_categories(std::move(codes), shape_.names) : nullptr;
  }

 private:
  static float* write(float code, std::size_t categories, float* features) {
    if (categories == 0) {
      *features = code;
      return features + 1;
    }
    std::fill_n(features, categories, std::isnan(code) ? code : 0.0F);
    if (code >= 0) features[static_cast<std::size_t>(code)] = 1;
    return features + categories;
  }

  std::shared_ptr<const ExampleSet> codes_;
  std::vector<std::size_t> categories_;  // number of categories per column; 0: numeric
  ExampleShape shape_;
};

}  // namespace

FeatureColumn parse_column(std::string_view written) {
  const std::string composed =
      composed_text(written);  // as the tables are; a stored model may have other forms
  const std::string_view text = composed;
  const std::size_t equals = std::min(text.find('='), text.size());
  FeatureColumn column{plain_column_name(text.substr(0, equals))};
  for (std::string_view rest = text.substr(std::min(equals + 1, text.size())); !rest.empty();) {
    const std::size_t end = std::min(rest.find('|'), rest.size());
    const std::string_view category = trimmed(rest.substr(0, end), " ");
    if (!category.empty())
      column.categories.push_back(plain_category(category, parse_number<double>(category)));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return column;
}

std::string column_text(const FeatureColumn& column) {
  return column.name + (column.categories.empty() ? "" : "=" + joined(column.categories, "|"));
}

std::string plain_column_name(std::string_view name) {
  std::string plain(trimmed(separators_to_blanks(composed_text(name), ",=|"), " "));
  std::ranges::transform(plain, plain.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return plain;
}

std::string plain_category(std::string_view text, std::optional<double> number) {
  constexpr double kMostWhole = 1e15;
  if (!number || !std::isfinite(*number)) {
    const std::string plain = separators_to_blanks(text, ",|");
    const std::string_view name = trimmed(plain, " ");
    return name.empty() ? "_" : std::string(name);  // the text had only separators
  }
  const bool whole = std::abs(*number) < kMostWhole && *number == std::floor(*number);
  return whole ? std::to_string(static_cast<std::int64_t>(*number)) : shortest(*number);
}

bool have_categories(const std::vector<std::string>& columns) {
  return std::ranges::any_of(columns,
                             [](const std::string& text) { return !parse_column(text).categories.empty(); });
}

std::vector<std::string> feature_names(const std::vector<std::string>& columns) {
  std::vector<std::string> names;
  for (const std::string& text : columns) {
    const FeatureColumn column = parse_column(text);
    if (column.categories.empty()) names.push_back(column.name);
    for (const std::string& category : column.categories) names.push_back(column.name + '=' + category);
  }
  return names;
}

std::shared_ptr<const ExampleSet> with_categories(std::shared_ptr<const ExampleSet> codes,
                                                  std::vector<std::string> columns) {
  return std::make_shared<CategoricalExamples>(std::move(codes), std::move(columns));
}

}  // namespace gossamer
