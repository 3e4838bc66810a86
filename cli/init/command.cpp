// gossamer init: from a data file or folder to a configuration that trains on it.
#include <algorithm>
#include <cctype>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <string>

#include "cli/commands.h"
#include "cli/init/settings.h"
#include "client/datasets/data_options.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/printable.h"
#include "engine/configuration.h"

namespace gossamer::init {
namespace {

namespace fs = std::filesystem;

bool needs_no_quotes(unsigned char c) {
  return std::isalnum(c) != 0 || c >= 0x80 || c == '_' || c == '-' || c == '.';
}

// The name of the folder, or of the file without its endings.
std::string name_after(const fs::path& place) {
  fs::path path = fs::absolute(place).lexically_normal();
  if (!path.has_filename()) path = path.parent_path();
  if (fs::is_regular_file(path)) path = (path.extension() == ".gz" ? path.stem() : path).stem();
  std::string name = printable(path.filename().string());
  std::ranges::replace_if(
      name, [](unsigned char c) { return !needs_no_quotes(c); }, '_');
  name.erase(0, name.find_first_not_of("-."));
  return name.empty() ? "data" : name;
}

std::string for_shell(const std::string& path) {
  std::string word = printable(path.starts_with('-') ? "./" + path : path);
  if (std::ranges::all_of(word, [](unsigned char c) { return needs_no_quotes(c) || c == '/'; })) return word;
  std::string quoted = "'";
  for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + '\'';
}

void check_given(const Options& given, const std::string& place) {
  if (given.text("privacy.mechanism") != "none")
    throw ConfigError("privacy.mechanism = " + given.text("privacy.mechanism") +
                      ": gossamer init copies classes and categories from the data without noise; run it on "
                      "public or invented rows, and add the privacy settings to the file");
  if (given.given("data.path") && given.text("data.path") != place)
    throw ConfigError("data.path = " + given.text("data.path") + ": gossamer init sets it to " + place +
                      "; leave it out");
}

// Withdraws guesses until the configuration is valid. If none is to blame, the error is the user's.
Options settled(Draft& draft, const Options& loaded) {
  for (;;) {
    Options options = loaded;
    draft.apply_preferred(options);
    try {
      resolve(options);
      return options;
    } catch (const ConfigError& error) {
      const std::optional<std::string> key = draft.yield_to(error.what());
      if (!key) throw;
      log_debug("the guess for " + *key + " is withdrawn: " + error.what());
    }
  }
}

void note_training(Draft& draft, const Options& options) {
  const std::string& file = options.text("model.file");
  const bool weighs = options.changed("client.class_weights");
  draft.note("training", (file.empty() ? options.text("model.name") : file) + ", " +
                             counted(options.integer("run.rounds"), "round") + ", judged by " +
                             options.text("run.metric") + (weighs ? ", with class weights" : ""));
}

void print_commands(const Options& options, const std::string& file) {
  const std::string config = for_shell(file);
  std::cout << "\nWrote " << config << ". To train on this machine:\n\n    gossamer simulate " << config
            << '\n';
  if (!options.flag("data.own") || options.text("server.evaluate") != "clients") return;
  const std::int64_t sites = options.integer("data.clients");
  std::cout << "\nTo train across " << counted(sites, "site")
            << " that keep their data, on the server at ADDRESS:\n\n"
            << "    gossamer keygen keys --clients " << sites << "\n    gossamer server " << config
            << " --server.listen tcp://ADDRESS:5555 --security.key_file keys/secret/server.key"
               " --security.clients keys/clients\n\nand at each site K, from 0 to "
            << sites - 1 << ", with " << config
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
  init::check_given(line.options, place);
  // The findings replace the readers' lines of information.
  if (line.verbosity == 0) set_up_logging(-1, line.options.flag("run.timestamps"));

  init::Draft draft(line.options);
  init::choose_data(draft, place);
  Options loaded = draft.options();
  const std::string& path = loaded.text("data.path");
  draft.guess("run.name", init::name_after(std::filesystem::is_directory(path) ? path : place));
  // The data is read as a run reads it, so a file that a run would refuse is refused now.
  const std::unique_ptr<FederatedData> data = make_dataset(loaded);
  init::choose_training(draft, loaded, *data);
  const Options options = init::settled(draft, loaded);
  init::note_training(draft, options);

  const std::string text =
      draft.text("Written by gossamer init. `gossamer simulate --help` explains every setting.");
  if (line.dry_run) {
    std::cout << text;
    return 0;
  }
  const auto out = line.extra.find("out");
  const std::string file = out != line.extra.end() ? out->second : draft.options().text("run.name") + ".ini";
  init::write_configuration(file, text, place, line.extra.contains("overwrite"));
  if (line.verbosity >= 0) {
    std::cout << draft.findings();
    init::print_commands(options, file);
  }
  return 0;
}

}  // namespace gossamer
