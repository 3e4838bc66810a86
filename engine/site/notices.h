#pragma once

#include <array>
#include <cstdint>
#include <type_traits>

#include "engine/site/record.h"

// What a site and its server tell each other beside the run (docs/internals/wire_format.md).
namespace gossamer {

// Entries of a run's description that are no settings, each a random_id(). The first stays if the run is
// resumed and a site keeps a record or has sent kKeepRunId. The second is new at each start of the server.
inline constexpr const char* kRunIdKey = "run.id";
inline constexpr const char* kStartIdKey = "run.start";

// The `sequence` of a FrameType::site. The payload of a refusal is the name of a rule, and that of doubts a
// text for the operator. That of kSetupFailed is the name of a setting, or empty.
inline constexpr std::uint64_t kRecordEnd = 0, kRunRefused = 1, kDoubts = 2, kKeepRunId = 3, kSetupFailed = 4;

// The payload of kRecordEnd.
struct RecordEnd {
  std::array<char, 32> run;
  SignedHash line;
};
static_assert(std::is_trivially_copyable_v<RecordEnd> && sizeof(RecordEnd) == 160);

// In a run's folder, if a site keeps a record: the models that such sites were sent, and their last
// RecordEnd.
inline constexpr const char* kSentModelsFile = "sent_models.jsonl";
inline constexpr const char* kSignaturesFile = "signatures.jsonl";

}  // namespace gossamer
