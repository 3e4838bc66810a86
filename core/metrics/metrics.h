#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/files.h"
#include "core/metrics/measures.h"
#include "core/metrics/named_metrics.h"
#include "core/metrics/time_spent.h"
#include "core/types.h"

namespace gossamer {

// Modelled joules of all devices together (energy.modelled).
struct Energy {
  double computing_j = 0, radio_j = 0, waiting_j = 0;

  bool operator==(const Energy&) const = default;
};

// Each site's own values of named metrics.
using SiteMetrics = std::map<ClientId, std::map<std::string, double>>;

// What one round did: a line of metrics.jsonl. Bytes, clients and samples are of this round alone.
struct RoundMetrics {
  Round round = 0;
  Seconds time_s = 0;                   // since the start of the run, on the clock that `clock` names
  double wall_s = 0;                    // since the start of the run, over all its resumptions
  std::optional<double> test_accuracy;  // 0 .. 1; none where the round was not evaluated
  std::optional<double> test_loss;
  double train_loss = 0;
  std::int64_t clients = 0;   // whose updates went into the round
  std::int64_t dropped = 0;   // asked, but gone or too late
  std::int64_t rejected = 0;  // answered with an update that was refused
  std::int64_t shortened = 0;  // outliers among the updates that count
  std::uint64_t bytes_up = 0;
  std::uint64_t bytes_down = 0;
  std::uint64_t bytes_control = 0;
  double staleness_mean = 0;  // rounds
  std::int64_t staleness_max = 0;
  std::optional<double> epsilon;  // spent so far; none without a privacy mechanism
  // Of the updates, those that the server had to clip again; none where it does not clip.
  std::optional<std::int64_t> reclipped;
  std::optional<double> clip_norm;  // of the updates, where the server chooses it
  std::int64_t samples = 0;         // examples processed, counting repeats
  // Peers with models of their own: root of the mean square distance from their mean, where it is evaluated.
  std::optional<double> consensus_distance;
  std::string clock = "virtual";  // or "wall"
  std::optional<double> rss_mb;  // resident memory of the recording process at the round's end, in 10^6 bytes
  std::string compression;       // by which the updates travelled, where the server chooses; else empty
  // With server.evaluate = clients: each on its own test examples. test_accuracy is that of all together.
  std::map<ClientId, double> client_accuracy;
  Measures measures{};                // without accuracy and loss, which are above: see measures_of()
  std::vector<SiteMeasures> sites{};  // with server.evaluate = clients; in JSON only up to kMostWrittenSites
  std::int64_t absent_clients = 0;    // that should have evaluated the model, and did not
  std::optional<Energy> energy{};
  NamedMetrics named{};  // reported with the updates; JSON has the means, which are read back with weight 1
  // lbfgs and conjugate_gradient: the largest magnitude in the mean gradient at the round's new model, and the
  // round's exchanges, those of its line search included.
  std::optional<double> gradient_max{};
  std::optional<std::int64_t> exchanges{};
  NamedMetrics test_named{};  // reported with the evaluation, and stored like `named`
  // With secure aggregation: the round's sums that were given up.
  std::optional<std::int64_t> sums_given_up{};
  std::optional<double> epsilon_outsiders{};  // SpentEpsilons::outsiders
  std::optional<double> sparsity{};           // with pruning: the pruned share of the model's parameters
  SiteMetrics site_named{}, site_test_named{};  // empty under secure aggregation
  std::optional<double> learning_rate{};        // client.lr, by its schedule
  std::optional<TimeSpent> seconds{};           // the mean over the processes at work, if they report it
  std::vector<ClientId> stopped_early{};        // late peers among backup workers

  static constexpr std::size_t kMostWrittenSites = 32;

  bool is_evaluated() const noexcept { return test_accuracy || test_loss || !test_named.empty(); }
  bool operator==(const RoundMetrics&) const = default;
};

// What a run came to: summary.json.
// What a client did wrong, or why it was lost.
struct ClientFault {
  std::string client;  // for people: "client 3"
  Round round = 0;
  std::string reason;

  bool operator==(const ClientFault&) const = default;
};

struct RunSummary {
  std::int64_t rounds = 0;
  std::optional<double> final_test_accuracy;  // of the last round that was evaluated
  std::optional<double> best_test_accuracy;
  // Where the best-so-far accuracy reaches the target, linear between evaluations (McMahan et al. 2016);
  // none without a target or where it was not reached.
  std::optional<double> rounds_to_target;
  std::uint64_t bytes_up = 0;  // totals of the run
  std::uint64_t bytes_down = 0;
  std::uint64_t bytes_control = 0;
  double time_s = 0;
  double wall_s = 0;
  double samples_per_s = 0;  // samples of all rounds over wall_s
  double peak_rss_mb = 0;    // of this process, in 10^6 bytes
  double spilled_mb = 0;     // of clients' states, written to a file for want of memory, in 10^6 bytes
  std::optional<double> epsilon;
  std::optional<std::int64_t> insecure_seed;  // of noise that is therefore no protection
  std::string compression;                    // that of the last round, where the server chose it; else empty
  std::map<ClientId, double> client_accuracy;  // of the last round that was evaluated by clients
  std::vector<ClientFault> faults;             // the first kMostFaults of the run
  std::string model_sha256;
  std::string stopped_by;
  std::map<std::string, std::string> not_covered{};  // by epsilon: names of privacy.not_covered, explained
  Measures final_measures{};  // from the last evaluation, without accuracy: see measures_of()
  std::vector<SiteMeasures> sites{};  // of the last round that was evaluated by clients
  std::string metric = "accuracy";    // run.metric; r2 in place of accuracy for numbers
  std::optional<Round> best_round{};  // of best_model.pt
  std::optional<double> best_metric{};
  std::optional<Energy> energy{};
  std::vector<std::string> advisory_keys{};  // a foreign loop need not have followed them
  NamedMetrics final_named{};                // RoundMetrics::test_named of the last evaluation
  std::optional<std::int64_t> sums_given_up{};  // with secure aggregation
  std::optional<double> epsilon_outsiders{};    // SpentEpsilons::outsiders
  std::optional<TimeSpent> seconds{};           // of all rounds
  std::vector<ProcessTimes> processes{};        // since the last resumption
  std::string straggler{};                      // the name of one of them, or empty

  static constexpr std::size_t kMostFaults = 100;

  bool operator==(const RunSummary&) const = default;
};

// All measures of a round, or of a run's last evaluation. For numbers the accuracy is not set: it is r2.
Measures measures_of(const RoundMetrics& metrics);
Measures measures_of(const RunSummary& summary);
// Sets test_accuracy, test_loss, measures and test_named.
void set_measures(RoundMetrics& metrics, const Evaluation& evaluation);

// One JSON object on one line, keys in the order of docs/reference.md. What does not apply, or is not
// finite (the loss of a run that diverged), is null.
std::string to_json(const RoundMetrics& metrics);
std::string to_json(const RunSummary& summary);
// Throw FileError on anything but such an object; unknown keys are ignored. A null train_loss is NaN.
RoundMetrics round_from_json(std::string_view json);
RunSummary summary_from_json(std::string_view json);

// The rounds of a metrics.jsonl. A last line without its end (the process died) is left out; any other
// fault throws FileError with file and line.
std::vector<RoundMetrics> read_metrics(const std::filesystem::path& path);

// The largest resident memory of this process so far, in 10^6 bytes.
double peak_rss_mb();
// Its resident memory now, in 10^6 bytes; none where the system does not say.
std::optional<double> resident_mb();

// Keeps a run's history: each round goes to metrics.jsonl at once, totals are kept for the summary. Its
// memory does not grow with the rounds. Not thread-safe.
class RunRecorder {
 public:
  // A new run: metrics.jsonl starts empty. `target_accuracy`: 0 .. 1, none without a target.
  RunRecorder(const std::filesystem::path& metrics_file, std::optional<double> target_accuracy);
  // Goes on where state() was taken: rounds after it are cut from metrics.jsonl, the totals are the same.
  // Throws FileError on a state that is none.
  static RunRecorder resume(const std::filesystem::path& metrics_file, std::optional<double> target_accuracy,
                            std::string_view state);

  // Rounds come in order. Throws RunError where the line cannot be written.
  void add(const RoundMetrics& metrics);
  // Counts the last round's evaluation for the summary, and writes no line.
  void follow_evaluation(const RoundMetrics& metrics);
  // Writes the evaluation of the initial model as round 0, which counts for no total, best value or target.
  void add_initial(const RoundMetrics& metrics);
  void note(ClientFault fault);
  RunSummary summary(std::string model_sha256, std::string stopped_by) const;
  // For a checkpoint.
  std::string state() const;
  // Returns once all rounds are on disk. Throws RunError.
  void sync() { file_.sync(); }

  Round last_round() const noexcept { return last_round_; }
  std::int64_t sums_given_up() const noexcept { return totals_.sums_given_up.value_or(0); }
  // The best of the evaluations so far; not set before the first.
  const std::optional<double>& best_accuracy() const noexcept { return totals_.best_test_accuracy; }
  // When that was reached. Where a resumed run has lost its metrics.jsonl: when it was resumed.
  Round best_round() const noexcept { return best_round_; }
  // Of the last round: what a resumed run's clocks start from.
  Seconds time_s() const noexcept { return totals_.time_s; }
  double wall_s() const noexcept { return totals_.wall_s; }

 private:
  RunRecorder(AppendFile file, std::optional<double> target_accuracy);
  void follow_accuracy(Round round, double accuracy);
  void follow_again(const std::vector<RoundMetrics>& history);

  AppendFile file_;
  std::optional<double> target_accuracy_;
  Round last_round_ = 0;
  Round last_evaluated_ = 0;
  Round best_round_ = 0;
  std::int64_t samples_ = 0;
  RunSummary totals_;  // without what only the end knows
};

}  // namespace gossamer
