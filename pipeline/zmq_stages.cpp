#include "pipeline/zmq_stages.h"

#include <algorithm>
#include <map>
#include <utility>

#include "comms/peer_codec.h"
#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_hub.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"
#include "peers/peer_registration.h"
#include "server/driver/connections.h"
#include "server/driver/intervals.h"
#include "server/shards/shard_role.h"

namespace gossamer {
namespace {

// Sends a frame, and waits if a burst has filled the queue. The next receive() reports any other fault.
void send_between_shards(Transport& transport, Rank to, const Frame& frame) {
  if (const auto sent = send_patiently(transport, to, frame);
      !sent && sent.fault().kind == FaultKind::timeout)
    throw RunError("a shard takes no more messages (" + sent.fault().reason + ")");
}

class LeaderLinks final : public StageNetwork {
 public:
  LeaderLinks(const Options& options, const ParameterLayout& layout, Transport& listener)
      : agreed_(options),
        plan_(options),
        run_id_(agreed_digest(options)),
        listener_(listener),
        connections_(agreed_, layout, listener,
                     {.population = plan_.followers().back() + 1,
                      .answers = {FrameType::stage, FrameType::pipeline}}) {
    // Expect the shard count that a follower's hello has, as a peer's does. Followers check the real count by
    // the roster's length.
    agreed_.set("server.shards", "1");
  }

  // Waits for the followers to register. Returns whether all have.
  bool await_followers(const std::function<bool()>& stop_requested) {
    const std::vector<Node> followers = plan_.followers();
    const auto is_here = [&](Node node) { return addresses_.contains(node); };
    Lobby lobby;
    for (Node named = 0; addresses_.size() < followers.size();) {
      const Node missing = *std::ranges::find_if_not(followers, is_here);
      if (!plan_.is_stage(missing) && std::exchange(named, missing) != missing)
        log_info("all stages are connected; waiting for " + plan_.name_of(missing));
      if (stop_requested()) return false;
      const std::optional<Frame> frame = receive(Clock::now() + kDriverPoll);
      if (frame && frame->header.type == FrameType::address) {
        const std::string address = decode_text(*frame).value_or("");
        if (!address.empty() && address.size() <= kMaxAddressBytes)
          addresses_[frame->header.client] = address;
      }
      if (const auto line = lobby.news({}, plan_.nodes(), plan_.nodes(), is_here, Clock::now()))
        log_info(*line);
    }
    std::vector<std::string> roster;
    roster.reserve(addresses_.size());
    for (const auto& entry : addresses_) roster.push_back(entry.second);
    for (const Node node : followers) connections_.send(node, encode_roster(run_id_, node, roster));
    has_begun_ = true;
    return true;
  }

  void send(Node to, const Frame& frame) override {
    if (const auto rank = connections_.rank_of(to); rank && plan_.is_non_leader_shard(to)) {
      // Allow the shard one answer per byte of the frame, which is more than it needs.
      connections_.ask(to, std::ssize(frame.payload.bytes));
      return send_between_shards(listener_, *rank, frame);
    }
    // Allow the answers that this frame causes: two for a round's command, and the last stage's for a
    // prediction.
    if (frame.header.type == FrameType::pipeline) connections_.ask(to, 2);
    if (frame.header.type == FrameType::stage && to == 0) connections_.ask(plan_.stages - 1, 1);
    connections_.send(to, frame);
  }

  std::optional<Frame> receive(Clock::time_point deadline) override {
    Connections::News news = connections_.take(listener_.receive(deadline));
    if (auto* const frame = std::get_if<Frame>(&news)) return std::move(*frame);
    if (const auto* const applicant = std::get_if<Connections::Applicant>(&news)) admit(*applicant);
    if (const auto* const lost = std::get_if<Connections::Lost>(&news))
      drop_nodes(lost->clients, lost->reason);
    if (const auto* const bad = std::get_if<Connections::Garbled>(&news))
      drop_nodes(bad->clients, bad->reason);
    return std::nullopt;
  }

  void flush(Clock::time_point deadline) override { static_cast<void>(listener_.flush(deadline)); }

 private:
  void admit(const Connections::Applicant& applicant) {
    const Node node = applicant.client;
    if (node == plan_.leader()) {
      connections_.refuse(applicant.message.from,
                          "the ids of all " + std::to_string(node) + " stages are taken");
    } else if (!has_begun_) {
      if (connections_.seat(applicant) != Connections::Seat::none)
        connections_.send(node, encode_text(FrameType::welcome, run_id_, node, ""));
    } else if (connections_.rank_of(node) != applicant.message.from) {
      connections_.refuse(applicant.message.from, "client.id = " + std::to_string(node) +
                                                      ": the pipelines have begun; nobody can join now");
    }
  }

  void drop_nodes(const std::vector<Node>& nodes, const std::string& reason) {
    for (const Node node : nodes) {
      connections_.remove(node);
      addresses_.erase(node);
      if (has_begun_) throw RunError(plan_.name_of(node) + " is lost (" + reason + ")");
    }
  }

  Options agreed_;  // a copy, since a hello may be repeated after the run has chosen its cuts
  PipelinePlan plan_;
  std::uint64_t run_id_;
  Transport& listener_;
  Connections connections_;
  std::map<Node, std::string> addresses_;
  bool has_begun_ = false;
};

// A follower's network. The hub's rank 0 is the leader, and the next ranks are the connections to its
// neighbours. A stage sends over the connections that it has opened, and a shard answers over those.
class StageLinks final : public StageNetwork {
 public:
  StageLinks(const Options& options, std::unique_ptr<Transport> hub, Node self, std::vector<Node> neighbours)
      : plan_(options),
        run_id_(agreed_digest(options)),
        hub_(std::move(hub)),
        self_(self),
        neighbours_(std::move(neighbours)) {
    Rank rank = ranks_[plan_.leader()] = 0;
    for (const Node node : neighbours_) ranks_[node] = ++rank;
  }

  // Waits for the connection to each neighbour, since one that is never made reports no fault.
  void connect(std::chrono::duration<double> patience, const std::map<Node, std::string>& addresses,
               const std::function<bool()>& stop_requested) {
    for (const Node node : neighbours_) send(node, encode_hello(run_id_, self_, {}));
    const auto deadline = Clock::now() + std::chrono::ceil<Clock::duration>(patience);
    while (!hub_->flush(Clock::now() + kDriverPoll) && !stop_requested()) {
      if (Clock::now() < deadline) continue;
      std::string places;
      for (const Node node : neighbours_) places += (places.empty() ? "" : " or ") + addresses.at(node);
      return report_fault(plan_.name_of(self_) + " cannot reach " + places + "; check client.listen" +
                          (plan_.shards > 1 ? " and the shards' server.listen" : ""));
    }
  }

  void send(Node to, const Frame& frame) override {
    if (to == plan_.leader() && !plan_.is_stage(self_)) return send_between_shards(*hub_, 0, frame);
    if (!ranks_.contains(to)) return unsent_[to].push_back(frame);
    const auto sent = hub_->send(ranks_[to], frame);
    if (!sent && to != plan_.leader())
      report_fault(plan_.name_of(to) + " is lost (" + sent.fault().reason + ")");
  }

  std::optional<Frame> receive(Clock::time_point deadline) override {
    auto message = hub_->receive(deadline);
    if (!message) {
      handle_fault(message.fault());
      return std::nullopt;
    }
    const FrameHeader& header = message.value().frame.header;
    const Rank from = message.value().from;
    // Repeat the hello, which a shard that was still registering has missed. All shards are ready by now.
    if (from == 0 && header.type == FrameType::pipeline && plan_.is_stage(self_) &&
        !std::exchange(is_set_up_, true)) {
      for (const Node shard : plan_.non_leader_shards()) send(shard, encode_hello(run_id_, self_, {}));
    }
    if (from == 0) return std::move(message.value().frame);
    const bool is_known = ranks_.contains(header.client) && ranks_[header.client] == from;
    if (header.run_id != run_id_ || !(plan_.is_stage(header.client) || is_known)) return std::nullopt;
    senders_[from] = header.client;
    if (ranks_.try_emplace(header.client, from).second) {
      for (const Frame& frame : std::exchange(unsent_[header.client], {})) send(header.client, frame);
    }
    if (!is_stage_frame(header.type)) return std::nullopt;
    return std::move(message.value().frame);
  }

  void flush(Clock::time_point deadline) override { static_cast<void>(hub_->flush(deadline)); }

 private:
  void handle_fault(const Fault& fault) {
    if (fault.kind == FaultKind::timeout || fault.peer < 0) return;
    if (fault.peer == 0) throw RunError("the server is lost (" + fault.reason + ")");
    const auto place = static_cast<std::size_t>(fault.peer - 1);
    if (place >= neighbours_.size() && !senders_.contains(fault.peer)) return;  // no known node
    const Node node = place < neighbours_.size() ? neighbours_[place] : senders_[fault.peer];
    report_fault(plan_.name_of(node) + " is lost (" + fault.reason + ")");
  }

  // Reports a lost neighbour to the leader instead of failing, since the neighbour may only have seen the
  // run's end first.
  void report_fault(const std::string& reason) {
    if (std::exchange(has_reported_fault_, true)) return;
    static_cast<void>(hub_->send(0, encode_text(FrameType::leave, run_id_, self_, reason)));
  }

  PipelinePlan plan_;
  std::uint64_t run_id_;
  std::unique_ptr<Transport> hub_;
  Node self_;
  std::vector<Node> neighbours_;
  std::map<Rank, Node> senders_;
  std::map<Node, Rank> ranks_;                 // the hub's rank for sending to each node
  std::map<Node, std::vector<Frame>> unsent_;  // a shard's frames for stages whose hello has not come
  bool is_set_up_ = false, has_reported_fault_ = false;
};

}  // namespace

std::unique_ptr<StageNetwork> await_stages(const Options& options, const ParameterLayout& layout,
                                           Transport& listener, const std::function<bool()>& stop_requested) {
  auto links = std::make_unique<LeaderLinks>(options, layout, listener);
  if (!links->await_followers(stop_requested)) return nullptr;
  return links;
}

std::optional<JoinedStage> join_stages(const Options& options, const ParameterLayout& layout,
                                       const StageConnection& connection,
                                       const std::function<bool()>& stop_requested) {
  const PipelinePlan plan(options);
  std::unique_ptr<ZmqHub> own = make_zmq_hub(connection.inbox);
  ZmqHub& hub = *own;
  hub.connect(connection.server);
  std::unique_ptr<Transport> transport = connection.wrap(std::move(own));
  const auto introduction =
      PeerRegistration(*transport, options, layout, connection.id, hub.endpoint(), connection.patience)
          .run(stop_requested);
  if (!introduction) return std::nullopt;
  const Node self = introduction->client;
  const std::vector<Node> followers = plan.followers();
  if (introduction->addresses.size() != followers.size() || !std::ranges::binary_search(followers, self)) {
    const std::string reason = "server.shards = " + options.raw("server.shards") + " at " +
                               plan.name_of(self) +
                               ": the server lists other stages or shards; start all with the same value";
    static_cast<void>(
        transport->send(0, encode_text(FrameType::leave, agreed_digest(options), self, reason)));
    static_cast<void>(transport->flush(Transport::Clock::now() + kDriverFlush));
    throw ConfigError(reason);
  }
  std::map<Node, std::string> addresses;
  for (std::size_t i = 0; i < followers.size(); ++i) addresses[followers[i]] = introduction->addresses[i];
  for (const Node node : plan.neighbours(self)) {
    ZmqClientSettings link;
    link.connect = addresses[node];
    link.limits = connection.server.limits;
    if (!plan.is_stage(node)) link.keys = connection.server.keys;
    if (const auto& keys = connection.inbox.keys; keys && plan.is_stage(node))
      link.keys = {keys->secret_key, read_public_key(public_key_file(keys->clients, node))};
    hub.connect(link);
  }
  auto links = std::make_unique<StageLinks>(options, std::move(transport), self, plan.neighbours(self));
  links->connect(connection.patience, addresses, stop_requested);
  return JoinedStage{self, std::move(links)};
}

}  // namespace gossamer
