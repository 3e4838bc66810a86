#include "client/state/loop_state.h"

#include <algorithm>
#include <cstring>

#include "core/error.h"

namespace gossamer {
namespace {

constexpr std::size_t kLoopStateHead = kLoopStateMark.size() + 1;

}  // namespace

std::string loop_state(const TrainingState& state) {
  if (state.size() >
      state.count(Kept::loop) + state.count(Kept::personal_layers) + state.count(Kept::replaced_residual))
    throw RunError("the client's stored state belongs to Gossamer's own training loop; use another folder");
  if (!state.contains(Kept::loop)) return {};
  const FloatBuffer& stored = state.at(Kept::loop);
  const std::string_view bytes(reinterpret_cast<const char*>(stored.data()), stored.size() * sizeof(float));
  if (bytes.size() >= kLoopStateHead) {
    const std::size_t padding = static_cast<unsigned char>(bytes[kLoopStateMark.size()]);
    if (padding <= bytes.size() - kLoopStateHead)
      return std::string(bytes.substr(kLoopStateHead, bytes.size() - kLoopStateHead - padding));
  }
  throw RunError("the stored state of the client's loop is damaged");
}

void set_loop_state(TrainingState& state, std::string_view bytes) {
  state.erase(Kept::loop);
  if (bytes.empty()) return;
  const std::size_t used = kLoopStateHead + bytes.size();
  FloatBuffer& stored = state[Kept::loop] = FloatBuffer((used + sizeof(float) - 1) / sizeof(float), 0.0F);
  char* next = std::ranges::copy(kLoopStateMark, reinterpret_cast<char*>(stored.data())).out;
  *next++ = static_cast<char>(stored.size() * sizeof(float) - used);
  std::memcpy(next, bytes.data(), bytes.size());
}

}  // namespace gossamer
