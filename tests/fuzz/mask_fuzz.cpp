// What a server can send of a pruned model: a mask, a model that is followed by one, and the final model.
// Also a model with settings, and a client's partial update.
#include <algorithm>
#include <cstdint>
#include <span>

#include "comms/messages/final_model.h"
#include "comms/messages/work_settings.h"
#include "compression/partial_update.h"
#include "compression/pruning/mask_code.h"
#include "compression/pruning/packing.h"
#include "tests/fuzz/require.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace g = gossamer;
  static const g::ParameterLayout layout({{"conv.weight", {3, 2, 2}, 0, 0, g::TensorRole::parameter},
                                          {"conv.bias", {3}, 0, 0, g::TensorRole::parameter},
                                          {"own.weight", {2, 3}, 0, 0, g::TensorRole::parameter, true},
                                          {"empty", {0, 4}, 0, 0, g::TensorRole::parameter},
                                          {"count", {}, 0, 0, g::TensorRole::buffer}});
  const g::SharedBytes bytes{nullptr, std::as_bytes(std::span(data, size))};
  if (const auto mask = g::decode_mask(layout, bytes.bytes)) {
    const g::Packing packing(layout, std::make_shared<const g::Mask>(mask.value()));
    g::require(packing.layout()->size() == mask.value().kept());
    g::require(g::decode_mask(layout, packing.bytes()).value().flags() == mask.value().flags());
  }
  if (const auto parts = g::MaskedModel::split(bytes))
    g::require(parts.value().model.size() + parts.value().mask.size() < size);
  const g::Frame frame{{.type = g::FrameType::state, .elements = layout.size()}, bytes};
  if (const auto model = g::decode_final_model(frame, layout.size()))
    g::require(model.value().values.size() == layout.size());
  g::SharedBytes request = bytes;
  if (const auto settings = g::take_settings(request)) {
    const g::SharedBytes own{nullptr, std::as_bytes(std::span(settings.value()))};
    g::require(std::ranges::equal(g::in_memory(g::with_settings(request, own)).bytes, bytes.bytes));
  }
  if (size == 0) return 0;
  if (const auto update = g::decode_partial_update(layout, data[0], bytes.bytes.subspan(1))) {
    const auto& [values, sent] = update.value();
    const g::SharedBytes again = g::encode_partial_update(layout, values, sent);
    g::require(g::decode_partial_update(layout, data[0], again.bytes).value().values == values);
  }
  return 0;
}
