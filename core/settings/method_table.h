#pragma once

#include <algorithm>
#include <atomic>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace gossamer {

// A table of methods, each with an `info`: the built-in ones, then those that a program adds. It is immutable
// after the first read(), so threads share it without a lock.
template <class Entry>
class MethodTable {
 public:
  explicit MethodTable(std::vector<Entry> entries) : entries_(std::move(entries)) {}

  // Throws std::logic_error if the table has been read, or has an entry of that name.
  void add(Entry entry) {
    const std::string& name = entry.info.name;
    if (was_read_) throw std::logic_error(name + ": methods are added before the program starts");
    if (std::ranges::any_of(entries_, [&](const Entry& other) { return other.info.name == name; }))
      throw std::logic_error(name + ": there is a method of that name");
    entries_.push_back(std::move(entry));
  }

  const std::vector<Entry>& read() const noexcept {
    was_read_ = true;
    return entries_;
  }

 private:
  std::vector<Entry> entries_;
  mutable std::atomic<bool> was_read_ = false;
};

}  // namespace gossamer
