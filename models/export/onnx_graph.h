#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

// An ONNX graph as plain data. Only onnx_file.cpp needs the ONNX library.
namespace gossamer {

// Element types, numbered as in TensorProto.DataType.
enum class OnnxType : std::uint8_t {
  float32 = 1,
  uint8 = 2,
  int8 = 3,
  int32 = 6,
  int64 = 7,
  text = 8,
  flag = 9,
  float64 = 11
};

template <class T>
constexpr OnnxType onnx_type_of() {
  if constexpr (std::is_same_v<T, float>) return OnnxType::float32;
  if constexpr (std::is_same_v<T, double>) return OnnxType::float64;
  if constexpr (std::is_same_v<T, std::uint8_t>) return OnnxType::uint8;
  if constexpr (std::is_same_v<T, std::int8_t>) return OnnxType::int8;
  return std::is_same_v<T, std::int32_t> ? OnnxType::int32 : OnnxType::int64;
}

using OnnxShape = std::vector<std::int64_t>;

struct OnnxTensor {
  OnnxType type;
  OnnxShape shape;
  std::string bytes;
};

template <class T>
OnnxTensor onnx_tensor(const std::vector<T>& values, OnnxShape shape) {
  return {onnx_type_of<T>(), std::move(shape),
          std::string(reinterpret_cast<const char*>(values.data()), values.size() * sizeof(T))};
}

using OnnxAttribute =
    std::variant<std::int64_t, std::vector<std::int64_t>, std::vector<std::string>, OnnxTensor>;

struct OnnxNode {
  std::string operation;
  std::vector<std::string> inputs;
  std::string output;
  std::map<std::string, OnnxAttribute> attributes;
};

// An input or output. `shape` is that of one example.
struct OnnxPort {
  std::string name;
  OnnxType type;
  OnnxShape shape;
};

// Formats a port, such as "pixels: uint8 [n, 1, 28, 28]".
std::string to_text(const OnnxPort& port);

// Builds an ONNX graph. Methods return the new value's name; a name that is taken gets a trailing underscore.
class OnnxGraph {
 public:
  // Keeps a name free for output().
  void reserve(const std::string& name) { names_.insert(name); }
  std::string input(const std::string& name, OnnxType type, OnnxShape shape);
  // Declares `value` as a graph output, reshaped to a batch of port.shape.
  void output(const std::string& value, OnnxPort port);

  std::string constant(const std::string& name, OnnxTensor tensor);
  template <class T>
  std::string list(const std::string& name, const std::vector<T>& values) {
    return constant(name, onnx_tensor(values, {std::ssize(values)}));
  }
  template <class T>
  std::string scalar(const std::string& name, T value) {
    return constant(name, onnx_tensor(std::vector<T>{value}, {}));
  }

  std::string node(const std::string& operation, std::vector<std::string> inputs,
                   std::map<std::string, OnnxAttribute> attributes = {});
  std::string cast(const std::string& value, OnnxType type);
  // Reshapes `value` to a batch of examples of this shape.
  std::string reshape_to_batch(const std::string& value, OnnxShape shape);

  const std::vector<OnnxPort>& inputs() const noexcept { return inputs_; }
  const std::vector<OnnxPort>& outputs() const noexcept { return outputs_; }
  const std::vector<std::pair<std::string, OnnxTensor>>& constants() const noexcept { return constants_; }
  const std::vector<OnnxNode>& nodes() const noexcept { return nodes_; }

 private:
  std::string unique_name(std::string name);
  std::string numbered_name(const std::string& name);

  std::set<std::string> names_;
  std::vector<OnnxPort> inputs_, outputs_;
  std::vector<std::pair<std::string, OnnxTensor>> constants_;
  std::vector<OnnxNode> nodes_;
};

// Converts text to UTF-8, as ONNX's names need. Text that is not valid UTF-8 is read as Latin-1.
std::string to_valid_utf8(const std::string& text);

}  // namespace gossamer
