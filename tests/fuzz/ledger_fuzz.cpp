// Whatever follows a privacy ledger's head is read or refused with FileError, and what counts of it reads the same
// again.
#include <cstdint>
#include <cstdlib>

#include "core/error.h"
#include "privacy/privacy_ledger.h"
#include "tests/privacy/private_options.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gossamer;
  static const Options options = testing::private_options({});
  for (const Counting by : {Counting::participations, Counting::rounds}) {
    PrivacyLedger first(options, {by, 1, 10}), second(options, {by, 1, 10});
    std::string text = first.head().append(reinterpret_cast<const char*>(data), size);
    try {
      text.resize(first.restore(text, "ledger"));
    } catch (const FileError&) {
      continue;
    }
    if (second.restore(text, "ledger") != text.size() || second.most_releases() != first.most_releases())
      std::abort();
  }
  return 0;
}
