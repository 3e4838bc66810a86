#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "datasets/arrays/npy.h"
#include "datasets/files/zip_file.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing_data::data_options;
using testing_data::gather_all;
using testing_data::refusal;
using testing_data::TempFolder;

std::string little_endian(std::uint64_t value, int bytes) {
  std::string text;
  for (int i = 0; i < bytes; ++i) text += static_cast<char>(value >> (8 * i));
  return text;
}

// Deflate without the header of zlib (2 bytes) and its checksum (4).
std::string deflated(const std::string& content) {
  std::string packed(compressBound(content.size()), '\0');
  uLongf size = packed.size();
  compress(reinterpret_cast<Bytef*>(packed.data()), &size, reinterpret_cast<const Bytef*>(content.data()),
           content.size());
  return packed.substr(2, size - 6);
}

struct Archive {
  std::string members, directory;
  int count = 0;

  // numpy.savez writes the sizes of a member as 64 bits into its own header.
  void add(const std::string& name, const std::string& content, bool pack, bool wide = false) {
    const std::string data = pack ? deflated(content) : content;
    const auto crc =
        crc32(0, reinterpret_cast<const Bytef*>(content.data()), static_cast<uInt>(content.size()));
    const std::string common = little_endian(20, 2) + little_endian(0, 2) + little_endian(pack ? 8 : 0, 2) +
                               little_endian(0, 4) + little_endian(crc, 4);
    const std::string extra = little_endian(1, 2) + little_endian(16, 2) + little_endian(content.size(), 8) +
                              little_endian(data.size(), 8);
    const std::string wide_sizes(8, '\xFF');
    const std::string sizes =
        wide ? wide_sizes : little_endian(data.size(), 4) + little_endian(content.size(), 4);
    directory += "PK\1\2" + little_endian(20, 2) + common + sizes + little_endian(name.size(), 2) +
                 little_endian(wide ? extra.size() : 0, 2) + little_endian(0, 2) + little_endian(0, 8) +
                 little_endian(members.size(), 4) + name + (wide ? extra : "");
    members += "PK\3\4" + common + wide_sizes + little_endian(name.size(), 2) +
               little_endian(extra.size(), 2) + name + extra + data;
    ++count;
  }

  std::string text() const {
    return members + directory + "PK\5\6" + little_endian(0, 4) + little_endian(count, 2) +
           little_endian(count, 2) + little_endian(directory.size(), 4) + little_endian(members.size(), 4) +
           little_endian(0, 2);
  }
};

std::string read_all(const std::string& archive) {
  std::istringstream in(archive);
  std::string all;
  for (const ZipMember& member : list_zip("f", in)) {
    const auto bytes = read_zip_member("f", in, member, 100'000);
    all += member.name + "=" + std::string(bytes.begin(), bytes.end()) + ";";
  }
  return all;
}

std::string zip_refusal(const std::string& archive) {
  return refusal<FileError>([&] { read_all(archive); });
}

TEST(Zip, ReadsStoredAndDeflatedMembers) {
  Archive archive;
  archive.add("a", "one", false);
  archive.add("b", std::string(5000, 'x'), true);
  archive.add("c", "", true);
  archive.add("d", "wide", true, true);
  EXPECT_EQ(read_all(archive.text()), "a=one;b=" + std::string(5000, 'x') + ";c=;d=wide;");
}

TEST(Zip, RefusalsNameFileOffsetAndReason) {
  Archive archive;
  archive.add("member", std::string(5000, 'x'), true);
  const std::string good = archive.text();
  EXPECT_THAT(zip_refusal(""), HasSubstr("f: offset 0: no directory at the end"));
  EXPECT_THAT(zip_refusal(good.substr(0, good.size() - 1)), HasSubstr("no directory at the end"));
  EXPECT_THAT(zip_refusal(good.substr(3)), HasSubstr("f: "));
  std::string flipped = good;
  flipped[archive.members.size() - 2] ^= 1;
  EXPECT_THAT(zip_refusal(flipped), HasSubstr("'member' is damaged"));
  Archive large;
  large.add("member", std::string(100'001, 'x'), true);
  EXPECT_THAT(zip_refusal(large.text()), HasSubstr("'member' claims 100001 bytes; expected at most 100000"));
  std::string claims = good;  // more than its packed bytes can become
  claims.replace(archive.members.size() + 24, 4, little_endian(99'999, 4));
  EXPECT_THAT(zip_refusal(claims), HasSubstr("'member' claims 99999 bytes"));
}

TEST(Zip, TrustsNeitherTheCountNorTheSizeOfItsDirectory) {
  Archive archive;
  archive.add("a", "one", false);
  archive.count = 65'535;
  EXPECT_EQ(read_all(archive.text()), "a=one;");
  archive.directory.resize((std::size_t{1} << 24U) + 1);
  EXPECT_THAT(zip_refusal(archive.text()), HasSubstr("a directory that is too large"));
}

TEST(Npz, ArraysOfAnArchiveAreADataSet) {
  const std::vector<float> train{1, 2, 3, 4, 5, 6, 7, 8, 9, 10};
  const std::vector<std::int32_t> labels{0, 1, 2, 0, 1};
  for (const bool pack : {false, true}) {
    Archive archive;
    archive.add("X_train.npy", npy_text(train, {5, 2}), pack);
    archive.add("y_train.npy", npy_text(labels), pack);
    const TempFolder folder;
    const std::string file = folder.write("data.npz", archive.text());
    const auto load = [&](const std::string& path) {
      Options options = data_options({{"data.dataset", "npy"}, {"data.path", path}, {"data.clients", "1"}});
      return make_dataset(options);
    };
    EXPECT_EQ(load(file)->examples(0), 4) << "without x_test some are held out";
    archive.add("x_test.npy", npy_text(std::vector<float>{11, 12}, {1, 2}), pack);
    archive.add("y_test.npy", npy_text(std::vector<std::int32_t>{3}), pack);
    folder.write("data.npz", archive.text());
    const auto data = load(folder.path());
    EXPECT_EQ(data->examples(0), 5);
    EXPECT_EQ(data->shape().classes, 4);
    EXPECT_THAT(gather_all(*data->test()).features, ElementsAre(11, 12));
    archive.add("x_test.npy", npy_text(std::vector<float>{13, 14}, {1, 2}), pack);
    EXPECT_THAT(gather_all(*load(folder.write("data.npz", archive.text()))->test()).features,
                ElementsAre(13, 14))
        << "an appended array replaces the earlier one";
    Archive other;
    other.add("arr_0.npy", npy_text(labels), pack);
    EXPECT_THAT(refusal<FileError>([&] { load(folder.write("other.npz", other.text())); }),
                HasSubstr("no such array; the archive has arr_0.npy"));
  }
}

}  // namespace
}  // namespace gossamer
