// Removes dead channels, found from the weights alone, to get the smaller dense net of Li, Kadav, Durdanovic,
// Samet, Graf: "Pruning filters for efficient ConvNets", ICLR 2017.
#include <algorithm>
#include <span>

#include "models/export/trained_network.h"

namespace gossamer {
namespace {

// Activations that share their channels (first axis), with the layers that write and read them. A channel of
// zeros stays zero through the operations in between.
struct ChannelGroup {
  std::size_t channels = 0;
  bool is_fixed = false;  // cannot shrink: the input, the logits, or channels on another axis
  std::vector<Operation*> values{}, writers{}, readers{};
};

template <class T>
void append_to(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

std::vector<ChannelGroup> channel_groups(Network& network) {
  std::vector<ChannelGroup> groups{{.is_fixed = true}};
  std::map<std::string, std::size_t> group_of{{kNetworkInput, 0}};
  std::size_t group = 0;
  for (Block& block : network.blocks) {
    for (Operation& operation : block.operations) {
      group = group_of.at(operation.inputs.front());
      if (is_dense_or_convolution(operation)) {
        groups[group].readers.push_back(&operation);
        group = groups.size();
        groups.push_back(
            {.channels = static_cast<std::size_t>(operation.shape.front()), .writers = {&operation}});
      }
      const bool keeps_axis =
          operation.kind == Operation::Kind::reshape || operation.kind == Operation::Kind::dense
              ? operation.shape.size() == 1
              : operation.kind != Operation::Kind::lstm;
      groups[group].is_fixed |= !keeps_axis;
      if (const std::size_t other = group_of.at(operation.inputs.back());
          operation.kind == Operation::Kind::add && other != group) {
        groups[group].is_fixed |= groups[other].is_fixed;
        append_to(groups[group].values, groups[other].values);
        append_to(groups[group].writers, groups[other].writers);
        append_to(groups[group].readers, groups[other].readers);
        groups[other] = {.is_fixed = true};
        for (auto& [name, number] : group_of) number = number == other ? group : number;
      }
      groups[group].values.push_back(&operation);
      group_of[operation.name] = group;
    }
  }
  groups[group].is_fixed = true;
  return groups;
}

// A tensor as runs of values that belong to one channel each: along axis 0 in a writer, and 1 in a reader.
struct TensorByChannel {
  NetworkTensor& tensor;
  std::vector<float>& values;
  std::size_t axis, channels;

  std::size_t run_length() const {
    return values.size() / channels / static_cast<std::size_t>(axis == 0 ? 1 : tensor.shape.front());
  }
  void mark_nonzero(std::vector<bool>& marks) const {
    const std::size_t run = run_length();
    for (std::size_t first = 0; first < values.size(); first += run) {
      if (std::ranges::any_of(std::span(values).subspan(first, run), [](float value) { return value != 0; }))
        marks[first / run % channels] = true;
    }
  }
  void keep_channels(const std::vector<bool>& kept) const {
    const std::size_t run = run_length();
    std::vector<float> rest;
    for (std::size_t first = 0; first < values.size(); first += run) {
      if (kept[first / run % channels])
        rest.insert(rest.end(), values.data() + first, values.data() + first + run);
    }
    values = std::move(rest);
    tensor.shape[axis] = tensor.shape[axis] / std::ssize(kept) * std::ranges::count(kept, true);
  }
};

// Removes the group's dead channels. Returns whether there were any.
bool remove_dead_of_group(const ChannelGroup& group, TrainedNetwork& trained) {
  std::vector<TensorByChannel> tensors;
  const auto add = [&](const std::string& name, std::size_t axis) {
    for (Block& block : trained.network.blocks) {
      const auto found = std::ranges::find(block.tensors, name, &NetworkTensor::name);
      if (found != block.tensors.end())
        tensors.push_back({*found, trained.values.at(name), axis, group.channels});
    }
  };
  for (const Operation* writer : group.writers) {
    for (const std::string& name : writer->tensors) add(name, 0);
  }
  for (const Operation* reader : group.readers) add(reader->tensors.front(), 1);

  std::vector<bool> written(group.channels), kept(group.channels);
  for (const TensorByChannel& runs : tensors) runs.mark_nonzero(runs.axis == 0 ? written : kept);
  for (std::size_t channel = 0; channel < group.channels; ++channel)
    kept[channel] = kept[channel] && written[channel];
  if (!std::ranges::contains(kept, true)) kept.front() = true;
  const std::int64_t count = std::ranges::count(kept, true);
  if (count == std::ssize(kept)) return false;
  for (const TensorByChannel& runs : tensors) runs.keep_channels(kept);
  for (Operation* value : group.values)
    value->shape.front() = value->shape.front() / std::ssize(kept) * count;
  return true;
}

}  // namespace

void remove_dead_channels(TrainedNetwork& trained) {
  // A removed unit may have been the only reader, or the only input, of another one.
  for (bool has_shrunk = true; has_shrunk;) {
    has_shrunk = false;
    for (const ChannelGroup& group : channel_groups(trained.network))
      has_shrunk |= !group.is_fixed && remove_dead_of_group(group, trained);
  }
}

}  // namespace gossamer
