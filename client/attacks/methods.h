#pragma once

#include <memory>

#include "client/attacks/attack.h"

namespace gossamer {

std::unique_ptr<Attack> make_label_flip(const Options&);

}  // namespace gossamer
