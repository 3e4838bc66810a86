// A server whose clients say anything is killed and started again. It has the same model and the same open
// round as before. If the journal is cut or damaged, the server repeats only rounds that it had made.
#include <algorithm>
#include <fstream>

#include "core/run_folder.h"
#include "tests/fuzz/fuzz_folder.h"
#include "tests/fuzz/fuzzed_server.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;

void damage(const std::filesystem::path& journal, bool cut, std::size_t position) {
  position %= std::filesystem::file_size(journal);
  if (cut) return std::filesystem::resize_file(journal, position);
  std::fstream file(journal, std::ios::in | std::ios::out | std::ios::binary);
  const auto offset = static_cast<std::streamoff>(position);
  const int byte = file.seekg(offset).get();
  require(file.seekp(offset).put(static_cast<char>(~byte)).good());
}

void require_same_state(const FuzzedServer& killed, const Coordinator& after) {
  const Coordinator& before = *killed.coordinator;
  require(after.version() == before.version());
  require(after.model()->values == before.model()->values);
  constexpr Round kLastRound = 6;
  const bool has_begun = std::ranges::any_of(
      killed.sent, [](const Message& message) { return message.frame.header.type == FrameType::model; });
  if (!has_begun || before.version() == kLastRound) return;
  require(after.present() == before.present());
  require(after.progress().arrived == before.progress().arrived);
  require(after.progress().pending == before.progress().pending);
}

}  // namespace

// The fourth byte chooses the damage, and the last two its position.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings =
      fuzzed_settings({{"server.checkpoint_every", "2"}, {"run.resume", "true"}});
  if (size < 4) return 0;
  const Options& options = settings[data[0] % settings.size()];
  for (const auto& entry : std::filesystem::directory_iterator(fuzz_folder()))
    std::filesystem::remove_all(entry);

  std::map<Round, FloatBuffer> models;
  const FuzzedServer killed = run_fuzzed_server(
      options, {data, size}, [&](const RoundMetrics& metrics, const Coordinator& coordinator) {
        models[metrics.round] = coordinator.model()->values;
      });
  if (killed.failed) return 0;  // it has deleted its journal

  const bool is_whole = data[3] % 4 < 2;
  if (!is_whole)
    damage(RunFolder(fuzz_folder()).journal(), data[3] % 4 == 2, data[size - 2] * 256U + data[size - 1]);
  const FuzzedServer restarted =
      run_fuzzed_server(options, {data, 4}, [&](const RoundMetrics& metrics, const Coordinator& coordinator) {
        require(models[metrics.round] == coordinator.model()->values);
      });
  require(!restarted.failed);
  if (is_whole) require_same_state(killed, *restarted.coordinator);
  return 0;
}
