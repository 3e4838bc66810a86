#pragma once

#include "cli/init/draft.h"
#include "client/datasets/dataset.h"

namespace gossamer::init {

// Sets the model, the metric and the training for this data, and the keys by which a server without data
// knows its shape. `loaded` is the draft's configuration after make_dataset().
void choose_training(Draft& draft, const Options& loaded, const FederatedData& data);

}  // namespace gossamer::init
