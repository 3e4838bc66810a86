#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "core/buffers.h"
#include "core/floats.h"
#include "core/notes/notes.h"
#include "core/types.h"

namespace gossamer {

// What a client says about its update besides the numbers.
struct UpdateInfo {
  ClientId client = 0;
  Round round = 0;             // the round that the work belongs to
  std::uint64_t sequence = 0;  // per client, increasing; an update is applied at most once
  double weight = 0;           // n_k: how many examples stand behind the update
  double train_loss = 0;       // mean loss over the examples processed, before each step
  std::int64_t samples = 0;    // examples processed (counting repeats): steps times batch
  Notes notes{};               // whatever else the method needs
};

// The types carry the order of the journey: Update -> ClippedUpdate -> PrivateUpdate -> CompressedUpdate ->
// Frame. Only a Clipper makes a ClippedUpdate, only a PrivacyMechanism a PrivateUpdate, so nothing can be
// noised that was not clipped, nor sent that was not privatized. Each step consumes the one before it.

// The values of an update, wherever they are.
struct UpdateContent {
  UpdateInfo info;
  FloatBuffer values;
  // In place of the values, where kernels are to compress them; the GPU has finished writing them. A step of
  // the journey that reads the values brings them here first; one that leaves them alone passes this on.
  FloatVector on_gpu{};
  // In their place too, if no step reads them: the payload of a narrow update (tensors/narrow_form.h),
  // or of a partial one (partial_note.h).
  SharedBytes narrow{};

  void bring_to_host() {
    if (on_gpu.empty()) return;
    values.resize(on_gpu.size());
    copy_floats(std::exchange(on_gpu, {}).floats(), values);
  }
};

// What local training returns: local model minus received model, over parameters and buffers.
struct Update : UpdateContent {};

class ClippedUpdate : public UpdateContent {
  friend class Clipper;
  explicit ClippedUpdate(Update update) : UpdateContent(std::move(update)) {}
};

class PrivateUpdate : public UpdateContent {
  friend class PrivacyMechanism;
  explicit PrivateUpdate(ClippedUpdate update) : UpdateContent(std::move(update)) {}
};

// A vector of floats as a compressor's bytes.
struct Compressed {
  std::size_t elements = 0;
  SharedBytes payload;
};

struct CompressedUpdate {
  UpdateInfo info;
  Compressed content;
  std::vector<Compressed> more{};  // the ranges of a server's further shards, where they are here
};

}  // namespace gossamer
