#include "server/driver/update_store.h"

#include <gmock/gmock.h>

#include <map>
#include <random>

#include "comms/codec.h"
#include "comms/payloads/long_payloads.h"
#include "core/byte_source.h"
#include "server/guards/normed_source.h"
#include "server/server.h"
#include "tests/core/temporary_folder.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

class StoredUpdates : public ::testing::Test {
 protected:
  static constexpr std::size_t kFloats = 3 * kRangeFloats + 77, kBytes = kFloats * sizeof(float);

  void open(bool encrypts, std::uint64_t memory = 0) {
    store_ = std::make_shared<UpdateStore>(UpdateStore::Settings{kBytes, encrypts, memory});
    store_->use_folder(folder_.path());
  }
  static Frame received(ClientId client, float last = 1, std::size_t floats = kFloats) {
    std::mt19937 random(static_cast<unsigned>(client));
    std::vector<float> values(floats, last);
    std::generate(values.begin(), values.end() - 1,
                  [&] { return std::normal_distribution<float>()(random); });
    const Frame sent = encode_update(0, update_of(client, 1, values, static_cast<double>(client + 1)));
    return decode_frame(sent.header, sent.payload).value();
  }
  CompressedUpdate stored(const Frame& frame) { return decode_update(store_->keep(frame)).value(); }
  std::string file_content() const {
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
      if (std::filesystem::read_symlink(entry).parent_path() == folder_.path()) return read_text(entry);
    }
    return {};
  }

  TemporaryFolder folder_;
  std::shared_ptr<UpdateStore> store_;
};

TEST_F(StoredUpdates, LieInAFileWithoutANameAndAreEncryptedOnRequest) {
  const Frame frame = received(0);
  const std::string_view plain(reinterpret_cast<const char*>(frame.payload.bytes.data()), kBytes);
  for (const bool encrypts : {false, true}) {
    open(encrypts);
    const Frame first = store_->keep(frame), second = store_->keep(frame);
    EXPECT_TRUE(std::filesystem::is_empty(folder_.path()));
    const std::string content = file_content();
    ASSERT_GE(content.size(), 2 * kBytes);
    EXPECT_EQ(content.rfind(content.substr(0, 64)) == 0, encrypts) << "each has its own key";
    for (const std::size_t offset : {0UL, 1UL, 63UL, 64UL, kPieceBytes - 7, kBytes - 100}) {
      EXPECT_EQ(content.find(plain.substr(offset, 16)) == std::string::npos, encrypts);
      ByteBuffer room;
      EXPECT_TRUE(std::ranges::equal(view_bytes(second.payload, offset, 100, room),
                                     frame.payload.bytes.subspan(offset, 100)));
    }
  }
}

TEST_F(StoredUpdates, LeaveAnEmptyFileOnceNoneWaits) {
  open(false);
  {
    const Frame frame = received(0), kept = store_->keep(frame);
    store_->shrink();
    EXPECT_TRUE(std::ranges::equal(in_memory(kept.payload).bytes, frame.payload.bytes));
  }
  store_->shrink();
  EXPECT_EQ(file_content().size(), 0);
}

TEST_F(StoredUpdates, GiveBackTheirMemoryAndTheirPartOfTheFile) {
  open(false, kBytes);
  for (ClientId client = 0; client < 3; ++client) {
    const Frame frame = received(client), first = store_->keep(frame);
    store_->place(frame.header)->write(0, received(9).payload.bytes.first(kChunk));  // broken off
    const Frame second = store_->keep(frame);
    EXPECT_EQ(first.payload.source, nullptr);
    EXPECT_NE(second.payload.source, nullptr);
    EXPECT_TRUE(std::ranges::equal(in_memory(second.payload).bytes, frame.payload.bytes));
    EXPECT_EQ(file_content().size(), kBytes);
  }
}

TEST_F(StoredUpdates, HaveTheirNormsOnceOneWasAskedFor) {
  open(true);
  const Frame frame = received(0);
  const auto norm_of_next = [&] {
    return dynamic_cast<const NormedSource&>(*store_->keep(frame).payload.source).norm();
  };
  EXPECT_EQ(norm_of_next(), std::nullopt);
  const Options options = server_options({});
  EXPECT_EQ(
      norm_of_next(),
      Server(options, model_of(std::vector<float>(kFloats))).norm_of(decode_update(frame).value()).value());
}

TEST_F(StoredUpdates, StayInMemoryWithoutAFolder) {
  open(false);
  store_->use_folder(folder_ / "missing");
  EXPECT_EQ(store_->keep(received(0)).payload.bytes.size(), kBytes);
}

std::map<std::string, Options> all_aggregators(const std::string& compression) {
  std::map<std::string, Options> all;
  for (const std::string& name : aggregators().names()) {
    Options options = server_options({{"server.aggregator", name}, {"compression.up", compression}});
    all.emplace(name, options);
    options.set("server.neighbour_mixing", "2");
    if (name != "mean") all.emplace(name + " with mixing", options);
  }
  return all;
}

TEST_F(StoredUpdates, OfARobustAggregatorAreDecodedIntoTheFile) {
  const auto initial = model_of(std::vector<float>(kFloats));
  for (const auto& [name, options] : all_aggregators("int8")) {
    open(false, kBytes);
    const auto compressor = up_compressors().make(options, *initial->layout);
    Server whole(options, initial), spilling(options, initial);
    spilling.spill_with(store_->spill());
    for (Round round = 1; round <= 2; ++round) {
      whole.begin(round);
      spilling.begin(round);
      EXPECT_FALSE(spilling.receive(decode_update(received(7, 1, 9)).value()));
      for (ClientId client = 0; client < 7; ++client) {
        CompressedUpdate update = decode_update(received(client + round)).value();
        const auto floats = make_no_compressor(kFloats)->in_place(update.content, kFloats).value();
        std::vector<float> state(compressor->state_floats());
        Rng rng(1, Purpose::test);
        update.content = compressor->compress(floats, state, {}, rng);
        const double weight = client == 3 ? 0.5 : 1;
        ASSERT_TRUE(whole.receive(update, weight) && spilling.receive(update, weight));
      }
      whole.commit();
      spilling.commit();
      EXPECT_NE(spilling.model()->values.back(), 0) << name;
      EXPECT_EQ(sha256(spilling.model()->values), sha256(whole.model()->values)) << name;
    }
    EXPECT_EQ(file_content().size() / kBytes > 5, name != "mean") << name;
  }
}

TEST_F(StoredUpdates, GiveEveryAggregatorTheSameBitsAndBadOnesLeaveNoTrace) {
  open(true);
  const auto initial = model_of(std::vector<float>(kFloats));
  for (const auto& [name, options] : all_aggregators("none")) {
    Server whole(options, initial), ranged(options, initial);
    for (Round round = 1; round <= 2; ++round) {
      whole.begin(round);
      ranged.begin(round);
      EXPECT_FALSE(ranged.receive(stored(received(7, NAN))));
      for (ClientId client = 0; client < 7 - round; ++client) {
        const Frame frame = received(client);
        const CompressedUpdate update = decode_update(frame).value();
        const CompressedUpdate other = client == round ? update : stored(frame);
        EXPECT_EQ(ranged.norm_of(other), whole.norm_of(update));
        ASSERT_TRUE(whole.receive(update) && ranged.receive(other));
      }
      EXPECT_FALSE(ranged.receive(stored(received(7, 1, kFloats - 1))));
      whole.commit();
      ranged.commit();
      EXPECT_NE(ranged.model()->values.back(), 0) << name;
      EXPECT_EQ(sha256(ranged.model()->values), sha256(whole.model()->values)) << name;
    }
  }
}

}  // namespace
}  // namespace gossamer
