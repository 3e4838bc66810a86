#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// Declares the keys that data sets share: data.path, data.clients, data.partition and its parameters, ...
// data.dataset and the keys of single data sets come with add_methods(schema, datasets().describe()). Data
// sets also read run.seed.
void add_data_options(OptionSchema& schema);

// Who uses a data set: a process for all clients, the one client of a process, or its server.
enum class DataUser { all_clients, client, server };

// Each throws ConfigError for settings that do not fit the data set.
void check_target(const Options& options);
void check_test_examples(const Options& options);

// Throws ConfigError if the server is to evaluate, and no example is held out.
void check_tested(const Options& options, const FederatedData& data);

// Whether the data says who made which examples.
bool has_natural_clients(const Options& options);

// The part of a data set without test examples that is held out.
double test_fraction(const Options& options);

// data.target = number: whether labels are numbers and not classes.
bool has_numbers(const Options& options);

// data.classes: the names of the classes, or how many there are.
struct Classes {
  std::int64_t count = 0;  // 0: as many as the data has
  std::vector<std::string> names{};
};
Classes chosen_classes(const Options& options);
// Throws ConfigError for a text that is no number of classes.
std::int64_t parse_class_count(const std::string& text);
// The number of classes of data whose labels are integers up to `most`. Throws ConfigError if they are beyond
// data.classes.
std::int64_t count_classes(const Options& options, const std::string& dataset, std::int64_t most);

// The folder (or file) that holds the data set `name`: data.path, else $GOSSAMER_DATA/<name>, else
// ./data/<name>. It need not exist.
std::filesystem::path data_path(const Options& options, std::string_view name);

}  // namespace gossamer
