#include "cli/fleet/site_setup.h"

#include <filesystem>
#include <string>
#include <string_view>

#include "cli/fleet/site_model.h"
#include "client/datasets/feature_columns.h"
#include "client/datasets/preparation/data_description.h"
#include "core/error.h"
#include "core/logging.h"
#include "engine/adoption.h"

namespace gossamer {
namespace {

// A module is code, so it never travels.
void check_site_module(const Options& adopted) {
  const std::string& file = adopted.text("model.file");
  const std::string& theirs = adopted.text("model.file_checksum");
  if (file.empty() == theirs.empty()) return;
  if (file.empty())
    throw ConfigError("model.file is missing: the server trains a module with checksum " + theirs +
                      ", and code is never sent; give this site's copy of it");
  throw ConfigError("model.file = " + file + " here, model.name = " + adopted.text("model.name") +
                    " at the server; leave it out");
}

std::unique_ptr<Federation> under_description(CommandLine line, const RunDescription& run) {
  const bool names_data = !line.options.text("data.path").empty() && !line.options.given("data.dataset");
  line.options = adopt(line.options, run);
  if (names_data && line.options.text("data.dataset") == "digits")
    throw ConfigError("data.path = " + line.options.text("data.path") +
                      " here, data.dataset = digits at the server, which reads no file; give the server "
                      "its data.dataset, or leave data.path out");
  check_site_module(line.options);
  auto federation = std::make_unique<Federation>(line);
  const std::string& ours = federation->options.text("model.file_checksum");
  if (const std::string& theirs = line.options.text("model.file_checksum"); ours != theirs)
    throw ConfigError("model.file = " + line.options.text("model.file") + ": a module with checksum " + ours +
                      " here, " + theirs + " at the server; give a copy of the server's, at any path");
  check_agreement(federation->options, *federation->initial->layout, run);
  return federation;
}

// The adopted key that names a column which this site's table lacks, if `error` says so. Other errors say
// nothing of the layout: without data.label, another column might pass for the label.
std::optional<std::string> missing_column_key(const ConfigError& error, const RunDescription& run,
                                              const Options& given) {
  const std::string_view line = error.what();
  for (std::string key : {"data.label", "data.drop", "data.categorical", "data.client_column"}) {
    if (run.keys.contains(key) && !given.given(key) && line.starts_with(key + " = ")) return key;
  }
  return std::nullopt;
}

}  // namespace

void check_site_files(const Options& given) {
  check_model_out(given);
  const bool draws_digits = given.given("data.dataset") && given.text("data.dataset") == "digits";
  for (const std::string key : {"model.file", "data.path", "data.test_path", "distillation.teacher"}) {
    if (draws_digits && key.starts_with("data.")) continue;
    std::error_code error;
    if (!given.text(key).empty() && !std::filesystem::exists(given.text(key), error) && !error)
      throw FileError(key + " = " + given.text(key) + ": no such file or folder");
  }
}

UsedColumns columns_read_by(const Federation& site) {
  if (!site.options.changed("site.policy") && !site.options.changed("site.record")) return std::nullopt;
  if (site.options.text("data.dataset") != "csv") return std::nullopt;
  const DataDescription table = describe_data(site.options, *site.data);
  // Without a header, the server could give any column any name.
  if (!table.form.has_header) return std::nullopt;
  std::vector<std::string> names = table.shape.names;
  for (std::string& name : names) name = parse_column(name).name;
  names.push_back(table.label);
  if (!table.client_column.empty()) names.push_back(table.client_column);
  return names;
}

std::unique_ptr<Federation> set_up_site(const CommandLine& line, const std::optional<RunDescription>& run) {
  if (!run) return std::make_unique<Federation>(line);
  if (run->tensors_only)
    throw ConfigError("server.connect = " + line.options.text("server.connect") +
                      ": that server knows only the tensors of its model, so a client needs a training loop "
                      "of its own (gossamer.h)");
  // A site's table may have the run's features and classes under another layout than the server's.
  for (RunDescription fitting = *run;;) {
    try {
      return under_description(line, fitting);
    } catch (const ConfigError& error) {
      const auto key = missing_column_key(error, fitting, line.options);
      if (!key) throw;
      log_warning(*key + " = " + fitting.keys.at(*key) +
                  " at the server: this site's table has no such column, so it goes without; give its own " +
                  *key + " to be sure");
      fitting.keys.erase(*key);
    }
  }
}

}  // namespace gossamer
