#include "compression/pruning/mask_code.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "compression/sparse_indices.h"

namespace gossamer {
namespace {

enum class MaskForm : std::uint8_t { whole, lines };

// The header of a list of cells (kept rows by kept columns). It lists the rarer kind, kept or pruned.
struct CellListHeader {
  std::uint32_t kept = 0, bytes = 0;

  bool lists_kept_cells(std::size_t cells) const noexcept { return kept <= cells - kept; }
  std::size_t listed_count(std::size_t cells) const noexcept {
    return std::min<std::size_t>(kept, cells - kept);
  }
};

std::size_t mask_rows(const TensorSpec& tensor) {
  return tensor.shape.size() > 1 && tensor.size > 0 ? static_cast<std::size_t>(tensor.shape[0]) : 1;
}

std::size_t count_flags(std::span<const std::uint8_t> flags) {
  return static_cast<std::size_t>(std::ranges::count(flags, 1));
}

// Calls visit(the cell's number, its offset in the tensor) for each crossing of a kept row and column.
template <class Visit>
void for_each_cell(const Mask::Flags& rows, const Mask::Flags& columns, Visit visit) {
  std::uint32_t cell = 0;
  for (std::size_t row = 0; row < rows.size(); ++row) {
    for (std::size_t column = 0; rows[row] != 0 && column < columns.size(); ++column) {
      if (columns[column] != 0) visit(cell++, row * columns.size() + column);
    }
  }
}

void append_flags(ByteBuffer& bytes, const Mask::Flags& flags) {
  const std::size_t begin = bytes.size();
  bytes.resize(begin + (flags.size() + 7) / 8, std::byte{0});
  for (std::size_t i = 0; i < flags.size(); ++i) bytes[begin + i / 8] |= std::byte{flags[i]} << (i % 8);
}

void append_cells(ByteBuffer& bytes, const KeptRowsAndColumns& lines, std::span<const std::uint8_t> flags) {
  const std::size_t cells = lines.kept_rows * lines.kept_columns;
  CellListHeader list{static_cast<std::uint32_t>(lines.kept_values)};
  std::vector<std::uint32_t> listed;
  for_each_cell(lines.rows, lines.columns, [&](std::uint32_t cell, std::size_t place) {
    if ((flags[place] != 0) == list.lists_kept_cells(cells)) listed.push_back(cell);
  });
  const std::size_t head = bytes.size(), body = head + sizeof list;
  if (!listed.empty()) {
    const IndexCode code(cells, listed.size());
    bytes.resize(body + code.most_bytes());
    list.bytes = static_cast<std::uint32_t>(code.encode(listed, bytes.data() + body));
  }
  bytes.resize(body + list.bytes);
  std::memcpy(bytes.data() + head, &list, sizeof list);
}

class MaskReader {
 public:
  explicit MaskReader(std::span<const std::byte> bytes) : rest_(bytes) {}

  bool is_at_end() const noexcept { return rest_.empty(); }
  // Reads one tensor's mask into `flags`, which must be all 1. Returns false if the bytes are invalid.
  bool read(const TensorSpec& tensor, std::span<std::uint8_t> flags) {
    const auto form = consume_bytes(1);
    if (!form) return false;
    if (form->front() == static_cast<std::byte>(MaskForm::whole)) return true;
    if (form->front() != static_cast<std::byte>(MaskForm::lines) || !tensor.travels()) return false;
    const auto rows = read_flags(mask_rows(tensor)), columns = read_flags(tensor.size / mask_rows(tensor));
    if (!rows || !columns) return false;
    const auto cells = read_cells(count_flags(*rows) * count_flags(*columns));
    if (!cells) return false;
    std::ranges::fill(flags, 0);
    for_each_cell(*rows, *columns,
                  [&](std::uint32_t cell, std::size_t place) { flags[place] = (*cells)[cell]; });
    return true;
  }

 private:
  std::optional<std::span<const std::byte>> consume_bytes(std::size_t size) {
    if (size > rest_.size()) return std::nullopt;
    return std::exchange(rest_, rest_.subspan(size)).first(size);
  }

  std::optional<Mask::Flags> read_flags(std::size_t count) {
    const auto bytes = consume_bytes((count + 7) / 8);
    if (!bytes) return std::nullopt;
    Mask::Flags flags(count);
    for (std::size_t i = 0; i < count; ++i)
      flags[i] = std::to_integer<std::uint8_t>(((*bytes)[i / 8] >> (i % 8)) & std::byte{1});
    return flags;
  }

  std::optional<Mask::Flags> read_cells(std::size_t count) {
    CellListHeader list;
    const auto head = consume_bytes(sizeof list);
    if (!head) return std::nullopt;
    std::memcpy(static_cast<void*>(&list), head->data(), sizeof list);
    const auto bytes = consume_bytes(list.bytes);
    if (!bytes || list.kept == 0 || list.kept > count) return std::nullopt;
    Mask::Flags cells(count, list.lists_kept_cells(count) ? 0 : 1);
    if (list.listed_count(count) == 0) return bytes->empty() ? std::optional(std::move(cells)) : std::nullopt;
    const IndexCode code(count, list.listed_count(count));
    IndexCode::Reader reader(code, *bytes);
    for (std::size_t left = list.listed_count(count); left > 0; --left) {
      const auto cell = reader.next();
      if (!cell) return std::nullopt;
      cells[*cell] ^= 1U;
    }
    return reader.is_at_end() ? std::optional(std::move(cells)) : std::nullopt;
  }

  std::span<const std::byte> rest_;
};

}  // namespace

KeptRowsAndColumns::KeptRowsAndColumns(const TensorSpec& tensor, const Mask::Flags& flags)
    : rows(mask_rows(tensor)), columns(tensor.size / rows.size()) {
  for (std::size_t row = 0; row < rows.size(); ++row) {
    const auto own = std::span(flags).subspan(tensor.offset + row * columns.size(), columns.size());
    const std::size_t kept = count_flags(own);
    rows[row] = kept > 0 ? 1 : 0;
    kept_values += kept;
    for (std::size_t column = 0; column < own.size(); ++column) columns[column] |= own[column];
  }
  kept_rows = count_flags(rows);
  kept_columns = count_flags(columns);
}

ByteBuffer encode_mask(const ParameterLayout& layout, const Mask& mask) {
  ByteBuffer bytes;
  for (const TensorSpec& tensor : layout.tensors()) {
    const KeptRowsAndColumns lines(tensor, mask.flags());
    const bool is_whole = lines.kept_values == tensor.size;
    bytes.push_back(static_cast<std::byte>(is_whole ? MaskForm::whole : MaskForm::lines));
    if (is_whole) continue;
    append_flags(bytes, lines.rows);
    append_flags(bytes, lines.columns);
    append_cells(bytes, lines, std::span(mask.flags()).subspan(tensor.offset, tensor.size));
  }
  return bytes;
}

Result<Mask> decode_mask(const ParameterLayout& layout, std::span<const std::byte> bytes) {
  Mask::Flags flags(layout.size(), 1);
  MaskReader reader(bytes);
  for (const TensorSpec& tensor : layout.tensors()) {
    if (!reader.read(tensor, std::span(flags).subspan(tensor.offset, tensor.size)))
      return malformed("an invalid mask of " + tensor.name);
  }
  if (!reader.is_at_end()) return malformed("a mask of more tensors than the model has");
  return Mask(std::move(flags));
}

}  // namespace gossamer
