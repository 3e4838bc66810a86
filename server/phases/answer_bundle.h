#pragma once

#include <cstdint>

#include "core/result.h"
#include "core/subtree_report.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// The payload of an aggregator's answer: the answers of the clients below it, ascending. Each is the length
// of its frame's header (32 bits), that header, and its payload.
Compressed bundle_answers(const Answers& answers);
// From a peer: `malformed` unless it is a bundle of clients below `clients`.
Result<Answers> read_answer_bundle(const Compressed& bundle, std::int64_t clients);
std::uint64_t most_bundle_bytes(std::int64_t clients, std::uint64_t most_answer_bytes) noexcept;

// The clients' own answers in those of a node's children, whether these are clients or aggregators. Adds the
// bytes of the links below to `below`, and a Refuse per invalid bundle to `actions`.
Answers answers_of_clients(Answers answers, const Children& children, SubtreeReport& below, Actions& actions);

}  // namespace gossamer
