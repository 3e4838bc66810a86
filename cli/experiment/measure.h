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
  std::string clock{};  // round, time, bytes, bytes_up or samples: of `needed`, and after "until"
  double bound = 0;     // the accuracy to reach, or the end on that clock

  bool lower_is_better() const;
  bool is_percent() const;
  // Minus or plus infinity: the value of a run that has diverged, or has never reached the accuracy.
  double worst() const;
};

// Throws ConfigError. The field is not checked.
Measure parse_measure(const std::string& text);

// The numbers of a run's metrics.jsonl; NaN for null.
struct History {
  std::map<std::string, std::vector<double>> columns{};
  bool diverged = false;
  bool between_peers = false;  // received bytes are the sent ones
};

// Throws FileError.
History read_history(const std::filesystem::path& metrics_file);

// NaN if the run has not recorded the field.
double measured(const Measure& measure, const History& history);

}  // namespace gossamer::experiment
