#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <type_traits>
#include <vector>

#include "core/result.h"

namespace gossamer {

// The kinds of notes, as numbered on the wire. A new kind also needs a line in notes.cpp.
enum class NoteKind : std::uint16_t {
  work_terms = 1,
  tau = 2,
  subtree = 3,
  clip = 4,
  accuracy = 5,
  answer = 6,
  steps = 7,
  named_metrics = 8,  // a note of variable length (core/metrics/named_metrics.h)
  partial = 9,
  time = 10,
  peer = 11,
  emulation = 12,
};

// A note is a struct without padding, identified by kKind, whose is_sane() validates received values.
template <class T>
concept Note = std::is_trivially_copyable_v<T> && std::is_same_v<decltype(T::kKind), const NoteKind> &&
    requires(const T& note) {
  { note.is_sane() } -> std::same_as<bool>;
};

// Small typed records that travel with a model or an update, at most one of each kind. Copies share them.
class Notes {
 public:
  static constexpr std::size_t kHeadBytes = 4;     // kind and length, before each note
  static constexpr std::size_t kMostBytes = 4000;  // the limit for all notes together

  // Replaces the note of the same kind.
  template <Note T>
  void set(const T& note) {
    write(T::kKind, std::as_bytes(std::span(&note, 1)));
  }
  template <Note T>
  std::optional<T> get() const noexcept {
    const auto found = find(T::kKind);
    if (found.size() != sizeof(T)) return std::nullopt;
    T note;
    std::memcpy(static_cast<void*>(&note), found.data(), sizeof(T));
    return note;
  }
  template <Note T>
  T get_or_default() const noexcept {
    return get<T>().value_or(T{});
  }
  // Returns the notes in their wire format.
  std::span<const std::byte> bytes() const noexcept {
    return bytes_ ? std::span<const std::byte>(*bytes_) : std::span<const std::byte>();
  }
  // Decodes untrusted notes. Returns `malformed` unless each is known, sane and present only once.
  static Result<Notes> read(std::span<const std::byte> bytes);

  bool operator==(const Notes& other) const noexcept;

  // Access notes of variable length. write() replaces a note of the same kind; find() is empty without one.
  void write(NoteKind kind, std::span<const std::byte> note);
  std::span<const std::byte> find(NoteKind kind) const noexcept;
  void erase(NoteKind kind);

 private:
  std::shared_ptr<const std::vector<std::byte>> bytes_;
};

template <Note T>
inline constexpr std::size_t kNoteBytes = Notes::kHeadBytes + sizeof(T);

}  // namespace gossamer
