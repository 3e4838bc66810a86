#pragma once

#include <memory>
#include <optional>

#include "cli/federation.h"
#include "comms/run_description.h"
#include "engine/site/policy.h"

namespace gossamer {

// Throws for a site's own files that are missing or cannot be written, so that it need not wait for its
// server to find that out.
void check_site_files(const Options& given);

// The site's data and model under the server's keys; without a description, under its own. Throws like
// Federation, adopt() and check_agreement().
std::unique_ptr<Federation> set_up_site(const CommandLine& line, const std::optional<RunDescription>& run);

// Those of its table, for a site's policy.
UsedColumns columns_read_by(const Federation& site);

}  // namespace gossamer
