#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "comms/run_description.h"
#include "comms/transport.h"
#include "core/options.h"
#include "engine/site/policy.h"

namespace gossamer {

struct Assignment;

// The settings site.* of a client: its policy, its record, and its wait for the next run. Without them it
// only asks the server. One thread at a time.
class Site {
 public:
  using Stop = std::function<bool()>;

  // Throws ConfigError and FileError, before anything is sent.
  explicit Site(Options given);

  const Options& given() const noexcept { return given_; }
  bool stays() const { return given_.flag("site.stay"); }
  // Like ask_server(). A site that stays waits without a limit, and skips runs that it has declined.
  std::optional<RunDescription> next_run(const Stop& stop, bool skips_ended_run = false);
  void decline(const RunDescription& run);
  // Each pause is longer, until a run is admitted that the site has not been in.
  void pause(const Stop& stop);

  // Before data is read, so that a refusal does not tell whether a column exists. Throws like admit().
  void check_named_columns(const RunDescription& run);
  // Checks the resolved options against the policy, and may tighten them. A refusal is told to the server,
  // and thrown as PolicyRefusal. Throws ConfigError if a policy or a record cannot cover the run.
  void admit(Options& options, const RunDescription& run, const UsedColumns& columns);
  // After admit(): the connection to the server, behind the record. This outlives it.
  std::unique_ptr<Transport> recorded(std::unique_ptr<Transport> connection);
  // For SessionSettings::opened.
  void note_work(const Assignment& work);

  const SitePolicy& policy() const noexcept { return policy_; }

 private:
  class Recorded;

  void refuse(const std::string& id, const PolicyRefusal& refusal);

  Options given_;
  SitePolicy policy_;
  Spending spent_;
  std::optional<RecordWriter> record_;
  std::string declined_;  // a kStartIdKey
  std::chrono::milliseconds pause_{0};

  // Of the admitted run:
  std::string id_;
  RecordLine noise_;
  double delta_ = 0;
  std::vector<TensorSpec> tensors_;
  bool has_narrow_models_ = false;
  std::pair<Round, std::string> trained_;  // the last training, and the hash of its model
};

// Throws ConfigError if the settings site.* cannot cover this run.
void check_site_settings(const Options& options, const RunDescription& run);
// Empty if the description has none.
std::string id_in(const RunDescription& run, const char* key);

}  // namespace gossamer
