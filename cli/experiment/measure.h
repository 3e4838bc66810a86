#pragma once

// The one number that a claim, a table or a search takes from a run.
#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace gossamer::experiment {

struct Measure {
  enum class Kind {
    last,    // "final test_accuracy"
    best,    // "best test_loss", "best test_loss until time 15"
    mean,    // "mean staleness_mean"
    total,   // "total bytes_up"
    needed,  // "time to 97%"
  };

  std::string text;
  Kind kind = Kind::last;
  std::string field = "test_accuracy";
  std::string clock{};  // round, time, bytes, bytes_up or samples: what `needed` and "until" count
  double bound = 0;     // the accuracy to reach, or the limit after "until"

  bool lower_is_better() const;
  bool is_percent() const;
  // Returns the value of a run that has diverged or never reached the accuracy: minus or plus infinity.
  double worst() const;
};

// Parses a text such as "final test_accuracy", but does not check the field's name. Throws ConfigError.
Measure parse_measure(const std::string& text);

// The numbers of a run's metrics.jsonl; NaN for null.
struct History {
  std::map<std::string, std::vector<double>> columns{};
  bool diverged = false;
  bool between_peers = false;  // the run has no server, so received bytes repeat the sent ones
};

// Reads a run's metrics.jsonl. Throws FileError.
History read_history(const std::filesystem::path& metrics_file);

// Returns the measure's value for a run; NaN if the run has not recorded the field.
double measure_value(const Measure& measure, const History& history);

}  // namespace gossamer::experiment
