#include "models/torchscript/script_state.h"

#include <torch/torch.h>

#include <algorithm>
#include <tuple>

#include "core/error.h"
#include "models/files/weight_files.h"

namespace gossamer {
namespace {

// Returns the offset just past the tensor's last element in its storage.
std::int64_t storage_end(const at::Tensor& tensor) {
  std::int64_t end = tensor.storage_offset() + 1;
  for (std::int64_t axis = 0; axis < tensor.dim(); ++axis)
    end += (tensor.size(axis) - 1) * tensor.stride(axis);
  return end;
}

// Returns whether two tensors of one storage share an element. A matrix's columns interleave, but share none.
bool share_elements(const at::Tensor& a, const at::Tensor& b) {
  if (storage_end(a) <= b.storage_offset() || storage_end(b) <= a.storage_offset()) return false;
  const at::Tensor marks = at::zeros({std::max(storage_end(a), storage_end(b))}, at::kBool);
  marks.as_strided(a.sizes(), a.strides(), a.storage_offset()).fill_(true);
  return marks.as_strided(b.sizes(), b.strides(), b.storage_offset()).any().item<bool>();
}

bool has_same_shape_and_type(const c10::IValue& value, const at::Tensor& tensor) {
  return value.isTensor() && value.toTensor().sizes() == tensor.sizes() &&
         value.toTensor().scalar_type() == tensor.scalar_type();
}

bool is_tuple_with_tensors(const c10::IValue& value) {
  return value.isTuple() &&
         std::ranges::any_of(value.toTupleRef().elements().vec(), [](const c10::IValue& element) {
           return element.isTensor() || is_tuple_with_tensors(element);
         });
}

// Returns whether an attribute still has its given value. Lists and dictionaries are compared only by length.
bool attribute_looks_unchanged(const c10::IValue& now, const c10::IValue& given) {
  if (given.isTensor())
    return has_same_shape_and_type(now, given.toTensor()) &&
           has_stored_values(now.toTensor(), given.toTensor());
  if (given.isList()) return now.isList() && now.toListRef().size() == given.toListRef().size();
  if (is_tuple_with_tensors(given))
    return now.isTuple() &&
           std::ranges::equal(now.toTupleRef().elements().vec(), given.toTupleRef().elements().vec(),
                              attribute_looks_unchanged);
  if (given.isGenericDict())
    return now.isGenericDict() && now.toGenericDict().size() == given.toGenericDict().size();
  return now.isSameIdentity(given) || (given.isScalar() && now.isScalar() && now == given);
}

}  // namespace

bool fits_among_values(const at::Tensor& tensor, bool is_buffer) {
  return tensor.scalar_type() == at::kFloat && tensor.layout() == at::kStrided &&
         (!is_buffer || tensor.isfinite().all().item<bool>());
}

c10::IValue ScriptState::Slot::get() const {
  return element ? object->getSlot(index).toListRef()[*element] : object->getSlot(index);
}

void ScriptState::Slot::set(c10::IValue value) const {
  if (element) {
    object->getSlot(index).toList().set(*element, std::move(value));
  } else {
    object->setSlot(index, std::move(value));
  }
}

at::Tensor ScriptState::View::of(const at::Tensor& tensor) const {
  return tensor.as_strided(sizes, strides, tensor.storage_offset() + offset);
}

ScriptState::ScriptState(const torch::jit::Module& module, const ScriptEffects& effects, std::string path)
    : path_(std::move(path)) {
  std::vector<Slot> slots;
  add_slots(module._ivalue(), "", effects, slots);
  tie(slots);
  list_tensors(slots);
  for (const Slot& slot : slots) {
    if (slot.element || slot.is_view) continue;
    const c10::IValue value = slot.get();
    const bool is_value = value.isTensor() && values_.contains(value.toTensor().unsafeGetTensorImpl());
    if (slot.is_assigned && slot.role == Role::parameter)
      throw FileError(path_ + ": forward() assigns to parameter " + slot.name +
                      "; only buffers may be assigned");
    if (slot.is_assigned || is_tuple_with_tensors(value) ||
        (!is_value && (value.isTensor() || value.isList() || value.isGenericDict())))
      copied_.push_back({slot, value, is_value && slot.role != Role::other, std::nullopt});
  }
}

// Appends a Slot per attribute of a module and its submodules, in the order of named_parameters().
void ScriptState::add_slots(const c10::intrusive_ptr<c10::ivalue::Object>& object, const std::string& prefix,
                            const ScriptEffects& effects, std::vector<Slot>& slots) {
  // Skips a submodule that is already listed under another name.
  if (std::ranges::any_of(slots, [&](const Slot& slot) { return slot.object == object; })) return;
  const c10::ClassTypePtr type = object->type();
  for (std::size_t i = 0; i < type->numAttributes(); ++i) {
    const std::string& name = type->getAttributeName(i);
    const c10::IValue& value = object->getSlot(i);
    if (type->getAttribute(i)->is_module()) {
      add_slots(value.toObject(), prefix + name + '.', effects, slots);
      continue;
    }
    if (name == "training") continue;
    Role role = Role::other;
    if (value.isTensor() && type->is_parameter(i) && value.toTensor().requires_grad()) {
      role = Role::parameter;
    } else if (value.isTensor() && type->is_parameter(i)) {
      role = fits_among_values(value.toTensor(), /*is_buffer=*/false) ? Role::frozen : Role::local;
    } else if (value.isTensor() && type->is_buffer(i)) {
      role = fits_among_values(value.toTensor(), /*is_buffer=*/true) ? Role::buffer : Role::local;
    }
    const bool is_assigned = effects.assigned.contains({type.get(), name});
    slots.push_back({object, i, std::nullopt, prefix + name, role, is_assigned});
    // Tensors in a list get slots too, since recurrent layers read their parameters from a list.
    for (std::size_t element = 0; value.isList() && element < value.toListRef().size(); ++element) {
      if (value.toListRef()[element].isTensor())
        slots.push_back({object, i, element, prefix + name, Role::other, false});
    }
  }
}

// Ties tensors that share a storage, as tied weights do after loading. Otherwise each would get its own place
// among the model's values, and its own gradient.
void ScriptState::tie(std::vector<Slot>& slots) {
  std::vector<Slot*> dense;
  for (Slot& slot : slots) {
    const c10::IValue value = slot.get();
    if (value.isTensor() && value.toTensor().defined() && value.toTensor().layout() == at::kStrided &&
        value.toTensor().numel() > 0)
      dense.push_back(&slot);
  }
  std::ranges::stable_sort(dense, {}, [](const Slot* slot) {
    const at::Tensor tensor = slot->get().toTensor();
    return std::tuple(slot->role, -tensor.numel(), !tensor.is_contiguous());
  });
  std::map<std::pair<const void*, at::ScalarType>, std::vector<const Slot*>> owners;
  for (Slot* slot : dense) {
    const at::Tensor tensor = slot->get().toTensor();
    auto& candidates = owners[{tensor.storage().unsafeGetStorageImpl(), tensor.scalar_type()}];
    if (std::ranges::none_of(candidates, [&](const Slot* owner) { return tie_to(*owner, *slot); }))
      candidates.push_back(slot);
  }
}

// Ties `slot` to `owner` if their tensors share memory, and returns whether they do.
bool ScriptState::tie_to(const Slot& owner, Slot& slot) {
  const at::Tensor whole = owner.get().toTensor(), tensor = slot.get().toTensor();
  const bool is_value = owner.role <= Role::frozen;
  const bool same = whole.storage_offset() == tensor.storage_offset() && whole.sizes() == tensor.sizes() &&
                    whole.strides() == tensor.strides() && whole.requires_grad() == tensor.requires_grad();
  if (!same && (!is_value || !share_elements(whole, tensor))) return false;
  if (is_value && (owner.is_assigned || (slot.is_assigned && slot.role != Role::other)))
    throw FileError(path_ + ": tensors " + owner.name + " and " + slot.name +
                    " share memory, and forward() assigns to one of them; give each its own with clone()");
  if (same) {
    slot.set(whole);
    return true;
  }
  if (!whole.is_contiguous() || slot.is_assigned || tensor.storage_offset() < whole.storage_offset() ||
      storage_end(tensor) > storage_end(whole))
    throw FileError(path_ + ": tensors " + owner.name + " and " + slot.name +
                    " share memory; the second has to be a fixed view inside the first, and the first "
                    "contiguous, or each needs its own with clone()");
  slot.is_view = true;
  views_.push_back({slot, whole, tensor.sizes().vec(), tensor.strides().vec(),
                    tensor.storage_offset() - whole.storage_offset(), tensor.requires_grad()});
  return true;
}

void ScriptState::list_tensors(const std::vector<Slot>& slots) {
  std::unordered_set<const at::TensorImpl*> seen;
  for (const Role role : {Role::parameter, Role::buffer, Role::frozen, Role::local}) {
    for (const Slot& slot : slots) {
      if (slot.role != role || slot.is_view) continue;
      const at::Tensor tensor = slot.get().toTensor();
      if (!seen.insert(tensor.unsafeGetTensorImpl()).second) continue;
      tensors_.all.emplace_back(slot.name, tensor);
      if (role == Role::local) continue;
      if (!fits_among_values(tensor, /*is_buffer=*/false)) {
        throw FileError(path_ + ": tensor " + slot.name + " is " + c10::toString(tensor.scalar_type()) +
                        "; trained parameters have to be dense 32-bit floats, as after float()");
      }
      values_.insert(tensor.unsafeGetTensorImpl());
      (role == Role::parameter ? tensors_.parameters
       : role == Role::buffer  ? tensors_.buffers
                               : tensors_.frozen)
          .emplace_back(slot.name, tensor);
    }
  }
}

// Deep-copies `value`, but shares tensors that are the model's values. IValue::deepcopy() would copy those
// too, and merge slices of a storage.
c10::IValue ScriptState::copy_of(const c10::IValue& value, Copies& copies) const {
  if (value.isTensor()) {
    const at::Tensor& tensor = value.toTensor();
    if (!tensor.defined() || values_.contains(tensor.unsafeGetTensorImpl())) return value;
    at::Tensor& copy = copies[tensor.unsafeGetTensorImpl()];
    const at::Device device =
        tensors_.parameters.empty() ? at::kCPU : tensors_.parameters.front().second.device();
    if (!copy.defined()) copy = device.is_cpu() ? tensor.detach().clone() : tensor.detach().to(device);
    return copy;
  }
  if (value.isList()) {
    const c10::impl::GenericList list = value.toList().copy();
    for (std::size_t i = 0; i < list.size(); ++i) list.set(i, copy_of(list.get(i), copies));
    return list;
  }
  if (value.isGenericDict()) {
    const c10::impl::GenericDict dictionary = value.toGenericDict().copy();
    for (const auto& entry : dictionary) entry.setValue(copy_of(entry.value(), copies));
    return dictionary;
  }
  if (is_tuple_with_tensors(value)) {
    std::vector<c10::IValue> elements = value.toTupleRef().elements().vec();
    for (c10::IValue& element : elements) element = copy_of(element, copies);
    return c10::ivalue::Tuple::createNamed(std::move(elements), value.toTupleRef().type());
  }
  return value;
}

c10::IValue ScriptState::run(bool training, const std::function<c10::IValue()>& pass) {
  Copies copies;
  for (const CopiedAttribute& attribute : copied_) {
    if (training && attribute.latest) {
      attribute.slot.set(*attribute.latest);
    } else if (attribute.is_value) {  // the backward pass may need the value before the assignment
      attribute.slot.set(attribute.given.toTensor().clone());
    } else {
      attribute.slot.set(copy_of(attribute.given, copies));
    }
  }
  c10::IValue output;
  try {
    for (const View& view : views_)
      view.slot.set(view.of(view.is_trained ? view.owner : view.owner.detach()));
    output = pass();
  } catch (...) {
    restore_attributes(false);
    throw;
  }
  restore_attributes(training);
  return output;
}

void ScriptState::restore_attributes(bool keep) {
  const at::NoGradGuard no_grad;
  for (CopiedAttribute& attribute : copied_) {
    c10::IValue now = attribute.slot.get();
    attribute.slot.set(attribute.given);
    if (!keep) continue;
    if (attribute.is_value && has_same_shape_and_type(now, attribute.given.toTensor())) {
      attribute.given.toTensor().copy_(now.toTensor().detach());
      attribute.latest.reset();
    } else {  // a buffer whose shape changed does not fit among the model's values
      attribute.latest = std::move(now);
    }
  }
}

void ScriptState::reset_local() noexcept {
  for (CopiedAttribute& attribute : copied_) attribute.latest.reset();
}

std::vector<std::string> ScriptState::changed_local() const {
  std::vector<std::string> names;
  for (const CopiedAttribute& attribute : copied_) {
    if (attribute.latest && !attribute_looks_unchanged(*attribute.latest, attribute.given))
      names.push_back(attribute.slot.name);
  }
  return names;
}

void ScriptState::prepare_saving() const {
  for (const View& view : views_)
    view.slot.set(view.of(view.owner.detach()).detach().requires_grad_(view.is_trained));
}

}  // namespace gossamer
