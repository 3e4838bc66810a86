#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "datasets/labelled_data.h"
#include "datasets/preparation/preparation.h"
#include "datasets/tables/missing.h"

namespace gossamer {

// All that is needed to read new examples for a trained model, without the training files.
struct DataDescription {
  // The shape of the raw examples. shape.names lists the columns, if they have names or categories;
  // shape.class_names is empty if classes are numbers; shape.fill is unused, see `preparation`.
  ExampleShape shape;
  Preparation preparation{};
  MissingRule missing = MissingRule::refuse;
  std::string offsets{};  // data.offsets
  // The remaining members apply to tables only.
  TableForm form{};
  std::string label{};          // name or number of the label column; empty: found as in training
  std::string client_column{};  // data.client_column
  std::string merges{};         // data.merge_classes
};

// Describes the data of `client`, or data.test() if it is not set. They differ only if each site fills or
// scales by its own rows. `options` must have been through make_dataset().
DataDescription describe_data(const Options& options, const FederatedData& data,
                              std::optional<ClientId> client = std::nullopt);

// Returns the description that reading a table needs. Without source.form, the settings locate the columns.
DataDescription describe_table(const Options& options, ExampleShape shape, const DataSource& source);

// Throws FileError, prefixed with `file`, if a description read from that file is inconsistent.
void check_description(const DataDescription& description, const std::string& file);

// Throws ConfigError unless this value of data.offsets fits examples of this shape.
void check_offsets(const std::string& offsets, const ExampleShape& shape);

// Reads one example per row of a table, which needs no labels; a row of empty fields counts. The result is
// not yet prepared(): missing values are NaN. Throws FileError, and ConfigError if a column is missing.
std::shared_ptr<const ExampleSet> read_new_rows(const DataDescription& description,
                                                const std::filesystem::path& file);

// Reads a labelled table, or a folder with one per site; not yet prepared(). `owners` and `owner_names` are
// set for several files, or if the table has a client column. Throws like read_new_rows().
LabelledExamples read_test_rows(const DataDescription& description, const std::filesystem::path& place);

}  // namespace gossamer
