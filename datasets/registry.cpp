#include "core/settings/described_registry.h"
#include "datasets/dataset.h"
#include "datasets/descriptions.h"
#include "datasets/methods.h"

namespace gossamer {

const Registry<FederatedData>& datasets() {
  static const auto table =
      with_factories<FederatedData>(dataset_descriptions(), {
                                                                {"digits", make_digits},
                                                                {"mnist", make_mnist},
                                                                {"fashion_mnist", make_fashion_mnist},
                                                                {"emnist", make_emnist},
                                                                {"cifar10", make_cifar10},
                                                                {"shakespeare", make_shakespeare},
                                                                {"csv", make_csv},
                                                                {"npy", make_npy},
                                                                {"leaf", make_leaf},
                                                                {"pictures", make_pictures},
                                                                {"tokens", make_tokens},
                                                            });
  return table;
}

}  // namespace gossamer
