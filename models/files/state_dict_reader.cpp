// Reads the table of tensors out of a pickle. Nothing is imported or called: an object of any other kind, as
// a checkpoint has beside its weights, is a placeholder.
#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <stdexcept>
#include <utility>
#include <variant>

#include "models/files/pickle_opcodes.h"
#include "models/files/state_dict.h"

namespace gossamer {
namespace {

using namespace pickle_format;  // NOLINT(google-build-using-namespace)

// Limits that torch.save() never exceeds; they bound the memory that a small file can demand.
constexpr int kDeepest = 8;
constexpr std::size_t kMostDimensions = 64, kLongestName = 1024;

// A value on the unpickler's stack. Anything that can grow is shared, so that copies out of the memo cost
// nothing, and a dictionary is an index into a table, so that it may contain itself.
struct Value;
struct Mark {};
struct Nothing {};
using Text = std::shared_ptr<const std::string>;
struct Global {
  Text name;
};
struct Tuple {
  std::shared_ptr<const std::vector<Value>> items;
  int depth;
};
using Tensor = std::shared_ptr<const PickledTensor>;
struct Dictionary {
  std::size_t index;
};
struct Storage {
  Text type, record;
  std::int64_t elements;
};
struct Value {
  std::variant<Nothing, Mark, std::int64_t, Text, Global, Tuple, Dictionary, Storage, Tensor> content;
};

struct DictionaryEntries {
  std::vector<std::pair<Text, Value>> items;  // a key that is not a string is null
  bool has_only_tensors = true;
};

[[noreturn]] void refuse(const std::string& why) { throw std::runtime_error(why); }

template <class T>
const T& as(const Value& value) {
  const T* content = std::get_if<T>(&value.content);
  if (content == nullptr) refuse("holds something other than named tensors");
  return *content;
}

std::vector<std::int64_t> tuple_integers(const Value& value) {
  const std::vector<Value>& items = *as<Tuple>(value).items;
  if (items.size() > kMostDimensions) refuse("holds a tensor of more than 64 dimensions");
  std::vector<std::int64_t> result;
  result.reserve(items.size());
  for (const Value& item : items) result.push_back(as<std::int64_t>(item));
  return result;
}

// Returns whether every element of the tensor lies inside its storage.
bool fits_storage(const PickledTensor& tensor) {
  if (tensor.storage_elements < 0 || tensor.offset < 0 || tensor.sizes.size() != tensor.strides.size())
    return false;
  std::int64_t elements = 1, last = tensor.offset;
  bool empty = false;
  for (std::size_t i = 0; i < tensor.sizes.size(); ++i) {
    const std::int64_t size = tensor.sizes[i], stride = tensor.strides[i];
    if (size < 0 || stride < 0) return false;
    if (size == 0) empty = true;
    std::int64_t reach = 0;
    if (size > 0 &&
        (__builtin_mul_overflow(elements, size, &elements) ||
         __builtin_mul_overflow(size - 1, stride, &reach) || __builtin_add_overflow(last, reach, &last))) {
      return false;
    }
  }
  return empty || (elements <= tensor.storage_elements && last < tensor.storage_elements);
}

// A stack machine that knows the opcodes and the three functions that a state_dict needs.
class Unpickler {
 public:
  explicit Unpickler(std::span<const std::byte> bytes) : bytes_(bytes) {}

  const DictionaryEntries& entries_of(const Dictionary& dictionary) const {
    return dictionaries_[dictionary.index];
  }

  Value run() {
    for (;;) {
      const auto code = read_fixed<Opcode>();
      if (code == kStop) return pop();
      step(code);
    }
  }

 private:
  void step(Opcode code) {
    switch (code) {
      case kProto:
        if (read_fixed<unsigned char>() > 5) refuse("is pickled in an unknown protocol");
        break;
      case kMark:
        stack_.push_back({Mark{}});
        break;
      case kNone:
      case kEmptyList:
      case kEmptySet:
        stack_.push_back({Nothing{}});
        break;
      case kNewTrue:
      case kNewFalse:
        stack_.push_back({std::int64_t{code == kNewTrue}});
        break;
      case kBinInt:
        stack_.push_back({std::int64_t{read_fixed<std::int32_t>()}});
        break;
      case kBinInt1:
        stack_.push_back({std::int64_t{read_fixed<std::uint8_t>()}});
        break;
      case kBinInt2:
        stack_.push_back({std::int64_t{read_fixed<std::uint16_t>()}});
        break;
      case kLong1:
        stack_.push_back(read_long());
        break;
      case kBinUnicode:
        push_text(read_chars(read_fixed<std::uint32_t>()));
        break;
      case kShortBinUnicode:
        push_text(read_chars(read_fixed<std::uint8_t>()));
        break;
      case kBinFloat:
        skip_value(sizeof(double));
        break;
      case kShortBinBytes:
        skip_value(read_fixed<std::uint8_t>());
        break;
      case kBinBytes:
        skip_value(read_fixed<std::uint32_t>());
        break;
      case kByteArray8:
        skip_value(read_fixed<std::uint64_t>());
        break;
      case kFrame:
        read_fixed<std::uint64_t>();
        break;
      case kStackGlobal: {
        const Value member = pop();
        const std::string global = *as<Text>(pop()) + ' ' + *as<Text>(member);
        if (global.contains('\n')) refuse("is not a valid pickle");
        stack_.push_back({Global{checked_name(global)}});
        break;
      }
      case kGlobal: {
        const std::string module = read_text_line();
        stack_.push_back({Global{checked_name(module + ' ' + read_text_line())}});
        break;
      }
      case kReduce: {
        const Value arguments = pop();
        const Value function = pop();
        const Global* const global = std::get_if<Global>(&function.content);
        const Tuple* const listed = std::get_if<Tuple>(&arguments.content);
        stack_.push_back(global != nullptr && listed != nullptr ? call_global(*global->name, *listed->items)
                                                                : Value{});
        break;
      }
      case kNewObject:
        pop();
        pop();
        stack_.emplace_back();
        break;
      case kBuild:  // sets attributes, such as an OrderedDict's _metadata
      case kAppend:
        pop();
        break;
      case kAppends:
      case kAddItems:
        pop_to_mark();
        break;
      case kFrozenSet:
        pop_to_mark();
        stack_.emplace_back();
        break;
      case kMemoize:
        memo_.insert_or_assign(static_cast<std::uint32_t>(memo_.size()), top());
        break;
      case kEmptyDict:
        stack_.push_back(new_dictionary());
        break;
      case kEmptyTuple:
        push_tuple(0);
        break;
      case kTuple1:
        push_tuple(1);
        break;
      case kTuple2:
        push_tuple(2);
        break;
      case kTuple3:
        push_tuple(3);
        break;
      case kTuple:
        stack_.push_back(checked_tuple(pop_to_mark()));
        break;
      case kSetItem: {
        const Value value = pop();
        const Value key = pop();
        set_item(top(), key, value);
        break;
      }
      case kSetItems: {
        const std::vector<Value> items = pop_to_mark();
        if (items.size() % 2 != 0) refuse("is not a valid pickle");
        for (std::size_t i = 0; i < items.size(); i += 2) set_item(top(), items[i], items[i + 1]);
        break;
      }
      case kBinPut:
        memo_[read_fixed<std::uint8_t>()] = top();
        break;
      case kLongBinPut:
        memo_[read_fixed<std::uint32_t>()] = top();
        break;
      case kBinGet:
        stack_.push_back(memo_entry(read_fixed<std::uint8_t>()));
        break;
      case kLongBinGet:
        stack_.push_back(memo_entry(read_fixed<std::uint32_t>()));
        break;
      case kBinPersistentId:
        stack_.push_back(parse_storage(pop()));
        break;
      default:
        refuse("holds something other than named tensors");
    }
  }

  template <class T>
  T read_fixed() {
    T value;
    if (bytes_.size() - at_ < sizeof value) refuse("ends within its table of tensors");
    std::memcpy(&value, bytes_.data() + at_, sizeof value);
    at_ += sizeof value;
    return value;
  }
  std::string read_chars(std::size_t size) {
    if (bytes_.size() - at_ < size) refuse("ends within its table of tensors");
    std::string value(reinterpret_cast<const char*>(bytes_.data() + at_), size);
    at_ += size;
    return value;
  }
  std::string read_text_line() {
    std::size_t end = at_;
    while (end < bytes_.size() && bytes_[end] != std::byte{'\n'}) ++end;
    if (end == bytes_.size()) refuse("ends within its table of tensors");
    std::string value = read_chars(end - at_);
    ++at_;
    return value;
  }
  static Text checked_name(std::string value) {
    if (value.size() > kLongestName) refuse("holds a name of more than 1024 characters");
    return std::make_shared<const std::string>(std::move(value));
  }
  void push_text(std::string value) {
    stack_.push_back(value.size() > kLongestName ? Value{} : Value{checked_name(std::move(value))});
  }
  void skip_value(std::size_t size) {
    read_chars(size);
    stack_.emplace_back();
  }
  Value read_long() {
    const std::string digits = read_chars(read_fixed<std::uint8_t>());
    if (digits.size() > sizeof(std::int64_t)) return {};
    std::uint64_t value =
        !digits.empty() && static_cast<signed char>(digits.back()) < 0 ? ~std::uint64_t{0} : 0;
    std::memcpy(&value, digits.data(), digits.size());
    return {static_cast<std::int64_t>(value)};
  }

  const Value& top() const {
    if (stack_.empty()) refuse("is not a valid pickle");
    return stack_.back();
  }
  Value pop() {
    Value value = top();
    stack_.pop_back();
    return value;
  }
  std::vector<Value> pop_to_mark() {
    std::size_t begin = stack_.size();
    while (begin > 0 && !std::holds_alternative<Mark>(stack_[begin - 1].content)) --begin;
    if (begin == 0) refuse("is not a valid pickle");
    std::vector<Value> items(std::make_move_iterator(stack_.begin() + static_cast<std::ptrdiff_t>(begin)),
                             std::make_move_iterator(stack_.end()));
    stack_.resize(begin - 1);
    return items;
  }
  void push_tuple(std::size_t size) {
    if (stack_.size() < size) refuse("is not a valid pickle");
    std::vector<Value> items(stack_.end() - static_cast<std::ptrdiff_t>(size), stack_.end());
    stack_.resize(stack_.size() - size);
    stack_.push_back(checked_tuple(std::move(items)));
  }
  static Value checked_tuple(std::vector<Value> items) {
    int depth = 1;
    for (const Value& item : items) {
      if (const Tuple* inner = std::get_if<Tuple>(&item.content)) depth = std::max(depth, inner->depth + 1);
    }
    if (depth > kDeepest) return {};
    return {Tuple{std::make_shared<const std::vector<Value>>(std::move(items)), depth}};
  }
  const Value& memo_entry(std::uint32_t index) const {
    const auto found = memo_.find(index);
    if (found == memo_.end()) refuse("is not a valid pickle");
    return found->second;
  }
  Value new_dictionary() {
    dictionaries_.emplace_back();
    return {Dictionary{dictionaries_.size() - 1}};
  }
  void set_item(const Value& target, const Value& key, const Value& value) {
    const Dictionary* const dictionary = std::get_if<Dictionary>(&target.content);
    if (dictionary == nullptr) return;  // the target is a placeholder for a dict subclass: drop the item
    const Text* const word = std::get_if<Text>(&key.content);
    DictionaryEntries& entries = dictionaries_[dictionary->index];
    entries.items.emplace_back(word == nullptr ? nullptr : *word, value);
    if (word == nullptr || !std::holds_alternative<Tensor>(value.content)) entries.has_only_tensors = false;
  }

  // Parses a persistent id: ("storage", type, record, device, elements).
  static Value parse_storage(const Value& id) {
    const std::vector<Value>& items = *as<Tuple>(id).items;
    if (items.size() != 5 || *as<Text>(items[0]) != "storage") refuse("holds a storage of an unknown form");
    return {Storage{as<Global>(items[1]).name, as<Text>(items[2]), as<std::int64_t>(items[4])}};
  }

  Value call_global(const std::string& function, const std::vector<Value>& arguments) {
    if (function == kOrderedDict && arguments.empty()) return new_dictionary();
    if (function == kRebuildParameter && !arguments.empty()) return arguments[0];
    if (function == kRebuildTensor && arguments.size() >= 4) {
      const Storage& storage = as<Storage>(arguments[0]);
      PickledTensor tensor{{},
                           storage.type->substr(storage.type->find(' ') + 1),
                           *storage.record,
                           storage.elements,
                           as<std::int64_t>(arguments[1]),
                           tuple_integers(arguments[2]),
                           tuple_integers(arguments[3])};
      if (!fits_storage(tensor)) refuse("holds a tensor that lies outside of its storage");
      return {std::make_shared<const PickledTensor>(std::move(tensor))};
    }
    return {};
  }

  std::span<const std::byte> bytes_;
  std::size_t at_ = 0;
  std::vector<Value> stack_;
  std::map<std::uint32_t, Value> memo_;
  std::vector<DictionaryEntries> dictionaries_;
};

// Returns the weights in a checkpoint: under one of the usual keys, or else its only dictionary of tensors.
// Null if it has no such dictionary.
const DictionaryEntries* find_weights(const DictionaryEntries& checkpoint, const Unpickler& unpickler) {
  for (const char* const usual :
       {"state_dict", "model_state_dict", "model", "model_state", "net", "module"}) {
    for (const auto& [key, value] : checkpoint.items) {
      const Dictionary* const inner = std::get_if<Dictionary>(&value.content);
      if (key != nullptr && *key == usual && inner != nullptr) return &unpickler.entries_of(*inner);
    }
  }
  const DictionaryEntries* only = nullptr;
  Text only_key;
  for (const auto& [key, value] : checkpoint.items) {
    const Dictionary* const inner = std::get_if<Dictionary>(&value.content);
    if (key == nullptr || inner == nullptr) continue;
    const DictionaryEntries& entries = unpickler.entries_of(*inner);
    if (!entries.has_only_tensors || entries.items.empty()) continue;
    if (only != nullptr)
      refuse("holds weights under " + *only_key + " and under " + *key + ", and none under model");
    only = &entries;
    only_key = key;
  }
  return only;
}

}  // namespace

std::vector<PickledTensor> unpickle_state_dict(std::span<const std::byte> pickle) {
  Unpickler unpickler(pickle);
  const Value value = unpickler.run();
  const Dictionary* const whole = std::get_if<Dictionary>(&value.content);
  if (whole == nullptr) refuse("holds no dictionary, but another object, such as a whole module");
  const DictionaryEntries* weights = &unpickler.entries_of(*whole);
  for (int depth = 0; depth < kDeepest && !weights->has_only_tensors; ++depth) {
    const DictionaryEntries* const inner = find_weights(*weights, unpickler);
    if (inner == nullptr) break;
    weights = inner;
  }
  std::vector<PickledTensor> tensors;
  for (const auto& [name, item] : weights->items) {
    if (name == nullptr) refuse("holds something other than named tensors");
    const Tensor* const tensor = std::get_if<Tensor>(&item.content);
    if (tensor == nullptr) refuse("holds " + *name + ", which is not a tensor");
    tensors.push_back(**tensor);
    tensors.back().name = *name;
  }
  return tensors;
}

}  // namespace gossamer
