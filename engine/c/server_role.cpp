// gossamer_serve(): a hosted run over ZeroMQ.
#include <utility>

#include "core/error.h"
#include "engine/c/hosting_role.h"
#include "engine/serve.h"
#include "engine/tensors/tensor_server.h"

namespace gossamer {

std::unique_ptr<LoopRole> make_server_role(Options given, bool evaluates) {
  if (const std::string& page = given.text("server.status_listen"); !page.empty())
    throw ConfigError("server.status_listen = " + page +
                      ": only gossamer server has that page; leave it out");
  HostedRun hosted;
  hosted.set_up = [](RunSetup& setup) { set_up_tensor_server(setup); };
  hosted.run = [](RunSetup& setup, RequestQueue& queue) {
    ServerHooks watch;
    watch.listening = [&](const std::string& endpoint, const std::filesystem::path& folder) {
      queue.push_notice({.task = GOSSAMER_LISTENING, .text = endpoint, .folder = folder.string()});
    };
    return serve(setup, watch);
  };
  return make_hosting_role(std::move(given), evaluates, std::move(hosted));
}

}  // namespace gossamer
