#include "core/text/printable.h"

#include <gtest/gtest.h>

namespace gossamer {
namespace {

TEST(Printable, KeepsLettersOfAllScripts) {
  const std::string text = "größe опыт 実験 🙂 a\\b";
  EXPECT_EQ(printable(text), text);
}

TEST(Printable, ShowsControlCharactersAndStrayBytes) {
  EXPECT_EQ(printable("a\n\r\t\x1b[1m\x7f"), R"(a\n\r\t\x1b[1m\x7f)");
  EXPECT_EQ(printable(std::string(1, '\0') + "\xC2\x9B"), R"(\x00\xc2\x9b)");
  EXPECT_EQ(printable("\xE2\x80\xA8"), R"(\xe2\x80\xa8)");
  EXPECT_EQ(printable("gr\xF6n \xE5\xAE"), R"(gr\xf6n \xe5\xae)");
  EXPECT_EQ(printable("\xE0\x80\x9B \xED\xA0\x80"), R"(\xe0\x80\x9b \xed\xa0\x80)");
}

}  // namespace
}  // namespace gossamer
