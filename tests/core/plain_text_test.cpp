#include "core/text/plain_text.h"

#include <gtest/gtest.h>

#include "core/settings/pasted_text.h"

namespace gossamer {
namespace {

using namespace std::string_literals;

TEST(PlainText, IsWhatWasTypedWhateverItWasSavedAs) {
  const std::string typed = "a\xC3\xA4\xE2\x82\xAC\xF0\x9F\x98\x80\n";  // a, ä, €, a face
  EXPECT_EQ(plain_text(typed), typed);
  EXPECT_EQ(plain_text("\xEF\xBB\xBF" + typed), typed);
  EXPECT_EQ(plain_text("\xFF\xFE"s + "a\0\xE4\0\xAC\x20\x3D\xD8\x00\xDE\n\0"s), typed);
  EXPECT_EQ(plain_text("\xFE\xFF"s + "\0a\0\xE4\x20\xAC\xD8\x3D\xDE\x00\0\n"s), typed);
  EXPECT_EQ(plain_text(""), "");
  EXPECT_EQ(plain_text("a\rb\r"), "a\nb\n");
  EXPECT_EQ(plain_text("a\r\nb\rc\n"), "a\r\nb\rc\n");
}

// macOS writes e and an accent where others write é.
TEST(PlainText, AccentsArePartsOfTheirLetters) {
  EXPECT_EQ(plain_text("Ko\xCC\x88ln, Zoe\xCC\x88, \xD0\xB8\xCC\x86"), "K\xC3\xB6ln, Zo\xC3\xAB, \xD0\xB9");
  EXPECT_EQ(plain_text("q\xCC\x88 \xCC"), "q\xCC\x88 \xCC") << "there is no such letter";
  EXPECT_EQ(plain_text("\xCC\x88"), "\xCC\x88");
}

TEST(PlainText, ComposesGreekKoreanJapaneseAndVietnamese) {
  EXPECT_EQ(plain_text("\u03B1\u0301,\u1112\u1161\u11AB,\u304B\u3099,e\u0323\u0302"),
            "\u03AC,\uD55C,\u304C,\u1EC7");
  EXPECT_EQ(plain_text("K\xF6ln,e\u0301"), "K\xF6ln,\u00E9") << "beside a legacy code page";
  EXPECT_EQ(plain_text("\u03C4\u03B9\u037E;1"), "\u03C4\u03B9\u037E;1")
      << "the question mark is no separator";
}

TEST(PlainText, LongUtf16KeepsEveryCharacter) {
  std::string utf16 = "\xFF\xFE", utf8;
  for (int i = 0; i < 5000; ++i) {
    utf16 += "a\0\xAC\x20\x3D\xD8\x00\xDE"s;
    utf8 += "a\u20AC\U0001F600";
  }
  EXPECT_EQ(plain_text(utf16), utf8);
}

TEST(PlainText, BlanksArePlain) {
  EXPECT_EQ(plain_text("lr =\xC2\xA0"
                       "0.1\xC2\xA0\n"),
            "lr = 0.1 \n");
}

TEST(PlainText, WideLettersAndDigitsAreNarrow) {
  EXPECT_EQ(plain_text("－０．９ＡＺａｚ"), "-0.9AZaz");
  EXPECT_EQ(plain_text("北京，１"), "北京，1") << "the comma separates no fields";
  EXPECT_EQ(plain_text("\xEF\xBC"), "\xEF\xBC");
}

TEST(PlainText, JoinedFilesLoseEachByteOrderMark) {
  EXPECT_EQ(plain_text("\uFEFF1,2\n\uFEFF3,\uFEFF4\n"), "1,2\n3,\uFEFF4\n");
  EXPECT_EQ(decoded_text("1\r\n\uFEFF2"), "1\r\n2");
}

TEST(PlainText, PastedTextHasNothingInvisible) {
  EXPECT_EQ(pasted_text("\u200E0\u2009k\u200B\u2060y\u00A0\u2013\xE2\x80"), "0 ky \u2013\xE2\x80");
}

TEST(PlainText, OlderCodePagesAreKnown) {
  EXPECT_TRUE(is_utf8("K\xC3\xB6ln \xE2\x82\xAC \xF0\x9F\x98\x80"));
  for (const char* text : {"K\xF6ln", "K\xC3", "\x80", "\xE2\x82 "}) EXPECT_FALSE(is_utf8(text)) << text;
}

TEST(PlainText, HalfACharacterIsNone) {
  EXPECT_EQ(plain_text("\xFF\xFE\x3D\xD8"s), "\xEF\xBF\xBD");
  EXPECT_EQ(plain_text("\xFF\xFE\x00\xDE"s + "a\0"s),
            "\xEF\xBF\xBD"
            "a");
  EXPECT_EQ(plain_text("\xFF\xFE"
                       "a"),
            "");
}

}  // namespace
}  // namespace gossamer
