// Parses and formats data.shared_scale, which a server needs without any data.
#include <charconv>
#include <cmath>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/preparation/shared_scale.h"

namespace gossamer {

bool scales_together(const Options& options) { return options.raw("data.standardize") == "shared"; }

std::vector<float> given_scale(const Options& options) {
  const std::string& text = options.text("data.shared_scale");
  std::vector<float> means, deviations;
  const auto refuse = [&](const std::string& word) {
    throw ConfigError("data.shared_scale = " + text + ": '" + word + "'; expected MEAN/DEVIATION");
  };
  for (const std::string& word : text.empty() ? std::vector<std::string>{} : split(text)) {
    float mean = 0, deviation = 0;
    const char* const end = word.data() + word.size();
    const auto first = std::from_chars(word.data(), end, mean);
    const bool has_second = first.ec == std::errc{} && first.ptr != end && *first.ptr == '/';
    const auto second = has_second ? std::from_chars(first.ptr + 1, end, deviation) : first;
    if (!has_second || second.ec != std::errc{} || second.ptr != end || !std::isfinite(mean) ||
        !std::isfinite(deviation) || deviation < 0)
      refuse(word);
    means.push_back(mean);
    deviations.push_back(deviation);
  }
  means.insert(means.end(), deviations.begin(), deviations.end());
  return means;
}

std::string scale_text(std::span<const float> scale) {
  std::vector<std::string> words;
  const std::size_t features = scale.size() / 2;
  words.reserve(features);
  for (std::size_t f = 0; f < features; ++f)
    words.push_back(shortest_float(scale[f]) + '/' + shortest_float(scale[features + f]));
  return joined(words, ",");
}

}  // namespace gossamer
