#pragma once

#include <torch/csrc/jit/api/module.h>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "models/model.h"
#include "models/torchscript/script_graph.h"

namespace gossamer {

// Returns whether a parameter or buffer can be among a model's values: dense 32-bit floats. A buffer is sent
// as a difference, so it has to be finite too, unlike an attention mask.
bool fits_among_values(const at::Tensor& tensor, bool is_buffer);

// The attributes of a TorchScript module. Parameters and buffers that fit are the model's values. All others,
// such as counters, are local: they last for one task, so that no result depends on the replica. Between
// passes the module holds the tensors that tensors() names, and its local attributes as they were saved.
class ScriptState {
 public:
  // The module's tensors by role. Tied ones are listed once. Local parameters and buffers are in `all` only.
  struct Tensors {
    NamedTensors parameters, frozen, buffers, all;
  };

  // `path` is for messages. Throws FileError for unsupported tensors.
  ScriptState(const torch::jit::Module& module, const ScriptEffects& effects, std::string path);

  const Tensors& tensors() const noexcept { return tensors_; }
  // Runs `pass`, a call of the module, and returns its result. In training, its assignments to float buffers
  // are copied into tensors(). Evaluation changes neither buffers nor local attributes.
  c10::IValue run(bool training, const std::function<c10::IValue()>& pass);
  void reset_local() noexcept;
  // The names of local attributes that training has changed since reset_local().
  std::vector<std::string> changed_local() const;
  // Makes tied tensors share their memory again, as they did in the file.
  void prepare_saving() const;

 private:
  // The roles of attributes. Among tensors that share memory, the first in this order owns it.
  enum class Role { parameter, buffer, frozen, local, other };
  // A reference to a module's attribute, or to one element of a list attribute.
  struct Slot {
    c10::intrusive_ptr<c10::ivalue::Object> object;
    std::size_t index;
    std::optional<std::size_t> element;
    std::string name;
    Role role;
    bool is_assigned;
    bool is_view = false;

    c10::IValue get() const;
    void set(c10::IValue value) const;
  };
  // A tensor inside the memory of another, such as its transpose.
  struct View {
    Slot slot;
    at::Tensor owner;
    std::vector<std::int64_t> sizes, strides;
    std::int64_t offset;
    bool is_trained;

    at::Tensor of(const at::Tensor& tensor) const;
  };
  // An attribute that each pass gets a copy of, so that the original stays unchanged.
  struct CopiedAttribute {
    Slot slot;
    c10::IValue given;
    bool is_value;                      // it is one of the model's values
    std::optional<c10::IValue> latest;  // its latest value in the current task
  };
  using Copies = std::map<const at::TensorImpl*, at::Tensor>;

  static void add_slots(const c10::intrusive_ptr<c10::ivalue::Object>& object, const std::string& prefix,
                        const ScriptEffects& effects, std::vector<Slot>& slots);
  void tie(std::vector<Slot>& slots);
  bool tie_to(const Slot& owner, Slot& slot);
  void list_tensors(const std::vector<Slot>& slots);
  c10::IValue copy_of(const c10::IValue& value, Copies& copies) const;
  void restore_attributes(bool keep);

  std::string path_;
  Tensors tensors_;
  std::unordered_set<const at::TensorImpl*> values_;  // the tensors that are the model's values
  std::vector<View> views_;
  std::vector<CopiedAttribute> copied_;
};

}  // namespace gossamer
