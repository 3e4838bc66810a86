#include "cli/bench/server.h"

#include "cli/bench/server_parts.h"

namespace gossamer {

int bench_server(const CommandLine& line) {
  std::ofstream json = open_json(line);
  BenchRows rows = BenchRows::array();
  if (line.extra.contains("simulated")) {
    measure_virtual_time(line.options, rows);
  } else {
#ifdef GOSSAMER_HAVE_ZMQ
    measure_transfers(rows);
#endif
    measure_aggregation(line.options, rows);
  }
  if (json.is_open()) json << rows.dump(2) << '\n';
  return 0;
}

}  // namespace gossamer
