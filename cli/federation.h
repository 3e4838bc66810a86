#pragma once

#include <functional>
#include <memory>

#include "cli/run/program_run.h"
#include "datasets/data_options.h"
#include "datasets/dataset.h"
#include "models/files/model_description.h"
#include "models/models.h"

namespace gossamer {

// A run with the program's own data sets and models.
struct Federation : ProgramRun {
  // Resolves the configuration, sets the thread counts of libtorch, loads the data. Throws ConfigError and
  // FileError.
  explicit Federation(const CommandLine& line);
  // The same for a command that does not say who reads the data.
  Federation(const CommandLine& line, DataUser user);

  // Sets `model` and `initial`. The constructor does that, unless the model is cut into stages.
  void make_whole_model();
  // Sets `evaluate` from a function of the test examples, whose errors are in the model's units.
  void evaluate_by(std::function<Evaluation(const Parameters&)> evaluator);
  // Valid as long as `data`.
  std::function<std::int64_t(ClientId)> examples_of_clients() const {
    return std::bind_front(&FederatedData::examples, data.get());
  }
  // Prints the outcome, with warnings about the model and its file.
  void report(const RunResult& result) const;

  std::unique_ptr<FederatedData> data;
  // Has the initial values until the run begins, and is then shown the versions to evaluate or save.
  std::unique_ptr<Model> model;
  std::shared_ptr<Strategy> added_strategy;  // owns `strategy`; null without one
  bool has_data = true;                     // false in a server that reads none
  bool is_fill_given = false;               // data.fill, which is otherwise measured
  std::optional<FeatureKind> initial_kind;  // by model.initial; a server without data knows no other
  std::string initial_of_site;              // the model.initial that a client was given, and does not train from
  std::optional<PrivacyGuarantee> inherited;  // from a teacher, by distillation.public = data
};

// Settles data.standardize = shared as the clients would. A resumed run keeps its own scale.
void measure_shared_scale(Options& options, const FederatedData& data);

}  // namespace gossamer
