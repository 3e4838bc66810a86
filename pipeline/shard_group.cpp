#include "pipeline/shard_group.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "comms/copies/copy_codec.h"

namespace gossamer {

ShardGroup::ShardGroup(StageGroup& group, std::span<const BlockRange> stages, const Parameters& initial)
    : group_(group), plan_(group.plan()) {
  // Stages and shards derive their pieces from the outline alone, so it must have the model's tensor order.
  if (!std::ranges::equal(group.model().tensors(group.model().whole()), initial.layout->tensors(), {},
                          &TensorSpec::name, &TensorSpec::name))
    throw std::logic_error("pipelines: the outline and the model order their tensors differently");
  const ShardPlan ranges(*initial.layout, plan_.shards);
  for (const Node node : plan_.non_leader_shards()) {
    for (const BlockRange blocks : stages) group_.command(node, control_message(SetUpStage{blocks}));
    const auto range = ranges.part(std::span(initial.values), plan_.shard_of(node));
    group_.command(node, {.subject = Subject::floats, .content = pack(range)});
    group_.answer(node, Subject::ready);
  }
}

void ShardGroup::send_orders_at(const std::vector<ShardOrder>& orders, Seconds since) {
  for (const auto some : per_frame(orders)) {
    const StageMessage message{.subject = Subject::orders, .content = {0, encode_orders(0, some).payload}};
    for (const Node node : plan_.non_leader_shards()) group_.command(node, message, since);
  }
}

std::vector<std::vector<ShardSection>> ShardGroup::show(std::vector<ShardOrder> orders) {
  orders.push_back({ShardOrder::Kind::show_end});
  tell(orders);
  std::vector<std::vector<ShardSection>> shown;
  for (const Node node : plan_.non_leader_shards()) {
    std::vector<ShardSection>& sections = shown.emplace_back();
    while (sections.empty() || sections.back().kind != ShardSection::Kind::end)
      sections.push_back(section_from_message(plan_, group_.answer(node, Subject::section)));
    sections.pop_back();
  }
  return shown;
}

void ShardGroup::restore(std::size_t shard, std::vector<ShardSection> sections) {
  sections.emplace_back();
  for (ShardSection& section : sections)
    group_.command(plan_.shard_node(shard), shard_section_message(std::move(section)));
}

}  // namespace gossamer
