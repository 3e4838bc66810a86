#include "tests/gpu/stand_ins/fibres.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <boost/context/fiber.hpp>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <numeric>
#include <random>
#include <span>
#include <utility>
#include <vector>

struct CUstream_st {  // NOLINT(readability-identifier-naming)
  int device = 0;
  std::vector<std::function<void()>> work;
};

namespace gossamer::fibres {
namespace {

using boost::context::fiber;

constexpr unsigned kMostThreads = 1024;
constexpr std::size_t kStackBytes = 33 * 1024 + 64;  // odd, so that the stacks spread over the cache

void require(bool holds, const char* fault) {
  if (holds) return;
  std::fprintf(stderr, "stand-in: %s\n", fault);
  std::abort();
}

// Fibres serve one block after another.
class Block {
 public:
  enum class State { ready, at_warp_barrier, at_block_barrier, ended };

  void run(unsigned threads, const std::function<void()>& body) {
    body_ = &body;
    while (fibres_.size() < threads) fibres_.push_back(make_fibre());
    const std::span<State> states = std::span(states_).first(threads);
    do {
      for (const unsigned warp : shuffled(threads / kLanes)) run_warp(warp);
      require(are_equal(states), "the warps of a block diverge at a barrier");
    } while (states.front() != State::ended);
  }

  void pause(State state) {
    states_[thread_index.x] = state;
    scheduler_ = std::move(scheduler_).resume();
  }

  std::vector<unsigned> shuffled(unsigned count) {
    std::vector<unsigned> order(count);
    std::iota(order.begin(), order.end(), 0);
    std::ranges::shuffle(order, random_);
    return order;
  }

 private:
  static bool are_equal(std::span<const State> states) {
    return std::ranges::count(states, states.front()) == std::ssize(states);
  }

  fiber make_fibre() {
    return {std::allocator_arg, boost::context::fixedsize_stack(kStackBytes),
            [this](fiber&& scheduler) -> fiber {
              scheduler_ = std::move(scheduler);
              for (;;) {
                (*body_)();
                pause(State::ended);
              }
            }};
  }

  void run_warp(unsigned warp) {
    const std::vector<unsigned> lanes = shuffled(kLanes);
    const std::span<State> states = std::span(states_).subspan(std::size_t{warp} * kLanes, kLanes);
    do {
      for (const unsigned lane : lanes) {
        const unsigned thread = thread_index.x = warp * kLanes + lane;
        fibres_[thread] = std::move(fibres_[thread]).resume();
      }
      require(are_equal(states), "the lanes of a warp diverge at a barrier");
    } while (states.front() == State::at_warp_barrier);
  }

  const std::function<void()>* body_ = nullptr;
  std::vector<State> states_ = std::vector<State>(kMostThreads);
  fiber scheduler_;
  std::vector<fiber> fibres_;
  std::minstd_rand random_;
};

struct Gpu {
  std::mutex mutex;  // for all of it, and for record()
  Block block;
  std::map<char*, std::size_t> mappings;  // without their last page
  std::map<void*, std::vector<std::byte>> pinned;
  std::map<cudaStream_t, std::unique_ptr<CUstream_st>> streams;
  int removed_barrier = 0;
  bool refuses_kernels = false;

  void protect_all(int access) const {
    for (const auto& [begin, bytes] : mappings) mprotect(begin, bytes, access);
  }
};

// Never destroyed: a process may end inside a fibre.
Gpu& gpu() {
  static Gpu* const one = std::make_unique<Gpu>().release();
  return *one;
}

thread_local int current_device = 0;
thread_local cudaError_t last_error = cudaSuccess;

[[gnu::constructor]] void announce() {
  std::fputs("The kernels run on a stand-in: fibres on the CPU.\n", stderr);
}

std::size_t page_bytes() { return static_cast<std::size_t>(sysconf(_SC_PAGESIZE)); }

}  // namespace

Record& record() {
  static Record all;
  return all;
}

void refuse_kernels(bool refuses) { gpu().refuses_kernels = refuses; }

void remove_barrier(int line) { gpu().removed_barrier = line; }

void wait_for_warp() { gpu().block.pause(Block::State::at_warp_barrier); }

void wait_for_block(int line) {
  if (thread_index.x == 0) record().barrier_lines.insert(line);
  if (line != gpu().removed_barrier) gpu().block.pause(Block::State::at_block_barrier);
}

void enqueue(const char* kernel, unsigned blocks, unsigned threads, cudaStream_t stream,
             std::function<void()> body) {
  require(threads <= kMostThreads && threads % kLanes == 0, "a block has an invalid number of threads");
  require(stream == nullptr || stream->device == current_device,
          "a launch into the stream of another device");
  if (gpu().refuses_kernels) {
    last_error = cudaErrorNoKernelImageForDevice;
    return;
  }
  auto work = [=, device = current_device, body = std::move(body)] {
    record().launched.insert(kernel);
    record().devices.insert(device);
    for (const unsigned block : gpu().block.shuffled(blocks)) {
      block_index.x = block;
      gpu().block.run(threads, body);
    }
  };
  if (stream != nullptr) return stream->work.push_back(std::move(work));
  // The default stream is shared with the stand-in for libtorch, which works at once.
  const std::scoped_lock lock(gpu().mutex);
  work();
}

}  // namespace gossamer::fibres

using gossamer::fibres::current_device;
using gossamer::fibres::gpu;
using gossamer::fibres::page_bytes;

// NOLINTBEGIN(readability-identifier-naming): CUDA's names
cudaError_t cudaGetLastError() { return std::exchange(gossamer::fibres::last_error, cudaSuccess); }
const char* cudaGetErrorString(cudaError_t) { return "the stand-in refuses"; }

cudaError_t cudaGetDeviceCount(int* count) {
  *count = 2;
  return cudaSuccess;
}

cudaError_t cudaGetDevice(int* device) {
  *device = current_device;
  return cudaSuccess;
}

cudaError_t cudaSetDevice(int device) {
  current_device = device;
  return cudaSuccess;
}

cudaError_t cudaGetDeviceProperties(cudaDeviceProp* properties, int) {
  properties->name = "stand-in with fibres";
  return cudaSuccess;
}

cudaError_t cudaMalloc(void** memory, std::size_t bytes) {
  constexpr std::size_t kAlignment = 16;  // less than CUDA's, so that an overrun soon meets the closed page
  const std::size_t whole = (bytes + page_bytes() - 1) / page_bytes() * page_bytes();
  void* const mapping =
      mmap(nullptr, whole + page_bytes(), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapping == MAP_FAILED) return cudaErrorMemoryAllocation;
  std::memset(mapping, 0xA5, whole);
  mprotect(mapping, whole + page_bytes(), PROT_NONE);
  const std::scoped_lock lock(gpu().mutex);
  gpu().mappings[static_cast<char*>(mapping)] = whole;
  *memory = static_cast<char*>(mapping) + (whole - bytes) / kAlignment * kAlignment;
  return cudaSuccess;
}

cudaError_t cudaFree(void* memory) {
  const std::scoped_lock lock(gpu().mutex);
  const auto mapping = std::prev(gpu().mappings.upper_bound(static_cast<char*>(memory)));
  munmap(mapping->first, mapping->second + page_bytes());
  gpu().mappings.erase(mapping);
  return cudaSuccess;
}

cudaError_t cudaMallocHost(void** memory, std::size_t bytes) {
  std::vector<std::byte> room(bytes);
  *memory = room.data();
  const std::scoped_lock lock(gpu().mutex);
  gpu().pinned[*memory] = std::move(room);
  return cudaSuccess;
}

cudaError_t cudaFreeHost(void* memory) {
  const std::scoped_lock lock(gpu().mutex);
  gpu().pinned.erase(memory);
  return cudaSuccess;
}

cudaError_t cudaMemcpyAsync(void* to, const void* from, std::size_t bytes, cudaMemcpyKind,
                            cudaStream_t stream) {
  stream->work.emplace_back([=] { std::memcpy(to, from, bytes); });
  return cudaSuccess;
}

cudaError_t cudaMemsetAsync(void* to, int value, std::size_t bytes, cudaStream_t stream) {
  stream->work.emplace_back([=] { std::memset(to, value, bytes); });
  return cudaSuccess;
}

cudaError_t cudaStreamCreateWithFlags(cudaStream_t* stream, unsigned) {
  auto made = std::make_unique<CUstream_st>();
  made->device = current_device;
  *stream = made.get();
  const std::scoped_lock lock(gpu().mutex);
  gpu().streams[*stream] = std::move(made);
  return cudaSuccess;
}

cudaError_t cudaStreamSynchronize(cudaStream_t stream) {
  const std::scoped_lock lock(gpu().mutex);
  gpu().protect_all(PROT_READ | PROT_WRITE);
  for (const auto& work : std::exchange(stream->work, {})) work();
  gpu().protect_all(PROT_NONE);
  return cudaSuccess;
}

cudaError_t cudaStreamDestroy(cudaStream_t stream) {
  const std::scoped_lock lock(gpu().mutex);
  gpu().streams.erase(stream);
  return cudaSuccess;
}
// NOLINTEND(readability-identifier-naming)
