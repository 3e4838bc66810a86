#pragma once

#include <gossamer.h>

#include <array>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

namespace gossamer::testing {

using Settings = std::vector<std::string>;
using Weights = std::array<float, 300>;

// A copy of a gossamer_request.
struct Asked {
  std::uint64_t id;
  gossamer_task task;
  std::int64_t client, round;
  std::uint64_t seed;
  std::string state;
};

// A training loop on gossamer.h. Its step depends on the model, the client, the seed and the state, which
// lists the client's earlier rounds.
class TestLoop {
 public:
  enum class Order : std::uint8_t { oldest, newest };  // among the open requests
  enum class Reaction : std::uint8_t { answer, fail, stop, stop_and_hang, close };

  // Each runs to GOSSAMER_FINISHED or an error.
  gossamer_status simulate(const Settings& settings);
  gossamer_status serve(const Settings& settings);
  gossamer_status join(const Settings& settings, std::int64_t client);

  static void step(const Asked& asked, Weights& weights);
  nlohmann::json summary() const;
  std::string model_sha256() const { return summary().at("model_sha256"); }

  std::vector<std::int64_t> examples{30, 10, 50, 20, 80, 40, 70, 60};
  Order order = Order::oldest;
  std::uint32_t flags = GOSSAMER_EVALUATES;
  bool keeps_state = true;
  bool sends_metrics = true;
  std::function<Reaction(const Asked&)> react = [](const Asked&) { return Reaction::answer; };
  std::function<void(const std::string&)> listening;

  Weights model{};  // the initial one, then the final one
  std::vector<Asked> answered;
  std::vector<nlohmann::json> records;
  std::filesystem::path folder;
  std::string ended_by;  // or the error

 private:
  gossamer_status run(gossamer_status opened, gossamer_handle* handle, std::int64_t own_examples = 0);
  gossamer_status take(gossamer_handle* handle, const gossamer_request& request, std::int64_t own_examples);
  gossamer_status answer(gossamer_handle* handle, const Asked& asked);
};

}  // namespace gossamer::testing
