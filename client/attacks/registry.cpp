#include "client/attacks/methods.h"
#include "client/descriptions.h"
#include "core/settings/described_registry.h"

namespace gossamer {

const Registry<Attack>& attacks() {
  static const auto table =
      with_factories<Attack>(attack_descriptions(), {
                                                        {"none", [](const Options&) { return nullptr; }},
                                                        {"sign_flip", make_sign_flip},
                                                        {"gaussian", make_gaussian_attack},
                                                        {"alie", make_alie},
                                                        {"ipm", make_ipm},
                                                        {"label_flip", make_label_flip},
                                                    });
  return table;
}

}  // namespace gossamer
