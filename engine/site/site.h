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
#include "engine/site/budget.h"
#include "engine/site/policy.h"

namespace gossamer {

struct Assignment;

// A warning that a site may read its table differently than the run intends. The text is for the server's
// operator: it may name the run's columns, but has no value or count.
struct TableDoubt {
  std::string text;
  bool is_grave = false;
};

// The columns that a site would use in a run, and the warnings about its table.
struct SiteData {
  UsedColumns columns;
  std::vector<TableDoubt> doubts{};
  std::string path{};  // absolute; empty for a loop
};

// Implements a client's site.* settings: its policy, its record, and its wait for the next run. Without them
// it only asks the server for the run. Not thread-safe.
class Site {
 public:
  using StopRequested = std::function<bool()>;
  // A trial takes the same steps up to admit(), but writes no file and tells the server nothing.
  enum class Use : std::uint8_t { real, trial };

  // Throws ConfigError and FileError, before anything is sent.
  explicit Site(Options given, Use use = Use::real);

  const Options& given() const noexcept { return given_; }
  bool stays() const { return given_.flag("site.stay"); }
  // Asks for the next run like fetch_run_description(), with site.stay without a time limit. After a failure
  // it first backs off, each time longer.
  std::optional<RunDescription> next_run(const StopRequested& stop, bool skips_ended_run = false);
  // Notes why the site could not take part in the run, and logs the error unless it equals failure().
  void fail(const Error& error);
  // Returns the message of the last failure since the server's start; empty if there was none.
  const std::string& failure() const noexcept { return failure_; }

  // Checks the run against the policy before data is read, so that a refusal does not reveal whether a column
  // exists. Throws like admit() and adopt_run_settings().
  void check_description(const RunDescription& run);
  // Tells the server that the site's settings, data or model have failed, and sends only the name of the
  // error's setting. Sends nothing if the run or the site's policy is private, unless no data was read yet.
  void report_failed_setup(const RunDescription& run, const Error& error);
  // Checks the resolved options against the policy, and may tighten them. A refusal is told to the server,
  // and thrown as PolicyRefusal. Throws ConfigError if a policy or a record cannot cover the run.
  void admit(Options& options, const RunDescription& run, const SiteData& data);
  // Opens the site's budget for a private run, and refuses like admit(), which calls it.
  void open_budget(Options& options, const RunDescription& run, const std::string& data_path);
  // Wraps the server connection so that its frames are recorded. Call after admit(); this must outlive it.
  std::unique_ptr<Transport> recorded(std::unique_ptr<Transport> connection);
  // Notes the hash of the model that `work` trains on, for the record. Call from SessionSettings::opened.
  void note_work(const Assignment& work);

  const SitePolicy& policy() const noexcept { return policy_; }

 private:
  class Recorded;

  void report_refusal(const RunDescription& run, const Error& error);
  void refuse(const std::string& id, const PolicyRefusal& refusal);
  void choose_state_folder(Options& options, const RunDescription& run);
  void record_joining(const Options& options, const RunDescription& run, const UsedColumns& columns);
  void report_doubts(const std::vector<TableDoubt>& doubts, bool tells_server);
  void send_notice(std::uint64_t notice, const std::string& text) const;

  Options given_;
  Use use_;
  SitePolicy policy_;
  PrivacySpending spent_;
  std::optional<SiteBudget> budget_;
  std::optional<RecordWriter> record_;
  std::string start_;  // the kStartIdKey of the last run
  std::string failure_;
  bool may_have_read_data_ = false;  // check_description() has passed
  bool has_failed_ = false;          // fail() was called since next_run()
  std::chrono::milliseconds pause_{0};

  // The following members describe the admitted run.
  std::string id_;
  RecordLine noise_;
  double delta_ = 0;
  std::vector<TensorSpec> tensors_;
  bool has_narrow_models_ = false;
  std::pair<Round, std::string> trained_;  // the round of the last training, and the hash of its model
};

// Returns false for private runs and secure aggregation, whose server must not learn of one site's table.
bool may_report_doubts(const Options& options);
// Returns the entry `key` of the description, such as kRunIdKey; empty if there is none.
std::string run_description_entry(const RunDescription& run, const char* key);

}  // namespace gossamer
