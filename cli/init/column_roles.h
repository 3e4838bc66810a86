#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "cli/init/table_profile.h"
#include "core/options.h"

namespace gossamer::init {

enum class Role { number, categories, label, site, left_out };

// The use of each column of a table.
struct ColumnRoles {
  std::vector<Role> roles;
  std::vector<std::string> reasons;  // for those that are left out
  std::size_t label = 0;
  std::string label_reason{};  // empty if the user has named the label
  std::optional<std::size_t> site{};
};

// Guesses from names and values, within data.label, data.drop, data.categorical, data.columns and
// data.client_column of `given`. `files_are_sites`: no column is needed for that. `file` is for messages.
// Throws ConfigError for a column that the table lacks, and FileError if no label or feature is found.
ColumnRoles assign_roles(const TableProfile& table, const Options& given, bool files_are_sites,
                         const std::string& file);

// Whether a column seems to have quantities, but with units, signs or stray words.
bool has_unreadable_numbers(const ColumnProfile& column);

// Whether a label column has classes, as opposed to a quantity.
bool has_classes(const ColumnProfile& column);

}  // namespace gossamer::init
