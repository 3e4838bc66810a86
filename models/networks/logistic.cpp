// Multinomial logistic regression.
#include "models/networks/networks.h"

namespace gossamer {

Network describe_logistic(const Options&, const ExampleShape& shape) {
  require_one_label("logistic", shape);
  return NetworkBuilder(shape.features).block("fc").flatten().dense("fc", shape.classes).finish();
}

}  // namespace gossamer
