#include "server/driver/site_wait.h"

#include <utility>

#include "core/text.h"

namespace gossamer {

SiteWait::SiteWait(const Options& options, bool can_return)
    : patience_s_(can_return ? options.real("cohort.wait_s") : 0),
      min_size_(options.integer("cohort.min_size")) {}

std::vector<Event> SiteWait::hear(Event event, const Coordinator& coordinator, Seconds now) {
  std::vector<Event> events;
  const auto here = [&] { return std::ssize(coordinator.present()) - std::ssize(missing_); };
  const bool waits = patience_s_ > 0 && !coordinator.children().are_aggregators;
  const auto* left = std::get_if<Left>(&event);
  if (waits && left != nullptr && coordinator.is_present(left->client) && (is_on() || here() <= min_size_)) {
    if (!is_on()) until_ = now + patience_s_;
    missing_.emplace(left->client, left->reason);
  } else if (!is_on()) {
    events.push_back(std::move(event));
  } else if (const auto* joined = std::get_if<Joined>(&event)) {
    const ClientId client = joined->client;
    missing_.erase(client);
    // It is asked again, and shards then drop their parts of its earlier answer.
    std::erase_if(held_, [&](const Event& held) { return client_of(held) == client; });
    events.push_back(std::move(event));
    if (here() + (coordinator.is_present(client) ? 0 : 1) >= min_size_) return release(std::move(events), "");
  } else {
    held_.push_back(std::move(event));
  }
  return events;
}

std::vector<Event> SiteWait::due(Seconds now) {
  if (!is_on() || now < until_) return {};
  return release({}, "; not back within cohort.wait_s = " + shortest(patience_s_));
}

std::string SiteWait::describe(const Children& children) const {
  std::vector<std::string> names;
  names.reserve(missing_.size());
  for (const auto& [client, reason] : missing_) names.push_back(children.name_of(client));
  return "fewer clients than cohort.min_size = " + std::to_string(min_size_) + "; waiting up to " +
         shortest(patience_s_) + " s for " + joined(names);
}

std::vector<Event> SiteWait::release(std::vector<Event> events, const std::string& remark) {
  for (const auto& [client, reason] : std::exchange(missing_, {}))
    events.emplace_back(Left{client, reason + remark});
  for (Event& held : std::exchange(held_, {})) events.push_back(std::move(held));
  return events;
}

}  // namespace gossamer
