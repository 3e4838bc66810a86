#include "cli/fleet/status_page.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <format>
#include <nlohmann/json.hpp>

#include "cli/fleet/status_chart.h"
#include "core/progress.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr const char* kStyle =
    "body{font:15px system-ui,sans-serif;margin:2em auto;max-width:72em;padding:0 1em;color:#222}"
    "table{border-collapse:collapse;width:100%}td,th{text-align:right;padding:.3em .6em;"
    "border-bottom:1px solid "
    "#ddd;white-space:nowrap}td:last-child,th:last-child{text-align:left;white-space:normal;overflow-wrap:"
    "anywhere;min-width:9em}table{font-size:.85em}"
    ".figures{display:flex;flex-wrap:wrap;gap:1em 2em;margin:1em 0}.figures b{display:block;font-size:1.6em}"
    ".away,.offline{color:#999}.slow{background:#fff3d6}.dropped{background:#fde3e0}"
    "figure{display:inline-block;margin:1em 0;width:35em;max-width:100%}"
    "figcaption{text-align:center}figcaption span{margin:0 .6em}path{stroke:#ddd}"
    "polyline{fill:none;stroke-width:2}text{font-size:13px;fill:#555}.x{text-anchor:middle}.y{text-anchor:"
    "end}";

std::string escape_html(const std::string& text) {
  std::string html;
  for (const char c : text) {
    switch (c) {
      case '&':
        html += "&amp;";
        break;
      case '<':
        html += "&lt;";
        break;
      case '>':
        html += "&gt;";
        break;
      case '"':
        html += "&quot;";
        break;
      default:
        html += c;
    }
  }
  return html;
}

std::string statistic_html(const std::string& name, const std::string& value) {
  return "<div><b>" + value + "</b>" + name + "</div>\n";
}

std::string time_shares_html(const TimeSpent& seconds) {
  if (seconds.total() <= 0) return "";
  std::string html =
      "<div class=\"figures\">\n" + statistic_html("in rounds, of which", readable_seconds(seconds.total()));
  for (const ActivityName& activity : kActivities)
    html += statistic_html(activity.label, std::to_string(percent_of(seconds, activity.seconds)) + '%');
  return html + "</div>\n";
}

std::string charts_html(const StatusBoard::Status& status) {
  const bool has_classes = !status.measures.are_of_numbers();
  const FollowedMetric& metric = status.metric;
  const Metric* const measure = metric.measure();
  const bool is_drawn =
      measure != nullptr && (measure->name == "accuracy" || measure->name == "r2" || measure->name == "loss");
  const std::string label = measure != nullptr ? "test " + std::string(measure->label) : metric.name;
  std::string html;
  if (!is_drawn) html = status_chart({{escape_html(label), status.followed}}, false);
  return html + status_chart({{has_classes ? "test accuracy" : "test R^2", status.accuracy}}, has_classes) +
         status_chart({{"test loss", status.test_loss}, {"training loss", status.train_loss}}, false);
}

// Rounds a number that a client has stated, and caps it, since it may be of any size.
std::int64_t round_and_cap(double stated) { return std::llround(std::min(stated, 1e15)); }

std::string client_state_name(const StatusBoard::Client& client) {
  constexpr std::array kStates{"connected", "slow", "dropped", "away"};
  return client.is_here ? kStates.at(static_cast<std::size_t>(client.state)) : "offline";
}

// Returns HTML that lists the ids of the slow, away, dropped and offline clients.
std::string unusual_clients_html(const StatusBoard::Status& status) {
  std::string html;
  if (!status.straggler.empty())
    html += "<p><b>Steady straggler:</b> " + escape_html(status.straggler) + "</p>\n";
  for (const std::string state : {"slow", "away", "dropped", "offline"}) {
    std::vector<std::string> ids;
    for (const auto& [id, client] : status.clients) {
      if (client_state_name(client) == state) ids.push_back(std::to_string(id));
    }
    if (!ids.empty())
      html += "<p><b>" + std::to_string(ids.size()) + ' ' + state + ":</b> " + joined(ids) + "</p>\n";
  }
  return html;
}

std::string client_row(ClientId id, const StatusBoard::Client& client) {
  const auto if_known = [](double value) { return value > 0 ? std::to_string(round_and_cap(value)) : ""; };
  const auto memory = static_cast<double>(client.capabilities.memory_bytes);
  std::string row = "<tr class=\"" + client_state_name(client) + "\">";
  for (const std::string& cell :
       {std::to_string(id), client_state_name(client), if_known(client.capabilities.examples),
        if_known(client.capabilities.processors), memory > 0 ? readable_bytes(memory) : "",
        if_known(client.samples_per_s), std::to_string(client.updates), std::to_string(client.late),
        std::to_string(client.dropouts), std::to_string(client.refused), std::to_string(client.last_round),
        readable_bytes(static_cast<double>(client.bytes_up)), client.last_word})
    row += "<td>" + escape_html(cell) + "</td>";
  return row + "</tr>\n";
}

// Returns whether the page has a list of clients. Simulated clients and peers are not listed.
bool shows_client_list(const StatusBoard::Status& status) { return !status.clients.empty() || !status.last; }

std::int64_t count_connected_clients(const StatusBoard::Status& status) {
  return std::ranges::count_if(status.clients, [](const auto& entry) { return entry.second.is_here; });
}

}  // namespace

std::string status_html(const std::string& run, const StatusBoard::Status& status) {
  std::string page = "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>" +
                     escape_html(run) + "</title><meta http-equiv=\"refresh\" content=\"5\"><style>" +
                     kStyle + "</style></head><body>\n<h1>" + escape_html(run) +
                     "</h1>\n<div class=\"figures\">\n";
  const Round round = status.last ? status.last->round : 0;
  page += statistic_html("round", std::to_string(round) + " / " + std::to_string(status.rounds));
  for (const Metric& metric : all_metrics()) {
    const std::string text = to_text(metric, status.measures);
    if (!text.empty())
      page += statistic_html("test " + std::string(metric.label), text.substr(metric.label.size() + 1));
  }
  if (status.epsilon) page += statistic_html("epsilon spent", std::format("{:.3g}", *status.epsilon));
  if (shows_client_list(status))
    page += statistic_html("clients connected", std::to_string(count_connected_clients(status)) + " / " +
                                                    std::to_string(status.population));
  page += statistic_html("received", readable_bytes(static_cast<double>(status.bytes_up)));
  page += statistic_html("sent", readable_bytes(static_cast<double>(status.bytes_down)));
  if (status.dropped_frames > 0)
    page += statistic_html("frames dropped", std::to_string(status.dropped_frames));
  page += "</div>\n" + time_shares_html(status.seconds) + charts_html(status);
  if (!shows_client_list(status)) return page + "</body></html>\n";
  page += unusual_clients_html(status) +
          "<table>\n<tr><th>Client</th><th>State</th><th>Examples</th><th>Cores</th><th>Memory</th>"
          "<th>Samples/s</th><th>Updates</th><th>Late</th><th>Dropped</th><th>Refused</th><th>Last round</th>"
          "<th>Received</th><th>Last message</th></tr>\n";
  for (const auto& [id, client] : status.clients) page += client_row(id, client);
  return page + "</table>\n</body></html>\n";
}

std::string status_json(const std::string& run, const StatusBoard::Status& status) {
  nlohmann::ordered_json json{{"run", run},
                              {"rounds", status.rounds},
                              {"population", status.population},
                              {"here", count_connected_clients(status)},
                              {"bytes_up", status.bytes_up},
                              {"bytes_down", status.bytes_down},
                              {"dropped_frames", status.dropped_frames},
                              {"last", nullptr},
                              {"clients", nlohmann::ordered_json::array()}};
  for (const ActivityName& activity : kActivities) {
    if (status.seconds.total() > 0) json[activity.field] = status.seconds.*activity.seconds;
  }
  if (!status.straggler.empty()) json["straggler"] = status.straggler;
  if (status.epsilon) json["epsilon"] = *status.epsilon;
  if (status.last) json["last"] = nlohmann::ordered_json::parse(to_json(*status.last));
  for (const auto& [id, client] : status.clients) {
    json["clients"].push_back({{"client", id},
                               {"here", client.is_here},
                               {"state", client_state_name(client)},
                               {"updates", client.updates},
                               {"late", client.late},
                               {"dropouts", client.dropouts},
                               {"refused", client.refused},
                               {"examples", round_and_cap(client.capabilities.examples)},
                               {"processors", round_and_cap(client.capabilities.processors)},
                               {"memory_bytes", client.capabilities.memory_bytes},
                               {"samples_per_s", round_and_cap(client.samples_per_s)},
                               {"last_round", client.last_round},
                               {"bytes_up", client.bytes_up},
                               {"last_word", client.last_word}});
  }
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + '\n';
}

std::string status_for_prometheus(const StatusBoard::Status& status) {
  std::string text;
  const auto add = [&](const std::string& name, std::string_view help, auto value) {
    text += std::format("# HELP gossamer_{0} {1}\n# TYPE gossamer_{0} {2}\ngossamer_{0} {3:.17g}\n", name,
                        help, name.ends_with("_total") ? "counter" : "gauge", static_cast<double>(value));
  };
  add("round", "The last complete round.", status.last ? status.last->round : 0);
  if (shows_client_list(status)) add("clients_here", "Connected clients.", count_connected_clients(status));
  add("received_bytes_total", "Bytes of updates.", status.bytes_up);
  add("sent_bytes_total", "Bytes of models.", status.bytes_down);
  std::int64_t updates = 0, refused = 0;
  for (const auto& [id, client] : status.clients) {
    updates += client.updates;
    refused += client.refused;
  }
  if (shows_client_list(status)) add("updates_total", "Updates from clients.", updates);
  if (shows_client_list(status))
    add("refused_updates_total", "Updates that the server has refused.", refused);
  add("dropped_frames_total", "Frames that were invalid, or from strangers.", status.dropped_frames);
  for (const ActivityName& activity : kActivities) {
    const std::string field = activity.field;
    if (status.seconds.total() > 0)
      add(field.substr(0, field.find('_')) + "_seconds_total",
          std::format("Seconds spent {}.", activity.label), status.seconds.*activity.seconds);
  }
  if (!status.accuracy.empty())
    add("test_accuracy", "The last evaluation's accuracy.", status.accuracy.back().second);
  for (const Metric& metric : all_metrics().subspan(1)) {
    if (const auto value = status.measures.*metric.value)
      add("test_" + std::string(metric.name), std::format("The last evaluation's {}.", metric.label), *value);
  }
  if (status.last) add("train_loss", "The last round's training loss.", status.last->train_loss);
  if (status.epsilon) add("epsilon", "The privacy budget spent so far.", *status.epsilon);
  return text;
}

std::optional<StatusResponse> status_page(std::string_view path, const std::string& run,
                                          const StatusBoard::Status& status) {
  if (path == "/") return StatusResponse{"text/html", status_html(run, status)};
  if (path == "/status.json") return StatusResponse{"application/json", status_json(run, status)};
  if (path == "/metrics") return StatusResponse{"text/plain; version=0.0.4", status_for_prometheus(status)};
  return std::nullopt;
}

}  // namespace gossamer
