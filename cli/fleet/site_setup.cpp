#include "cli/fleet/site_setup.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>

#include "cli/fleet/site_model.h"
#include "cli/fleet/table_doubts.h"
#include "comms/zmq/zmq_socket.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "datasets/data_options.h"
#include "datasets/preparation/data_description.h"
#include "datasets/tables/feature_columns.h"
#include "engine/coordinators.h"
#include "engine/fleet/security.h"
#include "engine/settings/adoption.h"
#include "engine/settings/limits.h"

namespace gossamer {
namespace {

void check_client_id(const Options& options) {
  if (options.integer("client.id") < 0 && has_aggregator_tree(options))
    throw ConfigError(
        "client.id = -1: with topology.name = tree the id says which aggregator is a client's; give one");
}

void check_peer_address(const Options& options) {
  const std::string& listen = options.text("client.listen");
  check_reachable("client.listen", listen, "the other peers");
  if (!parse_zmq_address("client.listen", listen).loopback && options.text("security.clients").empty() &&
      !options.flag("security.insecure"))
    throw ConfigError("client.listen = " + listen +
                      ": listening beyond loopback needs security.key_file and security.clients, or "
                      "security.insecure = true");
}

// Checks that the site has a model.file if and only if the server has. A module is code, so it is never sent.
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

std::unique_ptr<Federation> set_up_with_run_settings(CommandLine line, const RunDescription& run) {
  const bool names_data = !line.options.text("data.path").empty() && !line.options.given("data.dataset");
  line.options = adopt_run_settings(line.options, run);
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
  check_site_matches_server(federation->options, *federation->initial->layout, run);
  check_client_id(federation->options);
  return federation;
}

// If `error` says that this site's table lacks the column which a setting of the server names, returns that
// setting. The caller may then drop it. Other errors do not justify that: without data.label, another column
// might pass for the label.
std::optional<std::string> setting_of_missing_column(const Error& error, const RunDescription& run,
                                                     const Options& given) {
  const std::string_view line = error.what();
  for (std::string key : {"data.label", "data.drop", "data.categorical", "data.client_column"}) {
    if (run.keys.contains(key) && !given.given(key) && line.starts_with(key + " = ")) return key;
  }
  return std::nullopt;
}

UsedColumns columns_read_by(const Federation& site) {
  if (!site.options.changed("site.policy") && !site.options.changed("site.record")) return std::nullopt;
  if (site.options.text("data.dataset") != "csv") return std::nullopt;
  const DataDescription table = describe_data(site.options, *site.data);
  // A table without a header has no names that the policy could check: the server could assign any.
  if (!table.form.has_header) return std::nullopt;
  std::vector<std::string> names = table.shape.names;
  for (std::string& name : names) name = parse_column(name).name;
  names.push_back(table.label);
  if (!table.client_column.empty()) names.push_back(table.client_column);
  return names;
}

// Returns whether only one column can be the label: the table has no spare column, and lacks no feature.
bool has_one_possible_label(const Federation& site) {
  const DataSource source = site.data->source();
  return source.misfits.spare_columns == 0 && !std::ranges::contains(source.form.features, -1);
}

}  // namespace

void check_own_settings(const Options& given) {
  if (are_peers(given)) check_peer_address(given);
  check_client_id(given);
  check_model_out_is_writable(given);
  const bool draws_digits = given.given("data.dataset") && given.text("data.dataset") == "digits";
  for (const std::string key : {"model.file", "data.path", "data.test_path", "distillation.teacher"}) {
    if (draws_digits && key.starts_with("data.")) continue;
    std::error_code error;
    if (!given.text(key).empty() && !std::filesystem::exists(given.text(key), error) && !error)
      throw FileError(key + " = " + given.text(key) + ": no such file or folder");
  }
}

std::string absolute_data_path(const Options& options) {
  return std::filesystem::absolute(data_path(options, options.text("data.dataset"))).lexically_normal();
}

SiteData data_of_site(const Federation& site, const Options& given, const RunDescription& run) {
  return {columns_read_by(site), doubts_about_table(site, given, run), absolute_data_path(site.options)};
}

std::unique_ptr<Federation> set_up_site(const CommandLine& line, const std::optional<RunDescription>& run) {
  if (!run) return std::make_unique<Federation>(line);
  if (run->tensors_only)
    throw ConfigError("server.connect = " + line.options.text("server.connect") +
                      ": that server knows only the tensors of its model, so a client needs a training loop "
                      "of its own (gossamer.h)");
  // Drop each of the server's settings that names a column which this site lacks, and try again. The table
  // may have the same features and classes in another layout.
  std::unique_ptr<Federation> site;
  std::string missing_label;
  for (RunDescription fitting = *run; !site;) {
    try {
      site = set_up_with_run_settings(line, fitting);
    } catch (const Error& error) {
      const auto key = setting_of_missing_column(error, fitting, line.options);
      if (!key && missing_label.empty()) throw;
      if (!key) break;
      if (*key == "data.label") {
        missing_label = error.what();
      } else {
        log_warning(
            *key + " = " + fitting.keys.at(*key) +
            " at the server: this site's table has no such column, so it goes without; give its own " + *key +
            " to be sure");
      }
      fitting.keys.erase(*key);
    }
  }
  if (!missing_label.empty() && !(site && has_one_possible_label(*site)))
    throw ConfigError(missing_label + "; give this site's own data.label");
  return site;
}

}  // namespace gossamer
