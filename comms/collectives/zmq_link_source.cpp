#include "comms/collectives/zmq_link_source.h"

#include <optional>
#include <utility>

namespace gossamer {
namespace {

class ZmqLinkSource final : public LinkSource {
 public:
  using WrapLink = std::function<std::unique_ptr<Link>(std::unique_ptr<Link>)>;

  ZmqLinkSource(ZmqLinkSettings settings, WrapLink wrap)
      : settings_(std::move(settings)), wrap_(std::move(wrap)) {
    settings_.resends = true;
    settings_.linger = {};  // discard unsent data: a link closes only when its group is over
    settings_.while_meeting = [this] {
      if (!is_wanted_()) throw ConnectCancelled{};
    };
  }

  std::string listen() override { return endpoint_.emplace(settings_).address(); }

  Result<std::unique_ptr<Link>> connect(const Topology& topology, const LinkGroup& group, Rank self,
                                        const std::function<bool()>& is_wanted) override {
    is_wanted_ = is_wanted;
    endpoint_->set_group(settings_.group + group.number, group.members);
    try {
      auto link = endpoint_->connect(topology, self, group.addresses,
                                     Link::Clock::now() + settings_.heartbeat_timeout);
      if (!link) return link.fault();
      return wrap_(std::move(link).value());
    } catch (const ConnectCancelled&) {
      return Fault{FaultKind::failed, "the link is not wanted any more"};
    }
  }

 private:
  struct ConnectCancelled {};

  ZmqLinkSettings settings_;
  WrapLink wrap_;
  std::function<bool()> is_wanted_;
  std::optional<ZmqEndpoint> endpoint_;
};

}  // namespace

std::unique_ptr<LinkSource> make_zmq_link_source(
    ZmqLinkSettings settings, std::function<std::unique_ptr<Link>(std::unique_ptr<Link>)> wrap) {
  return std::make_unique<ZmqLinkSource>(std::move(settings), std::move(wrap));
}

}  // namespace gossamer
