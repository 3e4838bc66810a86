#pragma once

#include <memory>
#include <optional>

#include "cli/federation.h"
#include "comms/joining/run_description.h"
#include "engine/site/site.h"

namespace gossamer {

// Throws if a site's own addresses are invalid, or its files are missing or cannot be written, so that the
// site need not wait for its server to find that out.
void check_own_settings(const Options& given);

// Loads the site's data and model with the server's settings, or without `run` with its own. Throws like
// Federation, adopt_run_settings() and check_site_matches_server().
std::unique_ptr<Federation> set_up_site(const CommandLine& line, const std::optional<RunDescription>& run);

// Returns the columns and table warnings for Site::admit(). `given` are the site's own settings.
SiteData data_of_site(const Federation& site, const Options& given, const RunDescription& run);

std::string absolute_data_path(const Options& options);

}  // namespace gossamer
