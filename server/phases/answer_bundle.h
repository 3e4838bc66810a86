#pragma once

#include <cstdint>

#include "core/notes/subtree_report.h"
#include "core/result.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// Packs clients' answers, in ascending order, into the payload of an aggregator's answer. Each is the length
// of its frame's header (32 bits), that header, and its payload.
Compressed bundle_answers(const Answers& answers);
// Unpacks an untrusted bundle. Returns `malformed` unless it is valid and all ids are below `clients`.
Result<Answers> read_answer_bundle(const Compressed& bundle, std::int64_t clients);
std::uint64_t most_bundle_bytes(std::int64_t clients, std::uint64_t most_answer_bytes) noexcept;

// Extracts the clients' own answers from those of a node's children, which may be aggregators. Adds the bytes
// of the links below to `below`, and a Refuse per invalid bundle to `actions`.
Answers unbundle_client_answers(Answers answers, const Children& children, SubtreeReport& below,
                                Actions& actions);

}  // namespace gossamer
