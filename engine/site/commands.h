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
  std::vector<std::string> words;  // after the command's name, without settings
  Options options;
  std::function<void(const std::string& line)> print;
};

// A site as it would take part in the run. Throws if it cannot.
struct TriedSite {
  Options options;  // resolved
  SiteData data;
};
// Empty for a site with a loop of its own.
using TrySite = std::function<TriedSite(const Options& given, const RunDescription& run)>;

void check_command(const SiteCommand& command, const TrySite& try_site);  // [ADDRESS]
void enrol_command(const SiteCommand& command);                           // DIR
void admit_command(const SiteCommand& command);                           // DIR [LINE]...
void revoke_command(const SiteCommand& command);                          // DIR K...
void audit_command(const SiteCommand& command);                           // FILE...

// One of the five, by its name.
void run_site_command(const std::string& name, const SiteCommand& command, const TrySite& try_site);

}  // namespace gossamer
