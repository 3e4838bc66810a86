// PBM, PGM and PPM of Netpbm, as text (P1 to P3) or bytes (P4 to P6). stb_image ignores the maximum and the
// byte order.
#include <algorithm>
#include <cctype>

#include "datasets/pictures/formats/formats.h"

namespace gossamer {
namespace {

class PnmScanner {
 public:
  explicit PnmScanner(const PictureFile& file) : file_(file) {}

  std::uint32_t next_number(int most_digits = 9) {
    for (bool in_comment = false; in_comment || peek() == '#' || std::isspace(peek()) != 0; ++at_)
      in_comment = (in_comment || peek() == '#') && peek() != '\n' && peek() != '\r';
    if (std::isdigit(peek()) == 0) file_.refuse("expected a number at offset " + std::to_string(at_));
    std::uint32_t value = 0;
    for (int i = 0; i < most_digits && at_ < file_.bytes.size() && std::isdigit(peek()) != 0; ++i, ++at_)
      value = 10 * value + static_cast<std::uint32_t>(peek() - '0');
    return value;
  }

  // Returns the pixel bytes after the one blank that ends the header; programs on Windows write two.
  std::span<const std::uint8_t> pixel_data(std::uint64_t size) const {
    const bool has_two =
        file_.bytes.size() == at_ + 2 + size && peek() == '\r' && file_.bytes[at_ + 1] == '\n';
    return file_.part(at_ + (has_two ? 2 : 1), size);
  }

 private:
  int peek() const { return file_.part(at_, 1).front(); }

  const PictureFile& file_;
  std::size_t at_ = 2;
};

}  // namespace

Raster decode_pnm(const PictureFile& file) {
  const int kind = file.part(1, 1).front() - '0';
  const bool is_text = kind <= 3, is_bitmap = kind % 3 == 1;
  const int channels = kind % 3 == 0 ? 3 : 1;
  PnmScanner scanner(file);
  const std::uint32_t width = scanner.next_number();
  const std::uint32_t height = scanner.next_number();
  const std::uint32_t maximum = is_bitmap ? 1 : scanner.next_number();
  file.check_extents(width, height);
  if (maximum < 1 || maximum > 65'535)
    file.refuse("a maximum of " + std::to_string(maximum) + "; expected 1 to 65535");
  const std::size_t samples = std::size_t{width} * height * static_cast<std::size_t>(channels);
  const std::size_t bitmap_row = (width + 7) / 8;
  const std::span<const std::uint8_t> body = scanner.pixel_data(is_text         ? samples
                                                                : is_bitmap     ? bitmap_row * height
                                                                : maximum > 255 ? 2 * samples
                                                                                : samples);
  Raster raster = file.raster(width, height, channels, 255 % maximum != 0);
  if (!is_text && maximum == 255) {
    std::ranges::copy(body, raster.bytes.begin());
    return raster;
  }
  const auto stored = [&](std::size_t i) -> std::uint32_t {
    if (is_text) return is_bitmap ? scanner.next_number(1) : scanner.next_number();
    if (is_bitmap) return body[i / width * bitmap_row + i % width / 8] >> (7 - i % width % 8) & 1U;
    return maximum > 255 ? 256U * body[2 * i] + body[2 * i + 1] : body[i];
  };
  for (std::size_t i = 0; i < samples; ++i) {
    const std::uint32_t value = stored(i);
    if (value > maximum)
      file.refuse("a value of " + std::to_string(value) + "; its header allows " + std::to_string(maximum));
    raster.set(i, ((is_bitmap ? 1 - value : value) * raster.white() + maximum / 2) / maximum);
  }
  return raster;
}

}  // namespace gossamer
