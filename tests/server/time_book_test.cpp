#include "server/keeper/time_book.h"

#include <gtest/gtest.h>

namespace gossamer {
namespace {

TimeBook book_of_ranks(int ranks, TimeBook::Pace pace = {}) {
  TimeBook book;
  book.set_pace(pace);
  for (int rank = 0; rank < ranks; ++rank) book.join(rank, rank, "rank " + std::to_string(rank));
  return book;
}

TEST(TimeBook, DividesARoundByTheMeanOfItsProcesses) {
  TimeBook book = book_of_ranks(2);
  book.add(0, {2, 1, 0}, 10);
  book.add(1, {6, 1, 0}, 30);
  book.add(1, {0, 0, 1}, 0);
  EXPECT_EQ(book.close_round(10, 1), (TimeSpent{4, 1, 3.5, 1.5}));
  EXPECT_EQ(book.processes(), (std::vector<ProcessTimes>{{"rank 0", {2, 1, 6, 1}, 10, 1, 0},
                                                         {"rank 1", {6, 1, 1, 2}, 30, 1, 1}}));
}

TEST(TimeBook, SaysWhyAnEmulationLags) {
  const auto lag_after = [](double late_s, double evaluating_s) {
    TimeBook book = book_of_ranks(1);
    Notes notes;
    notes.set(TimeNote{});
    notes.set(EmulationNote{10, late_s});
    book.take_notes(0, notes, 1);
    book.close_round(20, evaluating_s);
    return book.lag_of_emulation();
  };
  EXPECT_EQ(lag_after(0.4, 0.9), "");
  EXPECT_NE(lag_after(3, 0).find("took 30% longer"), std::string::npos);
  EXPECT_NE(lag_after(0, 5).find("took 25% of the run"), std::string::npos);
}

TEST(TimeBook, KnowsNothingWithoutANote) {
  TimeBook book = book_of_ranks(2);
  for (int round = 0; round < 9; ++round) {
    book.note_late(1);
    EXPECT_FALSE(book.close_round(1, 0.5));
  }
  EXPECT_TRUE(book.processes().empty());
  EXPECT_EQ(book.straggler(), "");
}

TEST(TimeBook, CountsNeitherRestingNorLostClients) {
  TimeBook sampled = book_of_ranks(100, {.at_work = 1}), shrunk = book_of_ranks(2);
  shrunk.leave(1);
  for (TimeBook* book : {&sampled, &shrunk}) {
    book->add(0, {3, 0, 0}, 1);
    EXPECT_EQ(book->close_round(4, 0), (TimeSpent{3, 0, 1, 0}));
  }
}

TEST(TimeBook, LeavesOverlappingWorkForTheNextRound) {
  TimeBook book = book_of_ranks(2);
  book.add(0, {8, 0, 0}, 1);
  EXPECT_EQ(book.close_round(1, 0), (TimeSpent{1, 0, 0, 0}));
  EXPECT_EQ(book.close_round(5, 0), (TimeSpent{3, 0, 2, 0}));
}

TEST(TimeBook, NamesOnlyASteadyStragglerThatMatters) {
  const auto straggler = [](bool is_steady, double round_s) {
    TimeBook book = book_of_ranks(3);
    for (int round = 0; round < 9; ++round) {
      for (int rank = 0; rank < 3; ++rank)
        book.add(rank, {rank == (is_steady ? 1 : round % 3) ? 2.0 : 1.0, 0, 0}, 1);
      book.close_round(round_s, 0);
    }
    return book.straggler();
  };
  EXPECT_EQ(straggler(true, 2), "rank 1");
  EXPECT_EQ(straggler(false, 2), "");
  EXPECT_EQ(straggler(true, 100), "");
}

TEST(TimeBook, NamesAProcessThatNeedsMostOfTheRunForOneUpdate) {
  TimeBook book = book_of_ranks(2, {.lockstep = false});
  for (int round = 1; round <= 9; ++round) {
    book.add(0, {1, 0, 0}, 1);
    if (round == 7) book.add(1, {7, 0, 0}, 1);
    book.close_round(1, 0);
  }
  EXPECT_EQ(book.straggler(), "rank 1");
}

TEST(TimeBook, NamesAProcessWithManySlowUpdatesPerRound) {
  TimeBook book = book_of_ranks(2, {.lockstep = false});
  for (int round = 0; round < 5; ++round) {
    for (int update = 0; update < 40; ++update) book.add(update % 2, {1.0 + update % 2, 0, 0}, 1);
    book.close_round(40, 0);
  }
  EXPECT_EQ(book.straggler(), "rank 1");
}

TEST(TimeBook, NamesAProcessWhoseUpdatesNeverComeInTime) {
  TimeBook book = book_of_ranks(2);
  for (int round = 0; round < 5; ++round) {
    book.add(0, {1, 0, 0}, 1);
    book.note_late(1);
    book.close_round(1, 0);
  }
  EXPECT_EQ(book.straggler(), "rank 1");
  EXPECT_EQ(book.processes().at(1).seconds, TimeSpent{});
}

}  // namespace
}  // namespace gossamer
