#pragma once

#include <array>
#include <cstdint>
#include <type_traits>

#include "engine/site/record.h"

// Notices between a site and its server, outside the training protocol (docs/internals/wire_format.md).
namespace gossamer {

// Entries of a run's description that hold a random_id() and are not settings. run.id survives a
// resumption, and run.start is new at each start of the server.
inline constexpr const char* kRunIdKey = "run.id";
inline constexpr const char* kStartIdKey = "run.start";

// The kinds of notice, in the `sequence` of a FrameType::site. The payload of kRunRefused is a rule's name,
// that of kDoubts a text for the operator, and that of kSetupFailed a setting's name or empty.
inline constexpr std::uint64_t kRecordEnd = 0, kRunRefused = 1, kDoubts = 2, kSetupFailed = 4;

// The payload of kRecordEnd.
struct RecordEnd {
  std::array<char, 32> run;
  SignedHash line;
};
static_assert(std::is_trivially_copyable_v<RecordEnd> && sizeof(RecordEnd) == 160);

// Files in a run's folder on sites that keep a record: hashes of the models sent, and each last RecordEnd.
inline constexpr const char* kSentModelsFile = "sent_models.jsonl";
inline constexpr const char* kSignaturesFile = "signatures.jsonl";

}  // namespace gossamer
