// gossamer init: from a data file or folder to a configuration that trains on it.
#include <algorithm>
#include <cctype>
#include <exception>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cli/commands.h"
#include "cli/flags.h"
#include "cli/init/module_trial.h"
#include "cli/init/settings.h"
#include "cli/run/initial_model.h"
#include "client/trainers/federated_model.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/settings/derived_values.h"
#include "core/settings/run_kind.h"
#include "core/text/printable.h"
#include "datasets/data_options.h"
#include "engine/defaults/data.h"
#include "engine/settings/configuration.h"
#include "engine/settings/given_settings.h"

namespace gossamer::init {
namespace {

namespace fs = std::filesystem;

bool needs_no_quotes(unsigned char c) {
  return std::isalnum(c) != 0 || c >= 0x80 || c == '_' || c == '-' || c == '.';
}

// Returns a name for the run: that of the folder, or of the file without its extensions.
std::string run_name_from_path(const fs::path& place) {
  fs::path path = fs::absolute(place).lexically_normal();
  if (!path.has_filename()) path = path.parent_path();
  if (fs::is_regular_file(path)) path = (path.extension() == ".gz" ? path.stem() : path).stem();
  std::string name = printable(path.filename().string());
  std::ranges::replace_if(
      name, [](unsigned char c) { return !needs_no_quotes(c); }, '_');
  name.erase(0, name.find_first_not_of("-."));
  return name.empty() ? "data" : name;
}

std::string quote_for_shell(const std::string& path) {
  std::string word = printable(path.starts_with('-') ? "./" + path : path);
  if (std::ranges::all_of(word, [](unsigned char c) { return needs_no_quotes(c) || c == '/'; })) return word;
  std::string quoted = "'";
  for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + '\'';
}

void check_init_arguments(const CommandLine& line, const std::string& place) {
  const Options& given = line.options;
  check_given_once(line, {"private", "rows"});
  const bool is_private = line.extra.contains("private");
  if (!is_private && line.extra.contains("rows"))
    throw ConfigError("--rows = " + line.extra.at("rows") + ": only used with --private; leave it out");
  if (!is_private && is_private_run(given))
    throw ConfigError("privacy.mechanism = " + given.text("privacy.mechanism") +
                      ": gossamer init copies classes and categories from the data without noise; give "
                      "--private EPSILON instead");
  if (given.given("data.path") && given.text("data.path") != place)
    throw ConfigError("data.path = " + given.text("data.path") + ": gossamer init sets it to " + place +
                      "; leave it out");
}

void name_run(Draft& draft, const std::string& place) {
  const std::string path = draft.options().text("data.path");
  draft.guess("run.name", run_name_from_path(fs::is_directory(path) ? path : place));
}

Options configure_from_data(Draft& draft, const std::string& place) {
  choose_data_settings(draft);
  Options loaded = draft.options();
  name_run(draft, place);
  // The data is read as a run reads it, so a file that a run would refuse is refused now.
  std::unique_ptr<FederatedData> data = make_dataset(loaded);
  if (choose_offsets(loaded, *data)) {
    draft.guess("data.offsets", loaded.text("data.offsets"),
                "Subtracted first, since floats would lose the differences.");
    data.reset();
    data = make_dataset(loaded = draft.options());
  }
  data = with_labels_of_module(loaded, std::move(data));
  choose_training_settings(draft, loaded, *data);
  Options options = draft.resolve(loaded);
  try_model_gradient(options, *data, /*has_examples=*/true);
  return options;
}

// Like configure_from_data(), but if integer targets do not fit the module as classes, retries them as
// quantities.
Options configure_with_target_retry(Draft& draft, const std::string& place) {
  try {
    return configure_from_data(draft, place);
  } catch (const Error&) {
    const Options tried = draft.options();
    if (draft.given().given("data.target") || tried.text("data.target") != "classes" ||
        chosen_classes(tried).count <= 2)
      throw;
    const std::exception_ptr as_classes = std::current_exception();
    Options given = draft.given();
    given.set("data.target", "number");
    draft = Draft(std::move(given));
    try {
      choose_dataset_kind(draft, place);
      return configure_from_data(draft, place);
    } catch (const Error&) {
      std::rethrow_exception(as_classes);
    }
  }
}

Options configure_from_public_facts(Draft& draft, const CommandLine& line) {
  const double epsilon =
      number_of_flag(line, "private", 0.01, 1000.0, "an epsilon from 0.01 to 1000, such as 4");
  const std::int64_t rows = line.extra.contains("rows") ? integer_of_flag(line, "rows", 1, 1'000'000'000) : 0;
  name_run(draft, line.positional.at(0));
  choose_dp_sgd_settings(draft, epsilon, rows);
  // The settings are checked as by a server without data, so that no row decides whether the file is written.
  Options loaded = draft.options();
  const std::string evaluate = loaded.text("server.evaluate");
  loaded.set("server.evaluate", "never");
  const std::unique_ptr<FederatedData> absent = make_dataset(loaded, DataUser::server);
  loaded.set("server.evaluate", evaluate);
  choose_dp_learning_rate(draft, draft.resolve(loaded));
  Options options = draft.resolve(loaded);
  try_model_gradient(options, *absent, /*has_examples=*/false);
  note_privacy_guarantee(draft, options);
  return options;
}

void note_training_summary(Draft& draft, const Options& options) {
  const std::string& file = options.text("model.file");
  const bool is_judged = !never_evaluates(options);
  const bool weighs = options.changed("client.class_weights");
  draft.note("training", (file.empty() ? options.text("model.name") : file) + ", " +
                             count_with_noun(options.integer("run.rounds"), "round") + " with " +
                             options.text("client.optimizer") +
                             (is_judged ? ", judged by " + options.text("run.metric") : "") +
                             (weighs ? ", with class weights" : ""));
}

void print_next_commands(const Options& options, const std::string& file) {
  const std::string config = quote_for_shell(file);
  std::cout << "\nWrote " << config << ". To train on this machine:\n\n    gossamer simulate " << config
            << '\n';
  const bool is_private = is_private_run(options);
#ifdef GOSSAMER_HAVE_MPI
  if (!is_private && !options.changed("topology.name") && !options.changed("algorithm.name"))
    std::cout << "\nOn a cluster:\n\n    mpirun -n " << options.raw("data.clients") << " gossamer train "
              << config << " --topology.name ring --algorithm.name sync_sgd\n";
#endif
  if (is_private && never_evaluates(options))
    std::cout
        << "\nWith --server.evaluate server it tests on held-out rows, which epsilon then does not cover.\n";
  if (!is_private && (!options.flag("data.own") || !evaluates_at_clients(options))) return;
  const std::string& test = options.text("data.test_path");
  const std::int64_t sites = options.integer("data.clients");
  std::cout << "\nTo train across " << count_with_noun(sites, "site")
            << " that keep their data, on the server at ADDRESS:\n\n"
            << "    gossamer keygen keys --clients " << sites << "\n    gossamer server " << config
            << " --server.listen tcp://ADDRESS:5555 --security.key_file keys/secret/server.key"
               " --security.clients keys/clients\n\nand at each site K, from 0 to "
            << sites - 1 << ", with " << config
            << (is_private && !test.empty() ? ", " + quote_for_shell(test) : "")
            << ", keys/server.pub and keys/secret/K.key:\n\n    gossamer client " << config
            << " --client.id K --data.path DATA --server.connect tcp://ADDRESS:5555"
               " --security.key_file keys/secret/K.key --security.server_key keys/server.pub\n";
}

void write_configuration(const std::string& file, const std::string& text, const fs::path& place,
                         bool overwrite) {
  std::error_code ignored;
  if (fs::equivalent(file, place, ignored))
    throw ConfigError("--out = " + file + ": that is the data; expected another name");
  if (!overwrite && fs::is_regular_file(file, ignored) &&
      (fs::file_size(file, ignored) != text.size() || read_text(file) != text))
    throw ConfigError(file +
                      ": exists, with other content; --overwrite replaces it, --out FILE names another file");
  write_atomically(file, text);
}

}  // namespace
}  // namespace gossamer::init

namespace gossamer {

int init_command(const CommandLine& line) {
  const std::string& place = line.positional.at(0);
  init::check_init_arguments(line, place);
  // Hide the readers' information lines, which the printed findings replace.
  if (line.verbosity == 0) set_up_logging(-1, line.options.flag("run.timestamps"));

  Options given = line.options;
  take_keys_of_initial_model(given, DataUser::all_clients);
  init::Draft draft(std::move(given));
  init::choose_dataset_kind(draft, place);
  const Options options = line.extra.contains("private") ? init::configure_from_public_facts(draft, line)
                                                         : init::configure_with_target_retry(draft, place);
  init::note_training_summary(draft, options);
  if (const auto derived = derived_settings(draft.options(), true);
      !derived.empty() && !line.extra.contains("private"))
    draft.guess(kDerivedKey, joined(derived, ","),
                "Read from the examples, so a private run needs them from elsewhere.");

  const std::string text =
      draft.text(std::string(kInitHeading) + " `gossamer simulate --help` explains every setting.");
  if (line.dry_run) {
    std::cout << text;
    return 0;
  }
  const auto out = line.extra.find("out");
  const std::string file = out != line.extra.end() ? out->second : draft.options().text("run.name") + ".ini";
  init::write_configuration(file, text, place, line.extra.contains("overwrite"));
  if (line.verbosity >= 0) {
    std::cout << draft.findings();
    init::print_next_commands(options, file);
  }
  return 0;
}

}  // namespace gossamer
