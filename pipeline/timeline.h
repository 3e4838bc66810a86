#pragma once

#include <string>
#include <vector>

#include "pipeline/messages.h"

namespace gossamer {

// The newest round of work of each pipeline.
struct Timeline {
  struct Row {
    std::string name;    // PipelinePlan::name_of()
    std::string blocks;  // such as "conv1 to conv2"
    std::size_t floats = 0;
    double idle_share = 0;  // measured from the round's start until the whole pipeline is done
    StageReport report{};
  };
  std::string schedule, cuts, clock;
  std::vector<Row> rows;  // by node; those that have not trained have no spans
};

// Returns the content of pipeline.json.
std::string to_json(const Timeline& timeline);

}  // namespace gossamer
