#include "engine/site/commands.h"

namespace gossamer {

void run_site_command(const std::string& name, const SiteCommand& command, const TrySiteSetup& try_site) {
  const std::size_t words = command.words.size();
  if (name == "check" && words <= 1) return check_command(command, try_site);
  if (name == "enrol" && words == 1) return enrol_command(command);
  if (name == "admit" && words >= 1) return admit_command(command);
  if (name == "revoke" && words >= 2) return revoke_command(command);
  if (name == "audit" && words >= 1) return audit_command(command);
  throw ConfigError(name +
                    ": expected check [ADDRESS], enrol DIR, admit DIR [LINE], revoke DIR K, or audit FILE");
}

}  // namespace gossamer
