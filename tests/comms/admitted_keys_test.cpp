#include "comms/security/admitted_keys.h"

#include <gmock/gmock.h>

#include <fstream>

#include "comms/security/curve_keys.h"
#include "core/error.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using testing::HasSubstr;

class AdmittedKeysTest : public testing::Test {
 protected:
  AdmittedKeysTest() { keys_.fill(3); }

  std::filesystem::path file(const std::string& name) const { return keys_.clients() / name; }
  std::string client_key(ClientId client) const {
    return curve_pair_of(read_secret_key(keys_.client_secret(client))).public_key;
  }
  AdmittedKeys admitted() const { return {keys_.clients(), server_key_, 3}; }
  // A second later, as far as the list knows.
  bool refresh(AdmittedKeys& list) { return list.refresh(now_ += std::chrono::seconds(2)); }

  TemporaryFolder folder_;
  KeyFolder keys_{folder_ / "keys"};
  std::string server_key_ = make_curve_pair().public_key;
  AdmittedKeys::Clock::time_point now_ = AdmittedKeys::Clock::now();
};

TEST_F(AdmittedKeysTest, FollowTheFolder) {
  AdmittedKeys list = admitted();
  EXPECT_TRUE(list.admits(client_key(1)));
  EXPECT_FALSE(list.admits(make_curve_pair().public_key));
  EXPECT_FALSE(refresh(list));

  std::filesystem::remove(file("1.pub"));
  EXPECT_TRUE(refresh(list));
  EXPECT_FALSE(list.admits(client_key(1)));
  EXPECT_TRUE(list.admits(client_key(2)));

  // Written anew in place, which does not change the folder.
  const std::string next = make_curve_pair().public_key;
  std::ofstream(file("2.pub")) << next;
  EXPECT_TRUE(refresh(list));
  EXPECT_TRUE(list.admits(next));
  EXPECT_FALSE(list.has(client_key(2)));

  // A new client need not wait for the next look.
  const std::string late = make_curve_pair().public_key;
  std::ofstream(file("7.pub")) << late;
  EXPECT_TRUE(list.admits(late));
  EXPECT_EQ(list.client_of(late), 7);
}

TEST_F(AdmittedKeysTest, AFileThatCannotBeReadAdmitsNobody) {
  AdmittedKeys list = admitted();
  std::ofstream(file("1.pub")) << client_key(1).substr(0, 20);
  EXPECT_TRUE(refresh(list));
  EXPECT_FALSE(list.has(client_key(1)));
  EXPECT_TRUE(list.has(client_key(0)));
  std::ofstream(file("1.pub")) << client_key(1) << '\n';
  EXPECT_TRUE(refresh(list));
  EXPECT_TRUE(list.has(client_key(1)));
}

TEST_F(AdmittedKeysTest, StayIfTheFolderIsGone) {
  AdmittedKeys list = admitted();
  std::filesystem::rename(keys_.clients(), folder_ / "away");
  EXPECT_FALSE(refresh(list));
  EXPECT_TRUE(list.admits(client_key(0)));
}

TEST_F(AdmittedKeysTest, MistakesEndTheStart) {
  std::ofstream(file("README")) << "not a key";  // and not taken for one
  EXPECT_TRUE(admitted().has(client_key(0)));
  for (const char* name : {"anna.pub", "-1.pub", "03.pub", "1 .pub", "99999999999999999999.pub"}) {
    std::ofstream(file(name)) << make_curve_pair().public_key;
    EXPECT_THAT(message_of<ConfigError>([&] { admitted(); }), HasSubstr(name));
    std::filesystem::remove(file(name));
  }
  std::ofstream(file("5.pub")) << client_key(2);
  EXPECT_THAT(message_of<ConfigError>([&] { admitted(); }),
              HasSubstr("client 5 has the same key as client 2"));
  std::ofstream(file("5.pub")) << "rubbish";
  EXPECT_THAT(message_of<FileError>([&] { admitted(); }), HasSubstr("5.pub"));
  EXPECT_THAT(message_of<FileError>([&] { AdmittedKeys(folder_ / "none", server_key_, 3); }),
              HasSubstr("none"));
}

TEST_F(AdmittedKeysTest, AKeySpeaksForItsClientOnly) {
  const AdmittedKeys list = admitted();
  const auto objection = [&](FrameType type, ClientId client, const std::string& key) {
    FrameHeader header;
    header.type = type;
    header.client = client;
    return list.objection(header, key).value_or("none");
  };
  for (const FrameType type :
       {FrameType::hello, FrameType::update, FrameType::leave, FrameType::ready, FrameType::membership}) {
    EXPECT_EQ(objection(type, 1, client_key(1)), "none");
    EXPECT_EQ(objection(type, 2, client_key(1)),
              "its key is that of client 1, and it says that it is client 2");
    EXPECT_EQ(objection(type, 4, server_key_), "none");
    EXPECT_THAT(objection(type, 2, server_key_), HasSubstr("server's own key"));
    EXPECT_THAT(objection(type, 2, make_curve_pair().public_key), HasSubstr("not admitted"));
  }
  EXPECT_EQ(objection(FrameType::heartbeat, 0, client_key(1)), "none");
  EXPECT_THAT(objection(FrameType::hello, kUnassignedClient, server_key_), HasSubstr("server's own key"));

  FrameHeader asks;
  asks.type = FrameType::hello;
  asks.client = kUnassignedClient;
  EXPECT_FALSE(list.objection(asks, client_key(2)));
  EXPECT_EQ(asks.client, 2);
}

}  // namespace
}  // namespace gossamer
