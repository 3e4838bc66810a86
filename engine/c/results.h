#pragma once

#include "engine/c/role.h"

// A gossamer_result, checked and turned into the engine's types. All of it throws CallError.
namespace gossamer {

// The caller's result, which may be of an earlier minor version, with all fields of this one.
gossamer_result complete_result(const gossamer_result* given);

// To GOSSAMER_TRAIN or GOSSAMER_EVALUATE, whose model the loop has loaded.
LoopAnswer answer_of(const LoopRole& role, const LoopRequest& request, const gossamer_result& result);

}  // namespace gossamer
