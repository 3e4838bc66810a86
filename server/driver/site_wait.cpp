#include "server/driver/site_wait.h"

#include <utility>

#include "core/text/text.h"

namespace gossamer {
namespace {

std::string timeout_setting_name(bool only_for_links) {
  return only_for_links ? "server.client_timeout_s" : "cohort.wait_s";
}

}  // namespace

SiteWait::SiteWait(const Options& options, bool can_return)
    : only_for_links_(options.given("cohort.wait_s") && options.real("cohort.wait_s") == 0),
      patience_s_(can_return ? options.real(timeout_setting_name(only_for_links_)) : 0),
      min_size_(options.integer("cohort.min_size")),
      wait_for_(only_for_links_ ? "lost" : options.text("cohort.wait_for")) {}

std::vector<Event> SiteWait::hear(Event event, const Coordinator& coordinator, Seconds now, bool is_final) {
  std::vector<Event> events;
  const auto* left = std::get_if<Left>(&event);
  const bool waits =
      patience_s_ > 0 && !coordinator.children().are_aggregators && (!is_final || wait_for_ == "needed");
  if (waits && left != nullptr && coordinator.is_present(left->client) &&
      (is_on() || wait_for_ == "each" || connected_count(coordinator) <= min_size_)) {
    if (!is_on()) until_ = now + patience_s_;
    missing_.emplace(left->client, left->reason);
  } else if (!is_on()) {
    events.push_back(std::move(event));
  } else if (const auto* joined = std::get_if<Joined>(&event)) {
    const ClientId client = joined->client;
    missing_.erase(client);
    // Drop the client's held events: it is asked again, and shards then drop its earlier answer's parts.
    std::erase_if(held_, [&](const Event& held) { return client_of(held) == client; });
    events.push_back(std::move(event));
    const bool has_enough =
        connected_count(coordinator) + (coordinator.is_present(client) ? 0 : 1) >= min_size_;
    if (!is_on() || (has_enough && wait_for_ != "each")) return release_events(std::move(events), "");
  } else if (left != nullptr && missing_.contains(left->client)) {
    return give_up(left->client);
  } else {
    held_.push_back(std::move(event));
  }
  return events;
}

std::vector<Event> SiteWait::give_up(ClientId client) {
  if (const auto gone = missing_.extract(client)) held_.emplace_back(Left{client, gone.mapped()});
  return is_on() ? std::vector<Event>() : release_events({}, "");
}

std::vector<Event> SiteWait::go_on(const Coordinator& coordinator) {
  return is_on() && connected_count(coordinator) >= min_size_ ? release_events({}, "") : std::vector<Event>();
}

std::vector<ClientId> SiteWait::missing() const {
  std::vector<ClientId> clients;
  clients.reserve(missing_.size());
  for (const auto& [client, reason] : missing_) clients.push_back(client);
  return clients;
}

std::int64_t SiteWait::connected_count(const Coordinator& coordinator) const {
  return std::ssize(coordinator.present()) - std::ssize(missing_);
}

std::vector<Event> SiteWait::due(Seconds now) {
  if (!is_on() || now < until_) return {};
  return release_events(
      {}, "; not back within " + timeout_setting_name(only_for_links_) + " = " + shortest(patience_s_));
}

std::string SiteWait::describe(const Children& children) const {
  std::vector<std::string> names;
  names.reserve(missing_.size());
  for (const auto& [client, reason] : missing_) names.push_back(children.name_of(client));
  return (wait_for_ == "each" ? "cohort.wait_for = each"
                              : "fewer clients than cohort.min_size = " + std::to_string(min_size_)) +
         "; waiting up to " + shortest(patience_s_) + " s for " + joined(names);
}

std::vector<Event> SiteWait::release_events(std::vector<Event> events, const std::string& remark) {
  for (const auto& [client, reason] : std::exchange(missing_, {}))
    events.emplace_back(Left{client, reason + remark});
  for (Event& held : std::exchange(held_, {})) events.push_back(std::move(held));
  return events;
}

}  // namespace gossamer
