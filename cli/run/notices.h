#pragma once

#include "core/layout.h"
#include "core/options.h"
#include "core/run_folder.h"
#include "datasets/dataset.h"
#include "models/model.h"

namespace gossamer {

// With privacy.placement = example, throws ConfigError if the model gives no gradients of single examples.
void check_example_gradients(const Options& options, Model& model);
// For a private run whose training would change statistics that all clients share: throws ConfigError if the
// run is new, and else warns.
void check_frozen_batch_norm(const Options& options, const Model& model, bool is_new_run);

// Warns of the limits of a private run, before any of its budget is spent.
void announce_privacy(const Options& options, const FederatedData& data);

// With a line search, warns of anything that makes the result differ from a fit to all sites' pooled rows.
void warn_of_unpooled_rows(const Options& options, const FederatedData& data, bool is_fill_given);

// Warns if the test loss of the run in this folder has risen far above its minimum while its training loss
// fell.
void warn_of_overfitting(const Options& options, const RunFolder& folder, bool has_images);

}  // namespace gossamer
