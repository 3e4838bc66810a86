#include "server/journal/journal.h"

#include <gtest/gtest.h>

#include <fstream>

#include "coordinator_support.h"
#include "server/journal/returning.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

std::string shown(const Journal::Entry& entry) {
  const auto name = [&]() -> std::string {
    if (const auto* event = std::get_if<Joined>(&entry.event))
      return "joined " + std::to_string(event->client) + " at " + std::to_string(event->busy_with);
    if (const auto* event = std::get_if<Left>(&entry.event))
      return "left " + std::to_string(event->client) + " " + event->reason;
    if (const auto* event = std::get_if<Arrived>(&entry.event)) {
      const UpdateInfo& info = event->update.info;
      return "arrived " + std::to_string(info.client) + " of " + std::to_string(info.round) + " with " +
             std::to_string(event->update.content.elements);
    }
    if (const auto* event = std::get_if<Dropped>(&entry.event))
      return "dropped " + std::to_string(event->client) + " of " + std::to_string(event->round);
    if (const auto* event = std::get_if<Deadline>(&entry.event))
      return "deadline " + std::to_string(event->token);
    if (const auto* event = std::get_if<Ready>(&entry.event)) return "ready " + std::to_string(event->client);
    if (std::holds_alternative<Begin>(entry.event)) return "begin";
    return "committed " + std::to_string(entry.metrics->round);
  }();
  return std::to_string(static_cast<int>(entry.now)) + ": " + name;
}

std::vector<std::string> read_all(Journal& journal) {
  std::vector<std::string> entries;
  while (const auto entry = journal.next()) entries.push_back(shown(*entry));
  return entries;
}

class JournalOfAServer : public ::testing::Test {
 protected:
  Journal open(Round version = 0, std::uint64_t run = 7) { return {file_, run, version}; }

  TemporaryFolder folder_;
  std::filesystem::path file_ = folder_.path() / "journal.bin";
};

TEST_F(JournalOfAServer, TellsTheNextProcessEverything) {
  {
    Journal journal = open();
    EXPECT_FALSE(journal.next());
    journal.add(Joined{3, 2}, 1);
    journal.add(Begin{}, 2);
    journal.add(Arrived{update_of(3, 1, {1, 2, 3})}, 3);
    journal.add(Dropped{2, 1}, 4);
    journal.add(Left{2, "gone"}, 5);
    journal.add(Deadline{1}, 6);
    journal.add(Ready{3}, 7);
    RoundMetrics metrics;
    metrics.round = 1;
    journal.committed(metrics, {Joined{3}, Begin{}}, 8);
  }
  Journal journal = open();
  EXPECT_EQ(read_all(journal),
            (std::vector<std::string>{"1: joined 3 at 2", "2: begin", "3: arrived 3 of 1 with 3",
                                      "4: dropped 2 of 1", "5: left 2 gone", "6: deadline 1", "7: ready 3",
                                      "8: committed 1"}));
}

TEST_F(JournalOfAServer, KeepsAnUpdateAsItCame) {
  CompressedUpdate update = update_of(3, 1, {1, -2, 3});
  update.info.train_loss = 0.25;
  { open().add(Arrived{update}, 1); }
  Journal journal = open();
  const auto entry = journal.next();
  ASSERT_TRUE(entry);
  const CompressedUpdate& read = std::get<Arrived>(entry->event).update;
  EXPECT_TRUE(std::ranges::equal(read.content.payload.bytes, update.content.payload.bytes));
  EXPECT_EQ(read.info.train_loss, 0.25);
  EXPECT_EQ(read.info.weight, update.info.weight);
  EXPECT_EQ(read.info.samples, update.info.samples);
  EXPECT_GT(entry->wire_bytes, 12U);
}

// The process died while it wrote.
TEST_F(JournalOfAServer, EndsBeforeAnEntryThatIsNotWhole) {
  {
    Journal journal = open();
    journal.add(Joined{1}, 1);
    journal.add(Arrived{update_of(1, 1, {1, 2})}, 2);
  }
  const auto whole = std::filesystem::file_size(file_);
  const std::uint64_t head = 32, entry = 48;
  for (std::uintmax_t length = whole - 1; length >= head; --length) {
    std::filesystem::resize_file(file_, length);
    Journal journal = open();
    ASSERT_EQ(read_all(journal).size(), length >= head + entry ? 1U : 0U) << length;
  }
  Journal journal = open();
  EXPECT_FALSE(journal.next());
  journal.add(Joined{5}, 9);
  Journal next = open();
  EXPECT_EQ(read_all(next), std::vector<std::string>{"9: joined 5 at 0"});
}

TEST_F(JournalOfAServer, EndsBeforeAnEntryThatHasChanged) {
  {
    Journal journal = open();
    journal.add(Joined{1}, 1);
    journal.add(Arrived{update_of(1, 1, {1, 2})}, 2);
  }
  const auto length = std::filesystem::file_size(file_);
  for (const std::uintmax_t at : {length - 1, length - 20, std::uintmax_t{32 + 48 + 4}}) {
    std::fstream file(file_, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(at));
    const char was = static_cast<char>(file.get());
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(was ^ 1));
    file.close();
    const std::filesystem::path copy = folder_.path() / "copy.bin";
    std::filesystem::copy_file(file_, copy, std::filesystem::copy_options::overwrite_existing);
    Journal journal(copy, 7, 0);
    EXPECT_EQ(read_all(journal).size(), 1U) << at;
  }
}

TEST_F(JournalOfAServer, BeginsAnewForAnotherRunOrCheckpoint) {
  { open().add(Joined{1}, 1); }
  {
    Journal other = open(5, 8);
    EXPECT_FALSE(other.next());
    other.add(Joined{2}, 1);
  }
  Journal earlier = open(0, 8);
  EXPECT_FALSE(earlier.next());
}

TEST_F(JournalOfAServer, KeepsTheClientsIfItsProcessDiesRightAfterACheckpoint) {
  {
    Journal journal = open();
    for (const ClientId client : {1, 2, 3}) journal.add(Joined{client}, 1);
    journal.add(Left{2, "for good"}, 2);
    journal.add(Arrived{update_of(1, 1, {1, 2})}, 3);
    journal.rest_on(1);
  }
  for (int start = 0; start < 2; ++start) {
    Journal journal = open(1);
    EXPECT_EQ(read_all(journal),
              (std::vector<std::string>{"3: joined 1 at 0", "3: joined 3 at 0", "3: begin"}));
  }
}

TEST_F(JournalOfAServer, ForgetsWhatACheckpointHas) {
  RoundMetrics metrics;
  {
    Journal journal = open();
    journal.add(Arrived{update_of(1, 1, {1, 2})}, 1);
    journal.rest_on(1);  // in the middle of the commit
    metrics.round = 1;
    journal.committed(metrics, {Joined{1}, Begin{}}, 2);
    journal.add(Arrived{update_of(1, 2, {1, 2})}, 3);
    metrics.round = 2;
    journal.committed(metrics, {Joined{4}, Begin{}}, 4);
    journal.add(Arrived{update_of(4, 3, {1, 2})}, 5);
  }
  {
    Journal journal = open(1);
    EXPECT_EQ(read_all(journal),
              (std::vector<std::string>{"2: joined 1 at 0", "2: begin", "3: arrived 1 of 2 with 2",
                                        "4: committed 2", "5: arrived 4 of 3 with 2"}));
    metrics.round = 3;
    journal.committed(metrics, {Joined{4}, Begin{}}, 6);
    journal.add(Arrived{update_of(4, 4, {1, 2})}, 7);
    journal.rest_on(3);  // a signal, in the middle of round 4
  }
  Journal journal = open(3);
  EXPECT_EQ(read_all(journal),
            (std::vector<std::string>{"6: joined 4 at 0", "6: begin", "7: arrived 4 of 4 with 2"}));
}

TEST_F(JournalOfAServer, IsGoneOnceTheRunIsOver) {
  Journal journal = open();
  journal.add(Joined{1}, 1);
  journal.end();
  journal.rest_on(1);  // the last checkpoint
  EXPECT_FALSE(std::filesystem::exists(file_));
}

TEST(ReturningClients, AreWaitedForSomeTimeAfterTheFirst) {
  const Returning::Clock::time_point start{};
  Returning returning;
  EXPECT_FALSE(returning.nobody_yet());
  returning.expect({1, 2, 3});
  EXPECT_TRUE(returning.nobody_yet());
  EXPECT_TRUE(returning.lost(start + std::chrono::hours{1}).empty());
  EXPECT_FALSE(returning.comes(7, start));  // a new one
  EXPECT_FALSE(returning.nobody_yet());
  EXPECT_TRUE(returning.comes(2, start));
  EXPECT_TRUE(returning.lost(start + std::chrono::seconds{1}).empty());
  EXPECT_EQ(returning.lost(start + Returning::kPatience), (std::set<ClientId>{1, 3}));
}

TEST_F(JournalOfAServer, IsItsOwnersAlone) {
  open();
  EXPECT_EQ(std::filesystem::status(file_).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
}

}  // namespace
}  // namespace gossamer
