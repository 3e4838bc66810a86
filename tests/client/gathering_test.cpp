#include "client/gathering.h"

#include <gmock/gmock.h>

#include <condition_variable>
#include <mutex>
#include <numeric>
#include <set>
#include <string>
#include <thread>

#include "core/error.h"
#include "datasets/on_demand/file_examples.h"

namespace gossamer {
namespace {

constexpr std::int64_t kMeetingExamples = 40;

// Example i has the features i and -i, and the label i. All but example 0 wait until enough threads read.
class MeetingFiles final : public FileExamples {
 public:
  explicit MeetingFiles(std::size_t threads, std::int64_t first_damaged = kMeetingExamples)
      : FileExamples({FeatureKind::reals, {2}, 1, kMeetingExamples}, kMeetingExamples, {}, nullptr),
        threads_(threads),
        first_damaged_(first_damaged) {}

  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    for (const std::int64_t index : indices) {
      meet(index);
      // The first damaged one is the last to fail.
      std::this_thread::sleep_for(std::chrono::milliseconds(index == first_damaged_ ? 20 : 1));
      if (index >= first_damaged_) throw FileError(std::to_string(index));
      *features++ = static_cast<float>(index);
      *features++ = static_cast<float>(-index);
      *labels++ = index;
    }
  }

  std::size_t readers() const { return readers_.size(); }

 private:
  void meet(std::int64_t index) const {
    std::unique_lock lock(mutex_);
    readers_.insert(std::this_thread::get_id());
    arrival_.notify_all();
    if (index > 0) arrival_.wait(lock, [&] { return readers_.size() >= threads_; });
  }

  std::size_t threads_;
  std::int64_t first_damaged_;
  mutable std::mutex mutex_;
  mutable std::condition_variable arrival_;
  mutable std::set<std::thread::id> readers_;
};

class Gathering : public ::testing::Test {
 protected:
  Gathering() { std::iota(indices_.begin(), indices_.end(), 0); }
  void gather(const ExampleSet& examples, int cores) {
    gather_on_cores(examples, indices_, features_.data(), labels_.data(), cores);
  }

  std::vector<std::int64_t> indices_ = std::vector<std::int64_t>(kMeetingExamples), labels_ = indices_;
  std::vector<float> features_ = std::vector<float>(2 * kMeetingExamples);
};

TEST_F(Gathering, HasAThreadPerCoreAndKeepsTheOrder) {
  for (const int cores : {1, 2, 5, 5}) {
    const MeetingFiles files(cores);
    std::ranges::fill(features_, 0);
    gather(files, cores);
    EXPECT_EQ(files.readers(), cores);
    EXPECT_EQ(labels_, indices_);
    for (const std::int64_t i : indices_) EXPECT_EQ(features_[2 * i] - features_[2 * i + 1], 2 * i);
  }
}

TEST_F(Gathering, ThrowsTheErrorOfTheFirstDamagedExample) {
  EXPECT_THAT([&] { gather(MeetingFiles(4, 17), 4); },
              ::testing::ThrowsMessage<FileError>(::testing::StrEq("17")));
}

TEST_F(Gathering, ReadsRepeatedExamplesInOneThread) {
  const MeetingFiles files(1);
  indices_.back() = 3;
  gather(files, 4);
  EXPECT_EQ(files.readers(), 1);
}

}  // namespace
}  // namespace gossamer
