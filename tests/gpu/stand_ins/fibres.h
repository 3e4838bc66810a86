// A stand-in for a GPU that runs CUDA kernels on the CPU. Each thread of a block is a fibre, and they take
// turns in a random order. A stream works only while the host waits for it. Device memory holds rubbish at
// first, ends at a closed page, and is closed to the host.
#pragma once

#include <cuda_runtime_api.h>

#include <cstdint>
#include <functional>
#include <set>
#include <string>

namespace gossamer::fibres {

inline constexpr unsigned kLanes = 32;

struct Index {
  unsigned x = 0;
};
// The place of the running fibre.
inline Index thread_index, block_index;

// Adds a launch to the stream. `kernel` names it for launched().
void enqueue(const char* kernel, unsigned blocks, unsigned threads, cudaStream_t stream,
             std::function<void()> body);

// Barriers. The process aborts if threads wait at different kinds. `line` is that of the call.
void wait_for_warp();
void wait_for_block(int line);

// What this process has done so far.
struct Record {
  std::set<std::string> compiled, launched;
  std::set<int> devices;        // on which kernels ran
  std::set<int> barrier_lines;  // that called wait_for_block()
};
Record& record();

// Lets launches fail, as on a GPU for which nothing was compiled.
void refuse_kernels(bool refuses);

// From now on, this line's barrier does nothing.
void remove_barrier(int line);

}  // namespace gossamer::fibres
