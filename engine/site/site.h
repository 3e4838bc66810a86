#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "comms/joining/run_description.h"
#include "comms/transport.h"
#include "core/options.h"
#include "engine/site/policy.h"

namespace gossamer {

struct Assignment;

// A way in which a site may read its table otherwise than the run means. The text is for the operator: it has
// names of the run's columns, and no value or count.
struct Doubt {
  std::string text;
  bool is_grave = false;
};

// What a site brings to a run.
struct SiteData {
  UsedColumns columns;
  std::vector<Doubt> doubts{};
};

// The settings site.* of a client: its policy, its record, and its wait for the next run. Without them it
// only asks the server. One thread at a time.
class Site {
 public:
  using Stop = std::function<bool()>;
  // A trial takes the same steps up to admit(), but writes no file and tells the server nothing.
  enum class Use : std::uint8_t { real, trial };

  // Throws ConfigError and FileError, before anything is sent.
  explicit Site(Options given, Use use = Use::real);

  const Options& given() const noexcept { return given_; }
  bool stays() const { return given_.flag("site.stay"); }
  // Like ask_server(). A site that stays waits without a limit. After a failure it first pauses, each time
  // longer.
  std::optional<RunDescription> next_run(const Stop& stop, bool skips_ended_run = false);
  // Logs why the site could not take part in that run, unless that is failure() already.
  void fail(const Error& error);
  // The last failure since the server has started; empty if there was none.
  const std::string& failure() const noexcept { return failure_; }

  // Before data is read, so that a refusal does not tell whether a column exists. Throws like admit() and
  // adopt().
  void check_description(const RunDescription& run);
  // Tells the server that the site's settings, data or model have failed with this error, but only the name
  // of the setting. Nothing is told if the run or the site's policy is private.
  void report_failed_setup(const RunDescription& run, const Error& error);
  // Checks the resolved options against the policy, and may tighten them. A refusal is told to the server,
  // and thrown as PolicyRefusal. Throws ConfigError if a policy or a record cannot cover the run.
  void admit(Options& options, const RunDescription& run, const SiteData& data);
  // After admit(): the connection to the server, behind the record. This outlives it.
  std::unique_ptr<Transport> recorded(std::unique_ptr<Transport> connection);
  // For SessionSettings::opened.
  void note_work(const Assignment& work);

  const SitePolicy& policy() const noexcept { return policy_; }

 private:
  class Recorded;

  void refuse(const std::string& id, const PolicyRefusal& refusal);
  void choose_state_folder(Options& options, const RunDescription& run);
  void record_joining(const Options& options, const RunDescription& run, const UsedColumns& columns);
  void report(const std::vector<Doubt>& doubts, bool tells_server);
  void warn_of_target() const;
  void tell_server(std::uint64_t notice, const std::string& text) const;

  Options given_;
  Use use_;
  SitePolicy policy_;
  Spending spent_;
  std::optional<RecordWriter> record_;
  std::string start_;  // the kStartIdKey of the last run
  std::string failure_;
  bool has_failed_ = false;  // since next_run()
  std::chrono::milliseconds pause_{0};

  // Of the admitted run:
  std::string id_;
  RecordLine noise_;
  double delta_ = 0;
  std::vector<TensorSpec> tensors_;
  bool has_narrow_models_ = false;
  std::pair<Round, std::string> trained_;  // the last training, and the hash of its model
};

// Not in private runs and secure sums, in which the server learns nothing of a single site's table.
bool may_report_doubts(const Options& options);
// Empty if the description has none.
std::string id_in(const RunDescription& run, const char* key);

}  // namespace gossamer
