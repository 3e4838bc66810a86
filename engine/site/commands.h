#pragma once

#include <functional>
#include <string>
#include <vector>

#include "comms/joining/run_description.h"
#include "core/options.h"
#include "engine/site/site.h"

// The commands for sites and their operator, which the program and the Python package share. They throw
// gossamer::Error.
namespace gossamer {

struct SiteCommand {
  std::vector<std::string> words;  // the arguments after the command's name, without settings
  Options options;
  std::function<void(const std::string& line)> print;
};

// The settings and data with which a site would take part in a run, as `gossamer check` finds them.
struct TrialSiteSetup {
  Options options;  // resolved
  SiteData data;
};
// Sets a site up without joining the run, and throws if that fails. Empty for a site with its own loop.
using TrySiteSetup = std::function<TrialSiteSetup(const Options& given, const RunDescription& run)>;

void check_command(const SiteCommand& command, const TrySiteSetup& try_site);  // [ADDRESS]
void enrol_command(const SiteCommand& command);                                // DIR
void admit_command(const SiteCommand& command);                                // DIR [LINE]...
void revoke_command(const SiteCommand& command);                               // DIR K...
void audit_command(const SiteCommand& command);                                // FILE...

// Runs one of the five commands above by its name.
void run_site_command(const std::string& name, const SiteCommand& command, const TrySiteSetup& try_site);

}  // namespace gossamer
