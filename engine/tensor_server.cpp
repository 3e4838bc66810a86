#include "engine/tensor_server.h"

#include <utility>

#include "core/error.h"
#include "engine/configuration.h"
#include "engine/foreign_loop.h"
#include "engine/privacy_notices.h"
#include "engine/tensor_file.h"

namespace gossamer {

void set_up_tensor_server(RunSetup& setup) {
  Options& options = setup.options;
  const ForeignLoop loop{.side = ForeignLoop::Side::server, .evaluates = static_cast<bool>(setup.evaluate)};
  options.set("server.tensors_only", "true");
  if (!options.given("data.own")) options.set("data.own", "true");
  if (!options.given("server.evaluate") && !loop.evaluates) options.set("server.evaluate", "never");
  check_foreign_loop(options, loop);  // before the general rules, whose advice would be for built-in models
  resolve(options, RunsIn::zmq);
  check_foreign_loop(options, loop);  // presets count too
  if (options.real("run.target_accuracy") > 0 && options.text("server.evaluate") == "never")
    throw ConfigError("run.target_accuracy = " + options.raw("run.target_accuracy") +
                      ": nobody measures it with server.evaluate = never; use server.evaluate = clients");

  TensorFileForm form;
  if (!setup.initial) {
    if (options.text("model.initial").empty())
      throw ConfigError("server.tensors_only = true: model.initial is missing, a safetensors file");
    TensorFile file = read_tensor_file(options.text("model.initial"));
    setup.initial = std::move(file.model);
    form = std::move(file.form);
  }
  announce_privacy(options, *setup.initial->layout);
  setup.advisory_keys = advisory_keys(options);
  setup.save_model = [form = std::move(form)](const Parameters& model, const std::filesystem::path& path,
                                              std::optional<double>) {
    write_tensor_file(RunFolder::described(path), model, form);
  };
}

}  // namespace gossamer
