#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/datasets/labelled_data.h"
#include "client/datasets/preparation/preparation.h"
#include "client/datasets/tables/missing.h"

namespace gossamer {

// All that is needed to read new examples for a trained model, without the training files.
struct DataDescription {
  // The examples as files have them. `names`: the columns with their categories, if they have names or
  // categories; `class_names`: empty if classes are numbers; `fill` is unused, see `preparation`.
  ExampleShape shape;
  Preparation preparation{};
  MissingRule missing = MissingRule::refuse;
  // Tables only:
  TableForm form{};
  std::string label{};          // name or number of the column; empty: found as in training
  std::string client_column{};  // data.client_column
  std::string merges{};         // data.merge_classes
};

// Describes the data of `client`, or without one that of data.test(). They differ only if each site fills or
// scales by its own rows. `options` went through make_dataset().
DataDescription describe_data(const Options& options, const FederatedData& data,
                              std::optional<ClientId> client = std::nullopt);

// The part of it that reading needs. If `source` has no form, the configuration says where columns stand.
DataDescription describe_table(const Options& options, ExampleShape shape, const DataSource& source);

// Throws FileError, which begins with `file`, unless the parts of a description from that file fit together.
void check_description(const DataDescription& description, const std::string& file);

// One example per row of a table, which needs no labels; a row of empty fields counts. Not yet prepared():
// missing values are NaN. Throws FileError, and ConfigError if a column is missing.
std::shared_ptr<const ExampleSet> read_new_rows(const DataDescription& description,
                                                const std::filesystem::path& file);

// The rows of a table with labels, or of a folder with one per site; not yet prepared(). `owners` and
// `owner_names` are set for several files, or if the table has the column of clients. Throws as above.
LabelledExamples read_test_rows(const DataDescription& description, const std::filesystem::path& place);

}  // namespace gossamer
