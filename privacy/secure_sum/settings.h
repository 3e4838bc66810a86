#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "core/options.h"
#include "core/registry.h"
#include "core/settings/run_kind.h"
#include "privacy/secure_sum/context.h"
#include "privacy/secure_sum/roster.h"

namespace gossamer::secure_sum {

// The settings of secure aggregation. All but `least_cohort` are the same in every process of a run.
struct Settings {
  Scheme scheme = Scheme::bonawitz;
  Threat threat = Threat::curious;  // `lying` exactly if there is a roster
  double colluding = 0;             // share of a cohort
  std::uint32_t least_colluding = 0;
  double lost = 0;                 // share of a cohort, in all steps together
  std::uint32_t least_cohort = 3;  // the smallest sum that this process accepts
  std::uint32_t bits = 32;

  std::uint32_t most_colluding_among(std::size_t clients) const;
  std::uint32_t most_lost_among(std::size_t clients) const;
  // Returns the server's terms for one sum. Fails if the ascending `cohort` is too small for the settings.
  Result<Context> context(std::uint64_t run, SumId id, std::vector<ClientId> cohort, Shape shape) const;
  // Returns the demands of a client or a second server.
  SiteRules rules(std::uint64_t run) const;
};

// Returns the settings if the run has_secure_aggregation(); otherwise nothing. Reads no file.
std::optional<Settings> settings_of(const Options& options);

// Reads the file of security.roster; null if that is not set. Throws FileError.
std::shared_ptr<const Roster> roster_of(const Options& options);

// Returns the key for which clients seal their seeds: security.second_server_key, or else the stand-in's.
// resolve() permits a stand-in only in a simulation, or to resume a run that had one. Throws FileError.
PublicKey second_server_key(const Options& options);
// Returns the secret of a second server inside the first one's process. It is public, and protects nothing.
Key stand_in_server_secret();

MethodGroup protocol_descriptions();
void add_options(OptionSchema& schema);

}  // namespace gossamer::secure_sum
