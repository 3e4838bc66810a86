#pragma once

#include "gpu/precision.h"

namespace gossamer {

// A scope in which this thread's forward passes on a GPU use bfloat16, if the precision asks for it.
// Recurrent layers stay in float32.
class Autocast {
 public:
  explicit Autocast(Precision precision);
  ~Autocast();
  Autocast(const Autocast&) = delete;
  Autocast& operator=(const Autocast&) = delete;

 private:
  bool casts_;
};

}  // namespace gossamer
