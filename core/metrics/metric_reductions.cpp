#include "core/metrics/metric_reductions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <sstream>

#include "core/error.h"
#include "core/metrics/reported_loss.h"
#include "core/metrics/site_value.h"
#include "core/notes/notes.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// In the order of Reduction.
constexpr std::array<std::string_view, 4> kReductionNames{"mean", "sum", "min", "max"};

std::string without_outer_blanks(const std::string& text) {
  const std::size_t first = text.find_first_not_of(' ');
  return first == std::string::npos ? "" : text.substr(first, text.find_last_not_of(' ') + 1 - first);
}

// Reads the per-site values of an aggregator's note into `round`. `named` is the decoded note.
void read_site_values(std::span<const std::byte> note, const NamedMetrics& named, RoundMetrics& round) {
  std::size_t names_end = 0;
  for (const auto& metric : named) names_end += 1 + metric.first.size() + sizeof(MetricSum);
  if (named.empty() || names_end == note.size()) return;
  for (auto rest = note.subspan(names_end + 1); !rest.empty();) {
    const SiteValue site = SiteValue::read_from(rest);
    const std::string& name = std::next(named.begin(), site.metric)->first;
    if (round.named.contains(name)) round.site_named[site.client][name] = site.value;
  }
}

}  // namespace

bool has_listed_word(std::string_view name, std::string_view list) {
  std::string letters = in_lower_case(name);
  std::ranges::replace_if(
      letters, [](char c) { return (c < 'a' || c > 'z') && (c < '0' || c > '9'); }, ' ');
  const std::string all = ' ' + std::string(list) + ' ';
  std::istringstream words(letters);
  for (std::string word; words >> word;) {
    if (all.contains(' ' + word + ' ')) return true;
  }
  return false;
}

MetricReductions::MetricReductions(const Options& options) {
  is_of_loop_ = has_own_loop(options);
  keeps_losses_ = is_of_loop_ && options.integer("data.clients") <= 100;
  if (options.schema().find("run.reduce") == nullptr || options.text("run.reduce").empty()) return;
  const std::string setting = "run.reduce = " + options.text("run.reduce") + ": ";
  for (const std::string& entry : split(options.text("run.reduce"))) {
    const std::size_t colon = entry.rfind(':');
    const std::string name = without_outer_blanks(entry.substr(0, colon));
    const std::string how = colon == std::string::npos ? "" : without_outer_blanks(entry.substr(colon + 1));
    const auto found = std::ranges::find(kReductionNames, how);
    if (found == kReductionNames.end() || error_in_metric_names({{name, {}}}) ||
        !given_.emplace(name, static_cast<Reduction>(found - kReductionNames.begin())).second)
      throw ConfigError(setting + "expected NAME:mean, NAME:sum, NAME:min or NAME:max, once per name");
    if (name == "loss" || name == "accuracy")
      throw ConfigError(setting +
                        "loss and accuracy are always means; report the value under another name too");
  }
}

Reduction MetricReductions::of(const std::string& name) const {
  if (const auto found = given_.find(name); found != given_.end()) return found->second;
  const bool is_epsilon = in_lower_case(name).contains("epsilon");
  return is_epsilon ? Reduction::max : Reduction::mean;
}

bool MetricReductions::is_summable(const std::string& name) const {
  return of(name) == Reduction::mean || of(name) == Reduction::sum;
}

void MetricReductions::add(NamedMetrics& total, const NamedMetrics& more) const {
  for (const auto& [name, term] : more) {
    const Reduction how = of(name);
    // Do not divide a summed metric by its weight, which after a secure sum is the number of clients.
    const double value = how == Reduction::sum ? term.sum : term.mean();
    const auto found = total.find(name);
    if (how == Reduction::mean) {
      add_named_metrics(total, {{name, term}});
    } else if (how == Reduction::sum || found == total.end()) {
      add_named_metrics(total, {{name, {value, found == total.end() ? 1.0 : 0.0}}});
    } else {
      double& extreme = found->second.sum;
      extreme = how == Reduction::min ? std::min(extreme, value) : std::max(extreme, value);
    }
  }
}

void MetricReductions::count(const UpdateInfo& info, bool is_of_aggregator, RoundMetrics& round) const {
  const NamedMetrics own = named_metrics_of(info.notes);
  add(round.named, own);
  if (is_of_aggregator) {
    read_site_values(info.notes.find(NoteKind::named_metrics), own, round);
  } else {
    keep_site_metrics(round.site_named, info.client, own, round.named);
    if (!is_of_loop_ || info.samples == 0) return;
    auto& site = round.site_named[info.client];
    if (keeps_losses_ && !std::isnan(loss_of(info))) site["loss"] = info.train_loss;
  }
}

void keep_site_metrics(SiteMetrics& sites, ClientId site, const NamedMetrics& own,
                       const NamedMetrics& total) {
  for (const auto& [name, metric] : own) {
    if (total.contains(name)) sites[site][name] = metric.mean();
  }
}

void append_site_metrics(Notes& notes, const SiteMetrics& sites) {
  const NamedMetrics named = named_metrics_of(notes);
  const auto names = notes.find(NoteKind::named_metrics);
  constexpr std::size_t kRoomForLaterNotes = 200;
  std::string values(1, '\0');
  for (const auto& [client, own] : sites) {
    const std::size_t most = notes.bytes().size() + values.size() + own.size() * SiteValue::kBytes;
    if (most + kRoomForLaterNotes > Notes::kMostBytes) break;
    for (const auto& [name, value] : own) {
      const auto index = std::distance(named.begin(), named.find(name));
      if (index < std::ssize(named))
        SiteValue{static_cast<std::uint32_t>(client), static_cast<std::uint8_t>(index), value}.append_to(
            values);
    }
  }
  if (values.size() == 1) return;
  values.insert(0, reinterpret_cast<const char*>(names.data()), names.size());
  notes.write(NoteKind::named_metrics, std::as_bytes(std::span(values)));
}

}  // namespace gossamer
