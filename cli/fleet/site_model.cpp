#include "cli/fleet/site_model.h"

#include <unistd.h>

#include <algorithm>

#include "cli/run/model_files.h"
#include "cli/run/trained_start.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/run_kind.h"
#include "models/files/described_model.h"

namespace gossamer {
namespace {

std::string site_run_name(const Options& options, ClientId client) {
  return options.text("run.name") + "-client-" + std::to_string(client);
}

std::filesystem::path default_site_file(const Options& options, ClientId client) {
  if (const std::string& out = options.text("run.out"); !out.empty()) {
    make_folder(out);
    return RunFolder(out).client_model(client);
  }
  return RunFolder::described(RunFolder(new_run_folder(site_run_name(options, client))).model());
}

// Returns the name that default_site_file() has given the last time.
std::filesystem::path earlier_site_file(Options options, ClientId client) {
  options.set("run.name", site_run_name(options, client));
  const RunFolder folder(resumed_folder(options));
  return options.text("run.out").empty() ? RunFolder::described(folder.model()) : folder.client_model(client);
}

// Returns the first unused name among model-1.safetensors, model-2.safetensors and so on.
std::filesystem::path next_numbered_file(const std::filesystem::path& file) {
  for (int number = 1;; ++number) {
    auto path = file.parent_path() / (file.stem().string() + '-' + std::to_string(number) + ".safetensors");
    if (!std::filesystem::exists(path) &&
        !std::filesystem::exists(std::filesystem::path(path).replace_extension(".pt")))
      return path;
  }
}

// Warns if the final model does worse on the site's tests than the initial one, which a server without data
// cannot find out.
void warn_if_worse_than_initial(const Federation& site, Model& model, const FinalModel& last,
                                ClientId client) {
  Options options = site.options;
  options.set("model.initial", site.initial_of_site);
  if (!evaluates_at_clients(options) || !options.text("model.personal").empty() ||
      !may_compare_with_start(options))
    return;
  const auto tests = site.data->test_of(client);
  if (tests->size() == 0) return;
  model.show(last.values.values);
  warn_of_lost_start(options, tests, evaluate_on_sample(model, options, tests));
}

}  // namespace

void check_model_out_is_writable(const Options& options) {
  const std::filesystem::path out = options.text("model.out");
  if (out.empty()) return;
  const auto fault = [&](const std::string& why) {
    return ConfigError("model.out = " + out.string() + ": " + why);
  };
  if (out.extension() != ".safetensors") throw fault("expected a name that ends with .safetensors");
  if (options.integer("client.processes") > 1)
    throw fault("one file for several clients; give a folder in run.out instead");
  const std::filesystem::path folder = out.has_parent_path() ? out.parent_path() : ".";
  std::error_code ignored;
  if (std::filesystem::is_directory(out, ignored)) throw fault("that is a folder; expected a file");
  if (!std::filesystem::is_directory(folder, ignored) || ::access(folder.c_str(), W_OK) != 0)
    throw fault("expected a file in a folder that exists and can be written");
  if (std::filesystem::equivalent(std::filesystem::path(out).replace_extension(".pt"),
                                  options.text("model.file"), ignored))
    throw fault("the module beside it would replace model.file; give another name");
}

void keep_final_model(const Federation& federation, Model& model, const ModelInbox& inbox, ClientId client,
                      const std::optional<FloatBuffer>& personal) {
  const Options& options = federation.options;
  std::filesystem::path path = options.text("model.out");
  const bool is_asked_for = !path.empty();
  if (!inbox.final_model()) {
    if (is_asked_for)
      log_warning(
          "model.out = " + path.string() +
          " is not written: the server has sent no model; it does so at the end of a whole run, by its "
          "model.send");
    return;
  }
  if (options.text("model.send") == "none" && !is_asked_for) return;
  const auto received = decode_final_model(*inbox.final_model(), model.layout()->size());
  if (!received) throw RunError("the server's final model is invalid: " + received.fault().reason);
  if (client >= options.integer("data.clients")) {
    log_warning("the run was over before this client had a number, so it keeps no model; give client.id");
    return;
  }
  // A finished run may be repeated after the site's states are gone.
  if (const auto earlier = is_asked_for ? path : earlier_site_file(options, client);
      !options.text("model.personal").empty() && !personal && std::filesystem::exists(earlier)) {
    log_warning("this client has not trained its layers of model.personal, or has lost them, so it keeps " +
                earlier.string() + " and writes no other model");
    return;
  }
  try {
    if (!is_asked_for) path = default_site_file(options, client);
    save_client_model(federation, model, received.value(), client, personal, path);
    // With site.stay, keep a numbered copy too, since the next run's model would overwrite `path`.
    if (options.flag("site.stay") && (is_asked_for || options.changed("run.out"))) {
      path = next_numbered_file(path);
      save_client_model(federation, model, received.value(), client, personal, path);
    }
  } catch (const RunError& error) {
    if (is_asked_for) throw;
    log_warning(std::string("the final model is not kept: ") + error.what() +
                "; model.out names another file");
    return;
  }
  log_info("the final model is in " + path.string());
  warn_if_worse_than_initial(federation, model, received.value(), client);
  announce_lacks(for_release(federation, describe_model(federation, client), {}), path);
  if (!options.text("model.personal").empty() && !personal)
    log_warning(path.string() +
                ": this client has not trained its layers of model.personal, or has lost them");
}

}  // namespace gossamer
