// Whatever the bytes are, a model file's tensors lie inside it and its description is consistent, or it is
// refused with FileError; and what was read can be written and read again.
#include <cstdint>
#include <cstdlib>
#include <string>

#include "core/error.h"
#include "core/tensors/safetensors.h"
#include "models/files/model_description.h"

namespace {

void try_description(std::string_view text) {
  std::string again;
  try {
    again = to_json(gossamer::parse_model_description("fuzz", text));
  } catch (const gossamer::FileError&) {
    return;
  }
  static_cast<void>(gossamer::parse_model_description("fuzz", again));  // an exception is a finding
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  try_description(bytes);
  gossamer::Safetensors content;
  try {
    content = gossamer::parse_safetensors("fuzz", bytes);
  } catch (const gossamer::FileError&) {
    return 0;
  }
  for (const auto& entry : content.metadata) try_description(entry.second);
  std::string written = gossamer::safetensors_header(content);
  for (const gossamer::StoredTensor& tensor : content.tensors)
    written.append(reinterpret_cast<const char*>(tensor.bytes.data()), tensor.bytes.size());
  if (gossamer::safetensors_header(gossamer::parse_safetensors("fuzz", written)) !=
      gossamer::safetensors_header(content))
    std::abort();
  return 0;
}
