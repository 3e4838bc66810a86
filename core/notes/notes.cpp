#include "core/notes/notes.h"

#include <algorithm>
#include <stdexcept>
#include <string>

#include "core/metrics/emulation_note.h"
#include "core/metrics/named_metrics.h"
#include "core/metrics/time_spent.h"
#include "core/notes/accuracy_report.h"
#include "core/notes/clip_report.h"
#include "core/notes/partial_note.h"
#include "core/notes/peer_note.h"
#include "core/notes/step_report.h"
#include "core/notes/subtree_report.h"
#include "core/notes/tau_report.h"
#include "core/work_terms.h"

namespace gossamer {
namespace {

struct NoteHeader {
  std::uint16_t kind;
  std::uint16_t length;
};
static_assert(sizeof(NoteHeader) == Notes::kHeadBytes);

NoteHeader read_note_header(std::span<const std::byte> bytes) {
  NoteHeader head{};
  std::memcpy(&head, bytes.data(), sizeof head);
  return head;
}

std::vector<std::byte> notes_without(NoteKind kind, std::span<const std::byte> rest) {
  std::vector<std::byte> others;
  while (!rest.empty()) {
    const std::size_t size = Notes::kHeadBytes + read_note_header(rest).length;
    if (read_note_header(rest).kind != static_cast<std::uint16_t>(kind))
      others.insert(others.end(), rest.begin(), rest.begin() + static_cast<std::ptrdiff_t>(size));
    rest = rest.subspan(size);
  }
  return others;
}

template <Note... T>
bool is_sane(NoteKind kind, const Notes& notes) {
  if (kind == NoteKind::named_metrics) return decode_named_metrics(notes.find(kind)).has_value();
  const auto fits = [&]<class One>(std::type_identity<One>) {
    if (kind != One::kKind) return false;
    const auto note = notes.get<One>();
    return note && note->is_sane();
  };
  return (fits(std::type_identity<T>{}) || ...);
}

}  // namespace

Result<Notes> Notes::read(std::span<const std::byte> bytes) {
  if (bytes.empty()) return Notes{};
  if (bytes.size() > kMostBytes) return malformed("notes of " + std::to_string(bytes.size()) + " bytes");
  Notes notes;
  notes.bytes_ = std::make_shared<const std::vector<std::byte>>(bytes.begin(), bytes.end());
  for (auto rest = notes.bytes(); !rest.empty();) {
    if (rest.size() < kHeadBytes || rest.size() - kHeadBytes < read_note_header(rest).length)
      return malformed("a note that ends too early");
    const NoteHeader head = read_note_header(rest);
    const auto kind = static_cast<NoteKind>(head.kind);
    if (notes.find(kind).data() != rest.data() + kHeadBytes)
      return malformed("two notes of kind " + std::to_string(head.kind));
    if (!is_sane<WorkTerms, TauReport, SubtreeReport, ClipReport, AccuracyReport, AnswerNote, StepReport,
                 PartialNote, TimeNote, PeerNote, EmulationNote>(kind, notes))
      return malformed("a note of kind " + std::to_string(head.kind) + " that is invalid");
    rest = rest.subspan(kHeadBytes + head.length);
  }
  return notes;
}

std::span<const std::byte> Notes::find(NoteKind kind) const noexcept {
  for (auto rest = bytes(); rest.size() >= kHeadBytes;) {
    const NoteHeader head = read_note_header(rest);
    rest = rest.subspan(kHeadBytes);
    if (rest.size() < head.length) break;
    if (head.kind == static_cast<std::uint16_t>(kind)) return rest.first(head.length);
    rest = rest.subspan(head.length);
  }
  return {};
}

void Notes::write(NoteKind kind, std::span<const std::byte> note) {
  std::vector<std::byte> next = notes_without(kind, bytes());
  const NoteHeader head{static_cast<std::uint16_t>(kind), static_cast<std::uint16_t>(note.size())};
  const auto begin = std::as_bytes(std::span(&head, 1));
  next.insert(next.end(), begin.begin(), begin.end());
  next.insert(next.end(), note.begin(), note.end());
  if (next.size() > kMostBytes) throw std::logic_error("Notes: too long");
  bytes_ = std::make_shared<const std::vector<std::byte>>(std::move(next));
}

void Notes::erase(NoteKind kind) {
  bytes_ = std::make_shared<const std::vector<std::byte>>(notes_without(kind, bytes()));
}

bool Notes::operator==(const Notes& other) const noexcept {
  return bytes_ == other.bytes_ || std::ranges::equal(bytes(), other.bytes());
}

}  // namespace gossamer
