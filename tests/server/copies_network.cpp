#include "tests/server/copies_network.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace gossamer::copies {

Network::Port::Port(Network& network, int node_number, std::string listen)
    : node(node_number), address(std::move(listen)), network_(network) {}

Result<Message> Network::Port::receive(Clock::time_point) {
  if (inbox.empty() && is_open && wait) wait();
  if (inbox.empty() || !is_open) return Fault{FaultKind::timeout, "nothing arrived"};
  Result<Message> first = std::move(inbox.front());
  inbox.pop_front();
  return first;
}

void Network::Port::disconnect(Rank peer) {
  for (Wire& wire : network_.wires_) {
    if (wire.listener.port == this && wire.listener.rank == peer) network_.cut(wire);
  }
}

void Network::Port::dial(Rank rank, const std::string& to) {
  if (const auto old = lines_.find(rank); old != lines_.end()) {
    if (old->second.to == to) return;
    if (Wire* const wire = old->second.wire) {
      network_.cut(*wire);
      wire->dialler.coming.clear();
    }
    lines_.erase(old);
  }
  if (!to.empty()) lines_[rank] = {to};
}

Result<std::monostate> Network::Port::send_frame(Rank to, const Frame& frame) {
  // The processes are stepped by a stop request, at which a shard says leave.
  if (!is_open || frame.header.type == FrameType::leave) return std::monostate{};
  Wire* wire = nullptr;
  if (const auto line = lines_.find(to); line != lines_.end()) {
    network_.connect(*this, to);
    wire = line->second.wire;
    if (wire == nullptr) line->second.unsent.push_back(frame);
  }
  for (Wire& known : network_.wires_) {
    if (known.listener.port == this && known.listener.rank == to) wire = &known;
  }
  if (wire == nullptr || wire->is_broken) return std::monostate{};
  Wire::End& other = wire->dialler.port == this ? wire->listener : wire->dialler;
  other.coming.emplace_back(Message{other.rank, frame});
  network_.sent(*wire, *this, *other.port, frame);
  return std::monostate{};
}

void Network::connect(Port& port, Rank rank) {
  Port::Line& line = port.lines_.at(rank);
  if (line.wire != nullptr || !port.is_open) return;
  const auto other =
      std::ranges::find_if(ports_, [&](const Port& p) { return p.is_open && p.address == line.to; });
  if (other == ports_.end()) return;
  line.wire = &wires_.emplace_back(Wire{{&port, rank}, {&*other, other->next_guest_++}});
  for (Frame& frame : std::exchange(line.unsent, {}))
    line.wire->listener.coming.emplace_back(Message{line.wire->listener.rank, std::move(frame)});
}

void Network::cut(Wire& wire, bool loses_frames) {
  if (std::exchange(wire.is_broken, true)) return;
  for (Wire::End* end : {&wire.dialler, &wire.listener}) {
    for (auto lost = loses_frames ? below(end->coming.size() + 1) : 0; lost > 0; --lost)
      end->coming.pop_back();
    end->coming.emplace_back(Fault{FaultKind::disconnected, "its connection ended", end->rank});
  }
}

void Network::close(Port& port, bool killed) {
  port.is_open = false;
  for (Wire& wire : wires_) {
    if (wire.dialler.port == &port || wire.listener.port == &port) cut(wire, killed);
  }
}

Network::Port* Network::deliver() {
  for (Port& port : ports_) {
    for (const auto& line : port.lines_) connect(port, line.first);
  }
  std::vector<std::pair<Wire*, Wire::End*>> busy;
  for (Wire& wire : wires_) {
    for (Wire::End* end : {&wire.dialler, &wire.listener}) {
      if (end->port->is_open && !end->coming.empty()) busy.emplace_back(&wire, end);
    }
  }
  if (busy.empty()) return nullptr;
  // The smaller of two draws, so that some connections stay far behind the others.
  const auto [wire, end] = busy[std::min(below(busy.size()), below(busy.size()))];
  if (!end->coming.front() && end == &wire->dialler) end->port->lines_.at(end->rank).wire = nullptr;
  end->port->inbox.push_back(std::move(end->coming.front()));
  end->coming.pop_front();
  return end->port;
}

bool Network::is_missed(const Port& port) const {
  return std::ranges::any_of(wires_, [&](const Wire& wire) {
    return wire.dialler.port == &port && wire.listener.port->is_open && !wire.listener.coming.empty();
  });
}

}  // namespace gossamer::copies
