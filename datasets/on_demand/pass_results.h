#pragma once

#include <algorithm>
#include <filesystem>
#include <functional>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "core/options.h"
#include "datasets/on_demand/pass_keys.h"

namespace gossamer {

// The results of passes over a large data set, so that a resumed run repeats none. Thread-safe.
class PassResults {
 public:
  PassResults() = default;
  // Reads the results of the run that is resumed. A private run reads and writes none.
  explicit PassResults(const Options& options);

  // Returns the result under this name of pass_keys.h, or else stores and returns the vector of compute().
  template <class Compute>
  auto get(const std::string& name, const Compute& compute) {
    decltype(compute()) values;
    const Bytes bytes = cached_bytes(name, [&] {
      values = compute();
      return std::as_bytes(std::span(values));
    });
    values.resize(bytes.size() / sizeof(values[0]));
    const auto into = std::as_writable_bytes(std::span(values));
    std::copy_n(bytes.begin(), into.size(), into.begin());
    return values;
  }

  // Forgets the stored results if their run had other examples. A result that is requested before this call
  // needs a name that identifies its files.
  void check(std::uint64_t checksum);
  // Writes the results that this process has used into a run's folder. Throws RunError.
  void save(const std::filesystem::path& folder) const;

 private:
  using Bytes = std::vector<std::byte>;
  Bytes cached_bytes(const std::string& name, const std::function<std::span<const std::byte>()>& compute);

  bool is_kept_ = false;
  mutable std::mutex mutex_;
  std::uint64_t checksum_ = 0;
  std::map<std::string, Bytes> stored_, used_;
};

}  // namespace gossamer
