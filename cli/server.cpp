// gossamer server: coordinates clients that connect over ZeroMQ. Trains nothing itself.

#include <iostream>

#include "cli/commands.h"
#include "cli/federation.h"
#include "cli/run/dry_run.h"
#include "cli/run/initial_model.h"
#include "cli/stages/pipelines.h"
#include "cli/stages/split_run.h"
#include "gpu/libtorch/device.h"
#include "client/evaluator.h"
#include "core/logging.h"
#include "core/tuning.h"
#include "engine/rules/notices.h"
#include "engine/serve.h"
#include "engine/tensors/tensor_server.h"

namespace gossamer {
namespace {

int serve_bare_tensors(const CommandLine& line) {
  ProgramRun run(line);
  set_up_tensor_server(run);
  release_large_blocks(32);
  log_info("model.initial = " + run.options.text("model.initial") + ": serving its " +
           std::to_string(run.initial->layout->tensors().size()) +
           " tensors to clients with training loops of their own");
  if (line.dry_run) {
    announce_choices(run.options);
    const std::string plan = plan_of_round(run.options, *run.initial->layout, 0);
    std::cout << settings_text(run) << plan;
    return 0;
  }
  run.print_rounds();
  if (const auto result = serve(run, {.board = run.board()})) run.print_outcome(*result, "model.safetensors");
  return 0;
}

}  // namespace

int server_command(const CommandLine& line) {
  release_large_blocks(1);  // the tensors from which the model is made
  if (serves_bare_tensors(line.options)) return serve_bare_tensors(line);
  Federation federation(line);
  release_large_blocks(32);  // the smaller ones of an evaluation are kept
  if (line.dry_run) return print_plan(federation);
  if (is_pipelined(federation.options)) {
    serve_stages(federation);
    return 0;
  }
  if (is_split_learning(federation.options)) become_edge(federation);
  Evaluator evaluator(*federation.model, federation.data->test(), evaluation_device(federation.options));
  federation.evaluate_by([&](const Parameters& model) { return evaluator.evaluate(model.values); });
  if (const auto result = serve(federation, {.board = federation.board()})) federation.report(*result);
  return 0;
}

}  // namespace gossamer
