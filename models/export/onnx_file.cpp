#include "models/export/onnx_file.h"

#include "core/error.h"

#ifdef GOSSAMER_HAVE_ONNX
#include <onnx/onnx_pb.h>

#include <limits>

namespace gossamer {
namespace {

// The oldest versions with per-channel scales, so that old runtimes on devices read the file.
constexpr std::int64_t kIrVersion = 7, kOpset = 13, kMlOpset = 2;

void write_tensor(const OnnxTensor& tensor, onnx::TensorProto& proto) {
  proto.set_data_type(static_cast<std::int32_t>(tensor.type));
  for (const std::int64_t extent : tensor.shape) proto.add_dims(extent);
  proto.set_raw_data(tensor.bytes);
}

void write_port(const OnnxPort& port, onnx::ValueInfoProto& proto) {
  proto.set_name(port.name);
  auto& type = *proto.mutable_type()->mutable_tensor_type();
  type.set_elem_type(static_cast<std::int32_t>(port.type));
  type.mutable_shape()->add_dim()->set_dim_param("n");
  for (const std::int64_t extent : port.shape) type.mutable_shape()->add_dim()->set_dim_value(extent);
}

void write_attribute(const OnnxAttribute& attribute, onnx::AttributeProto& proto) {
  if (const auto* number = std::get_if<std::int64_t>(&attribute)) {
    proto.set_type(onnx::AttributeProto::INT);
    proto.set_i(*number);
  } else if (const auto* numbers = std::get_if<std::vector<std::int64_t>>(&attribute)) {
    proto.set_type(onnx::AttributeProto::INTS);
    for (const std::int64_t one : *numbers) proto.add_ints(one);
  } else if (const auto* texts = std::get_if<std::vector<std::string>>(&attribute)) {
    proto.set_type(onnx::AttributeProto::STRINGS);
    for (const std::string& text : *texts) proto.add_strings(text);
  } else {
    proto.set_type(onnx::AttributeProto::TENSOR);
    write_tensor(std::get<OnnxTensor>(attribute), *proto.mutable_t());
  }
}

}  // namespace

void require_onnx() {}

std::string onnx_bytes(const OnnxGraph& graph, const std::string& name,
                       const std::map<std::string, std::string>& metadata) {
  onnx::ModelProto model;
  model.set_ir_version(kIrVersion);
  model.set_producer_name("gossamer");
  model.set_producer_version(GOSSAMER_VERSION);
  model.add_opset_import()->set_version(kOpset);
  for (const auto& [key, value] : metadata) {
    auto& entry = *model.add_metadata_props();
    entry.set_key(key);
    entry.set_value(value);
  }
  onnx::GraphProto& proto = *model.mutable_graph();
  proto.set_name(name);
  for (const OnnxPort& port : graph.inputs()) write_port(port, *proto.add_input());
  for (const OnnxPort& port : graph.outputs()) write_port(port, *proto.add_output());
  for (const auto& [constant, tensor] : graph.constants()) {
    onnx::TensorProto& initializer = *proto.add_initializer();
    initializer.set_name(constant);
    write_tensor(tensor, initializer);
  }
  for (const OnnxNode& node : graph.nodes()) {
    onnx::NodeProto& written = *proto.add_node();
    written.set_op_type(node.operation);
    for (const std::string& input : node.inputs) written.add_input(input);
    written.add_output(node.output);
    for (const auto& [key, attribute] : node.attributes) {
      onnx::AttributeProto& entry = *written.add_attribute();
      entry.set_name(key);
      write_attribute(attribute, entry);
    }
    if (node.operation != "LabelEncoder") continue;
    written.set_domain("ai.onnx.ml");
    if (model.opset_import_size() > 1) continue;
    auto& opset = *model.add_opset_import();
    opset.set_domain(written.domain());
    opset.set_version(kMlOpset);
  }
  if (model.ByteSizeLong() > static_cast<std::size_t>(std::numeric_limits<int>::max()))
    throw ConfigError("the export has " + std::to_string(model.ByteSizeLong()) +
                      " bytes, and an ONNX file holds 2 GB; --int8 needs a quarter");
  return model.SerializeAsString();
}

}  // namespace gossamer
#else
namespace gossamer {

void require_onnx() {
  throw ConfigError(
      "gossamer export: this build has no ONNX library; install libonnx-dev and libprotobuf-dev, and "
      "configure "
      "with -DGOSSAMER_WITH_ONNX=ON");
}

std::string onnx_bytes(const OnnxGraph&, const std::string&, const std::map<std::string, std::string>&) {
  require_onnx();
  return {};
}

}  // namespace gossamer
#endif
