// An aggregator whose clients say anything in any order. It answers each round once, and its frames are
// valid: for an invalid one its parent would expel it with all its clients.
#include "core/logging.h"
#include "tests/fuzz/fuzzed_server.h"
#include "tests/fuzz/require.h"
#include "tests/server/server_schema.h"

namespace {

using namespace gossamer;

std::vector<Options> make_settings() {
  set_up_logging(-2);
  std::vector<Options> settings;
  for (const char* mode : {"bsp", "ssp", "async", "buffered"}) {
    for (FuzzKeys keys :
         std::vector<FuzzKeys>{{}, {{"topology.tree.rounds", "2"}}, {{"topology.tree.filter", "gaia"}}}) {
      keys.insert({{"topology.name", "tree"},
                   {"topology.tree.sync", mode},
                   {"data.clients", "4"},
                   {"cohort.fraction", "1"}});
      settings.push_back(server_options(keys));
    }
  }
  return settings;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings = make_settings();
  if (size < 4) return 0;
  Round answered = 0;
  for (const Message& message : run_fuzzed_aggregator(settings[data[0] % settings.size()], {data, size})) {
    const FrameHeader& header = message.frame.header;
    require(decode_header(encode_header(header), header.payload_bytes).ok());
    if (header.type == FrameType::update) require(header.round == ++answered);
  }
  return 0;
}
