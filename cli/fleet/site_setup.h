#pragma once

#include <memory>
#include <optional>

#include "cli/federation.h"
#include "comms/joining/run_description.h"
#include "engine/site/site.h"

namespace gossamer {

// Throws for a site's own invalid addresses, and files that are missing or cannot be written, so that it need
// not wait for its server to find that out.
void check_own_settings(const Options& given);

// The site's data and model under the server's keys; without a description, under its own. Throws like
// Federation, adopt() and check_agreement().
std::unique_ptr<Federation> set_up_site(const CommandLine& line, const std::optional<RunDescription>& run);

// For Site::admit(). `given`: the site's own settings.
SiteData data_of_site(const Federation& site, const Options& given, const RunDescription& run);

}  // namespace gossamer
