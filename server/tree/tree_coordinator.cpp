#include "server/tree/tree_coordinator.h"

#include <algorithm>
#include <iterator>

#include "comms/codec.h"
#include "comms/topologies/topology.h"

namespace gossamer {

TreeCoordinator::TreeCoordinator(const Options& options, NodeRule rule, std::shared_ptr<const Parameters> initial,
                                 LinkTimes times, RoundPhases phases)
    : plan_(options.integer("data.clients"), tree_fanout(options)),
      times_(std::move(times)),
      run_id_(options.digest()),
      root_(make_node_coordinator(options, rule, plan_, plan_.root(), initial, std::move(phases))) {
  for (std::int64_t j = 0; j < plan_.aggregators(); ++j)
    aggregators_.push_back(std::make_unique<EdgeAggregator>(options, rule, plan_, plan_.aggregator(j), initial));
}

Actions TreeCoordinator::handle(Event event, Seconds now) {
  if (const auto* wake = std::get_if<Deadline>(&event)) {
    const auto found = under_way_.extract(wake->token);
    return found ? deliver(found.mapped(), now) : Actions{};
  }
  Actions out;
  if (!begun_) {
    // Outside of lockstep the first aggregators could make all rounds before the last client has joined.
    const auto* joined = std::get_if<Joined>(&event);
    if (joined != nullptr) waiting_.push_back(joined->client);
    if (std::ssize(waiting_) >= plan_.clients()) {
      std::ranges::sort(waiting_);
      waiting_.erase(std::unique(waiting_.begin(), waiting_.end()), waiting_.end());
    }
    if (joined != nullptr && std::ssize(waiting_) < plan_.clients()) return {};
    begun_ = true;
    out = begin_above(now);
    for (const ClientId first : std::exchange(waiting_, {}))
      std::ranges::move(pass_on(plan_.parent_of(first), Joined{first}, now), std::back_inserter(out));
    if (joined != nullptr) return out;
  }
  const auto client = client_of(event);
  const ClientId node = client ? plan_.parent_of(*client) : TreePlan::kRoot;
  std::ranges::move(pass_on(node, std::move(event), now), std::back_inserter(out));
  return out;
}

Actions TreeCoordinator::begin_above(Seconds now) {
  Actions out;
  for (std::int64_t j = 0; j < plan_.aggregators(); ++j) {
    const TreeNode& node = plan_.aggregator(j);
    std::ranges::move(pass_on(node.parent, Joined{node.id}, now), std::back_inserter(out));
  }
  return out;
}

Actions TreeCoordinator::perform(ClientId id, Actions actions, Seconds now) {
  const TreeNode& node = plan_.node(id);
  Actions out;
  for (Action& action : actions) {
    if (auto* report = std::get_if<Report>(&action)) {
      if (!report->note.empty()) note_ += (note_.empty() ? "" : "; ") + report->note;
      send({id, encode_update(run_id_, report->update)}, now, out);
    } else if (auto* finish = std::get_if<Finish>(&action); finish && node.level > 0) {
      std::ranges::move(pass_on(node.parent, Left{id, finish->reason}, now), std::back_inserter(out));
    } else if (auto* model = std::get_if<SendModel>(&action); model && !node.over_clients) {
      const Frame frame =
          encode_model(run_id_, model->round, node.first_child, model->base(), model->model, model->terms);
      for (const ClientId child : model->clients) send({child, readdress(frame, child)}, now, out);
    } else if (std::holds_alternative<Abandon>(action) && !node.over_clients) {
      // An aggregator's late work ends in vain.
    } else {
      if (auto* commit = std::get_if<Commit>(&action)) {
        // The driver counts what goes to and from the clients, and this object the rest, when it happens.
        commit->metrics.bytes_up = std::exchange(bytes_up_, 0);
        commit->metrics.bytes_down = std::exchange(bytes_down_, 0);
        commit->note += std::exchange(note_, {});
      }
      out.push_back(std::move(action));
    }
  }
  return out;
}

void TreeCoordinator::send(Delivery delivery, Seconds now, Actions& out) {
  const FrameHeader& header = delivery.frame.header;
  const std::size_t bytes = delivery.frame.wire_bytes();
  const bool down = header.type == FrameType::model;
  (down ? bytes_down_ : bytes_up_) += bytes;
  const LinkTimes::Time& time = down ? times_.down : times_.up;
  if (!time) {
    std::ranges::move(deliver(delivery, now), std::back_inserter(out));
    return;
  }
  out.emplace_back(Wake{token_, time(bytes, delivery.aggregator, header.round, now)});
  under_way_.emplace(token_++, std::move(delivery));
}

Actions TreeCoordinator::deliver(const Delivery& delivery, Seconds now) {
  const ClientId id = delivery.aggregator;
  const TreeNode& node = plan_.node(id);
  const auto lose = [&](const Fault& fault) { return pass_on(node.parent, Left{id, fault.reason}, now); };
  const auto received = pass_through(delivery.frame);
  if (!received) return lose(received.fault());
  if (delivery.frame.header.type == FrameType::model) {
    const auto model = decode_model(received.value());
    if (!model) return lose(model.fault());
    auto actions = aggregator(id).asked(delivery.frame.header, model.value(), now);
    if (!actions) return lose(actions.fault());
    return perform(id, std::move(actions).value(), now);
  }
  auto update = decode_update(received.value());
  if (!update) return lose(update.fault());
  return pass_on(node.parent, Arrived{std::move(update).value()}, now);
}

}  // namespace gossamer
