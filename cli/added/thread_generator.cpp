#include "cli/added/thread_generator.h"

#include <ATen/CPUGeneratorImpl.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <torch/library.h>

#include <utility>

namespace gossamer {
namespace {

// The dispatch key at which random operators are intercepted. Every call passes it, after autograd. Factories
// such as rand() have their own kernel there and are skipped, but they draw through operators such as
// uniform_(), which are intercepted.
constexpr auto kBeforeBackend = c10::DispatchKey::BackendSelect;

thread_local at::Generator generator_of_thread;

void call_with_thread_generator(const c10::OperatorHandle& op, c10::DispatchKeySet keys,
                                torch::jit::Stack* stack) {
  keys = keys & c10::DispatchKeySet(c10::DispatchKeySet::FULL_AFTER, kBeforeBackend);
  const std::size_t first = stack->size() - op.schema().arguments().size();
  c10::IValue& argument = (*stack)[first + *op.schema().argumentIndexWithName("generator")];
  if (argument.isNone() && generator_of_thread.defined() &&
      keys.highestPriorityTypeId() == c10::DispatchKey::CPU)
    argument = generator_of_thread;
  op.redispatchBoxed(keys, stack);
}

}  // namespace

void ThreadGenerator::install() {
  static torch::Library library(torch::Library::IMPL, "aten", kBeforeBackend, __FILE__, __LINE__);
  c10::Dispatcher& dispatcher = c10::Dispatcher::singleton();
  for (const c10::OperatorName& name : dispatcher.getAllOpNames()) {
    const auto op = dispatcher.findSchema(name);
    if (op && name.name.starts_with("aten::") && op->schema().argumentIndexWithName("generator") &&
        !op->hasKernelForDispatchKey(kBeforeBackend))
      library.impl(c10::toString(name).c_str(),
                   torch::CppFunction::makeFromBoxedFunction<call_with_thread_generator>());
  }
}

ThreadGenerator::ThreadGenerator(std::optional<std::uint64_t> seed)
    : outer_(std::exchange(generator_of_thread,
                           seed ? at::detail::createCPUGenerator(*seed) : at::Generator())) {}

ThreadGenerator::~ThreadGenerator() { generator_of_thread = std::move(outer_); }

}  // namespace gossamer
