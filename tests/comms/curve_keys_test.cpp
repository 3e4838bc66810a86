#include "comms/security/curve_keys.h"

#include <gmock/gmock.h>
#include <sys/stat.h>

#include <fstream>

#include "core/error.h"
#include "core/files.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using testing::HasSubstr;
using testing::Not;

mode_t mode_of(const std::filesystem::path& path) {
  struct stat status {};
  EXPECT_EQ(::stat(path.c_str(), &status), 0) << path;
  return status.st_mode & 0777;
}

TEST(KeyFolder, HasAPairForTheServerAndEachClient) {
  const TemporaryFolder folder;
  const KeyFolder keys(folder / "new" / "keys");
  ASSERT_EQ(keys.fill(2), 3);
  const auto expect_pair = [](const std::filesystem::path& public_file,
                              const std::filesystem::path& secret_file) {
    EXPECT_EQ(mode_of(secret_file), 0600U);
    std::string secret = read_secret_key(secret_file);
    EXPECT_EQ(read_public_key(public_file), curve_pair_of(secret).public_key);
    EXPECT_EQ(read_text(secret_file), secret + "\n");  // for people to copy
    return secret;
  };
  const std::string server = expect_pair(keys.server_public(), keys.server_secret());
  const std::string first = expect_pair(keys.clients() / "0.pub", keys.client_secret(0));
  const std::string second = expect_pair(keys.clients() / "1.pub", keys.client_secret(1));
  EXPECT_NE(server, first);
  EXPECT_NE(first, second);
  EXPECT_EQ(mode_of(keys.server_secret().parent_path()), 0700U);
}

TEST(KeyFolder, NeverWritesOverAKey) {
  const TemporaryFolder folder;
  const KeyFolder keys(folder.path());
  ASSERT_EQ(keys.fill(2), 3);
  const std::string server = read_text(keys.server_secret());
  // A client without its public key has been revoked, and one whose secret key has moved still has it.
  std::filesystem::remove(keys.clients() / "0.pub");
  std::filesystem::remove(keys.client_secret(1));
  EXPECT_EQ(keys.fill(2), 0);
  EXPECT_FALSE(std::filesystem::exists(keys.clients() / "0.pub"));
  EXPECT_FALSE(std::filesystem::exists(keys.client_secret(1)));
  EXPECT_EQ(keys.fill(4), 2);
  EXPECT_EQ(read_text(keys.server_secret()), server);
}

TEST(KeyFolder, LeavesNoHalfPairOnAFullDisk) {
  const TemporaryFolder folder;
  const KeyFolder keys(folder.path());
  {
    const FullDisk disk(20);
    EXPECT_THAT(message_of<RunError>([&] { keys.fill(1); }), HasSubstr("server.key"));
  }
  EXPECT_FALSE(std::filesystem::exists(keys.server_secret()));
  EXPECT_EQ(keys.fill(1), 2);
}

TEST(CurveKeys, AFileThatIsNoKeyIsRefusedWithoutItsContent) {
  const TemporaryFolder folder;
  const auto refusal = [&](const std::string& content) {
    std::ofstream(folder / "a.pub") << content;
    return message_of<FileError>([&] { read_public_key(folder / "a.pub"); });
  };
  const std::string key = make_curve_pair().secret_key;
  EXPECT_EQ(refusal(key + " \r\n"), "nothing");
  EXPECT_EQ(refusal("\n \u200B" + key + "\u202F\n"), "nothing");
  std::string utf16 = "\xFF\xFE";  // as PowerShell writes it with >
  for (const char c : key + "\r\n") utf16.append({c, '\0'});
  EXPECT_EQ(refusal(utf16), "nothing");
  for (const std::string& content :
       {std::string(), key.substr(1), key + "0", key.substr(1) + "\"", (key + '\n').append(key),
        key.substr(0, 35) + std::string(5, '\0'), std::string(5000, '0')}) {
    const std::string message = refusal(content);
    EXPECT_THAT(message, HasSubstr("a.pub")) << content;
    EXPECT_THAT(message, Not(HasSubstr(key.substr(1, 30))));
  }
  EXPECT_THAT(message_of<FileError>([&] { read_public_key(folder / "none.pub"); }), HasSubstr("none.pub"));
}

TEST(CurveKeys, ASecretKeyIsNotForEverybody) {
  const TemporaryFolder folder;
  std::ofstream(folder / "a.key") << make_curve_pair().secret_key;
  ::chmod((folder / "a.key").c_str(), 0644);
  EXPECT_THAT(message_of<FileError>([&] { read_secret_key(folder / "a.key"); }), HasSubstr("chmod 600"));
  ::chmod((folder / "a.key").c_str(), 0640);
  EXPECT_EQ(message_of<FileError>([&] { read_secret_key(folder / "a.key"); }), "nothing");
}

}  // namespace
}  // namespace gossamer
