#include "privacy/agreed_settings.h"

#include <algorithm>
#include <string>

#include "core/settings/key_scope.h"

namespace gossamer {

AgreedSettings::AgreedSettings(const Options& options, const ParameterLayout& layout) {
  secure_sum::start_crypto();
  for (const OptionSpec& spec : options.schema().specs()) {
    const auto chooses = [&](const std::string& chooser) { return options.raw(chooser) == spec.method; };
    if (!is_in_digest(spec) || scope_of(spec) != Scope::shared) continue;
    if (!spec.choosers.empty() && std::ranges::none_of(spec.choosers, chooses)) continue;
    const std::string line = spec.key + '=' + value_for_comparison(options, spec.key);
    if (options.raw(spec.key) != spec.default_value)
      keys_ = secure_sum::hash("key", keys_, std::as_bytes(std::span(line)));
  }
  for (const TensorSpec& tensor : layout.tensors()) {
    keys_ = secure_sum::hash("tensor", keys_, std::as_bytes(std::span(tensor.name)), tensor.shape,
                             tensor.role, tensor.type, static_cast<std::uint8_t>(tensor.personal));
  }
}

secure_sum::Digest AgreedSettings::with(secure_sum::ByteSpan scale, secure_sum::ByteSpan encoding) const {
  return secure_sum::hash("agreed settings", keys_, scale, encoding);
}

}  // namespace gossamer
