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
  std::vector<std::string> reasons;  // why a column is left out, per column
  std::size_t label = 0;
  std::string label_reason{};  // why that column is the label; empty if the user has named it
  std::optional<std::size_t> site{};
};

// Guesses the columns' roles from names and values, and honours data.label, data.drop, data.categorical,
// data.columns and data.client_column. If `files_are_sites`, no column names the site. `file` is for
// messages. Throws ConfigError for an unknown column, and FileError if no label or feature is found.
ColumnRoles assign_roles(const TableProfile& table, const Options& given, bool files_are_sites,
                         const std::string& file);

// Returns whether a column seems to have quantities, but with units, signs or stray words.
bool has_unreadable_numbers(const ColumnProfile& column);

// Returns whether a label column has classes, as opposed to a quantity.
bool is_class_label(const ColumnProfile& column);

}  // namespace gossamer::init
