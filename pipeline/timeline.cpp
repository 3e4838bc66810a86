#include "pipeline/timeline.h"

#include <array>
#include <nlohmann/json.hpp>

namespace gossamer {

std::string to_json(const Timeline& timeline) {
  using Object = nlohmann::ordered_json;
  constexpr std::array<const char*, 3> kKinds{"forward", "backward", "update"};
  Object stages = Object::array();
  for (const Timeline::Row& row : timeline.rows) {
    Object steps = Object::array();
    for (const WorkSpan& span : row.report.spans)
      steps.push_back(
          {kKinds.at(static_cast<std::size_t>(span.kind)), span.micro_batch, span.begin, span.end});
    stages.push_back({{"name", row.name},
                      {"blocks", row.blocks},
                      {"floats", row.floats},
                      {"idle_share", row.idle_share},
                      {"busy_s", row.report.totals.busy},
                      {"end_s", row.report.totals.end},
                      {"peak_rss_mb", row.report.totals.peak_rss_mb},
                      {"steps", std::move(steps)}});
  }
  const Object all{{"schedule", timeline.schedule},
                   {"cuts", timeline.cuts},
                   {"clock", timeline.clock},
                   {"stages", std::move(stages)}};
  return all.dump(-1, ' ', false, Object::error_handler_t::replace);
}

}  // namespace gossamer
