#include "models/files/state_dict.h"

#include <utility>

#include "models/files/pickle_opcodes.h"

namespace gossamer {
namespace {

using namespace pickle_format;  // NOLINT(google-build-using-namespace)

class Writer {
 public:
  void op(Opcode code) { bytes_ += static_cast<char>(code); }
  void integer(std::int64_t value) {
    op(kLong1);
    bytes_ += static_cast<char>(sizeof value);
    raw(&value, sizeof value);
  }
  void text(const std::string& value) {
    op(kBinUnicode);
    const auto size = static_cast<std::uint32_t>(value.size());
    raw(&size, sizeof size);
    bytes_ += value;
  }
  void global(std::string name) {
    op(kGlobal);
    name[name.find(' ')] = '\n';
    bytes_ += name + '\n';
  }
  void tuple(const std::vector<std::int64_t>& values) {
    op(kMark);
    for (std::int64_t value : values) integer(value);
    op(kTuple);
  }
  void byte(unsigned char value) { bytes_ += static_cast<char>(value); }
  std::string take() { return std::move(bytes_); }

 private:
  void raw(const void* data, std::size_t size) { bytes_.append(static_cast<const char*>(data), size); }
  std::string bytes_;
};

}  // namespace

std::string pickle_state_dict(const std::vector<PickledTensor>& tensors) {
  Writer out;
  out.op(kProto);
  out.byte(2);
  out.op(kEmptyDict);
  out.op(kMark);
  for (const PickledTensor& tensor : tensors) {
    out.text(tensor.name);
    out.global(kRebuildTensor);
    out.op(kMark);
    {
      out.op(kMark);
      out.text("storage");
      out.global("torch " + tensor.storage_type);
      out.text(tensor.record);
      out.text("cpu");
      out.integer(tensor.storage_elements);
      out.op(kTuple);
      out.op(kBinPersistentId);
    }
    out.integer(tensor.offset);
    out.tuple(tensor.sizes);
    out.tuple(tensor.strides);
    out.op(kNewFalse);         // requires_grad
    out.global(kOrderedDict);  // hooks: none
    out.op(kEmptyTuple);
    out.op(kReduce);
    out.op(kTuple);
    out.op(kReduce);
  }
  out.op(kSetItems);
  out.op(kStop);
  return out.take();
}

}  // namespace gossamer
