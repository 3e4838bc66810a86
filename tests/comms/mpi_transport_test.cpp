// Run by mpirun at several rank counts; every rank runs every test, in the same order.
#include "comms/mpi/mpi_transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <mpi.h>

#include <cstdint>

#include "core/system/heap.h"
#include "tests/comms/transport_conformance.h"

namespace gossamer {
namespace {

using testing::HasSubstr;

// main()'s, for the tests: MPI is one per process.
MpiSession* mpi_session = nullptr;

class MpiWorld final : public World {
 public:
  MpiWorld(std::uint64_t max_payload_bytes, std::size_t chunk_bytes)
      : transport_(make_mpi_transport(*mpi_session, max_payload_bytes, chunk_bytes)) {}

  int size() const override { return mpi_session->world_size(); }
  void run(const std::function<void(Transport&, int)>& body) override {
    body(*transport_, mpi_session->rank());
  }

 private:
  std::unique_ptr<Transport> transport_;
};

Backend backend(std::string name, std::size_t chunk_bytes) {
  return {std::move(name),
          [chunk_bytes](std::uint64_t max) { return std::make_unique<MpiWorld>(max, chunk_bytes); }};
}

INSTANTIATE_TEST_SUITE_P(Mpi, TransportConformance,
                         testing::Values(backend("whole", kMpiChunkBytes), backend("chunked", 100'003)),
                         backend_name);

TEST(MpiTransport, RanksAreTheWorlds) {
  const auto transport = make_mpi_transport(*mpi_session, 100);
  EXPECT_EQ(transport->self(), mpi_session->rank());
}

TEST(MpiTransport, PayloadsLandAligned) {
  const auto transport = make_mpi_transport(*mpi_session, 1'000'000);
  if (mpi_session->rank() == 0) {
    for (int i = 1; i < mpi_session->world_size(); ++i) {
      const auto message = expect_message(*transport);
      if (!message) return;
      EXPECT_EQ(reinterpret_cast<std::uintptr_t>(message->frame.payload.bytes.data()) % 64, 0U);
    }
  } else {
    expect_sent(*transport, 0, update_frame(mpi_session->rank(), 1, random_bytes(1001, 1)));
    EXPECT_TRUE(transport->flush(soon()).ok());
  }
}

TEST(MpiTransport, APayloadBeyondTheLimitIsRefusedBeforeItIsAllocated) {
  constexpr std::uint64_t kLimit = 10'000'000;
  const auto transport = make_mpi_transport(*mpi_session, kLimit);
  if (mpi_session->rank() == 0) {
    for (int i = 1; i < mpi_session->world_size(); ++i) {
      const auto refused = transport->receive(soon());
      ASSERT_FALSE(refused.ok());
      EXPECT_EQ(refused.fault().kind, FaultKind::malformed);
      EXPECT_THAT(refused.fault().reason, HasSubstr("10000001 bytes; at most 10000000"));
      EXPECT_EQ(transport->send(refused.fault().peer, encode_signal(FrameType::heartbeat, 1, 1)).fault().kind,
                FaultKind::disconnected);
    }
  } else {
    expect_sent(*transport, 0, update_frame(mpi_session->rank(), 1, random_bytes(kLimit + 1, 1)));
    EXPECT_EQ(transport->flush(in(100ms)).fault().kind, FaultKind::timeout);  // nobody takes it
  }
  MPI_Barrier(MPI_COMM_WORLD);
}

TEST(MpiTransport, LargeFramesAreReceivedAFewAtATime) {
  constexpr std::size_t kBytes = 40'000'000, kFrames = 6;
  const auto transport = make_mpi_transport(*mpi_session, kBytes);
  const auto allocated = [] { return heap_use().allocated; };
  const std::size_t before = allocated();
  if (mpi_session->rank() == 1) {
    const Frame frame = update_frame(1, 1, random_bytes(kBytes, 1));
    for (std::size_t i = 0; i < kFrames; ++i) expect_sent(*transport, 0, frame);
  }
  MPI_Barrier(MPI_COMM_WORLD);
  for (std::size_t i = 0; i < kFrames && mpi_session->rank() == 0 && mpi_session->world_size() > 1; ++i) {
    EXPECT_TRUE(expect_message(*transport));
    EXPECT_LT(allocated(), before + 3 * kBytes);
  }
  EXPECT_TRUE(transport->flush(soon()).ok());
  MPI_Barrier(MPI_COMM_WORLD);
}

// More rounds than a queue has frames.
TEST(MpiTransport, AStragglerSkipsCancelledModelsAndGetsTheNewest) {
  constexpr Round kLast = 2000;
  const auto transport = make_mpi_transport(*mpi_session, 1'000'000);
  if (mpi_session->rank() == 0) {
    const SharedBytes model = SharedBytes::of(ByteBuffer(100'000, std::byte{0}));
    for (Round round = 1; round <= kLast; ++round) {
      expect_sent(*transport, 1, encode_model(1, round, 1, 0, {25'000, model}));
      if (round < kLast) expect_sent(*transport, 1, encode_signal(FrameType::cancel, 1, 1, round));
    }
  }
  MPI_Barrier(MPI_COMM_WORLD);
  for (const auto& [type, round] : {std::pair<FrameType, Round>{FrameType::model, 1}, {FrameType::cancel, 1}, {FrameType::model, kLast}}) {
    if (mpi_session->rank() != 1) break;
    const auto message = expect_message(*transport);
    EXPECT_TRUE(message && message->frame.header.type == type && message->frame.header.round == round);
  }
  EXPECT_TRUE(transport->flush(soon()).ok());
  MPI_Barrier(MPI_COMM_WORLD);
}

TEST(MpiTransport, AStalledSenderLeavesRoomForOthers) {
  if (mpi_session->world_size() < 3) GTEST_SKIP() << "needs three ranks";
  const auto transport = make_mpi_transport(*mpi_session, 1000);
  const Rank self = mpi_session->rank();
  Frame frame = update_frame(self, 1, random_bytes(100, 1));
  if (self == 1) {
    frame.payload = {};  // only the headers leave
    for (int i = 0; i < 16; ++i) expect_sent(*transport, 0, frame);
  }
  MPI_Barrier(MPI_COMM_WORLD);
  EXPECT_FALSE(transport->receive(in(10ms)));
  MPI_Barrier(MPI_COMM_WORLD);
  if (self == 2) expect_sent(*transport, 0, frame);
  if (self == 0) {
    const auto message = expect_message(*transport);
    EXPECT_TRUE(message && message->from == 2);
  }
  MPI_Barrier(MPI_COMM_WORLD);
}

// A rank that waits leaves its core to others: it uses a small part of the time that it waits.
TEST(MpiTransport, AnIdleRankSleeps) {
  const auto transport = make_mpi_transport(*mpi_session, 100);
  MPI_Barrier(MPI_COMM_WORLD);
  const auto cpu_before = std::clock();
  EXPECT_EQ(transport->receive(in(400ms)).fault().kind, FaultKind::timeout);
  const double cpu_s = static_cast<double>(std::clock() - cpu_before) / CLOCKS_PER_SEC;
  EXPECT_LT(cpu_s, 0.2);
  MPI_Barrier(MPI_COMM_WORLD);
}

}  // namespace
}  // namespace gossamer

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  gossamer::MpiSession session;
  gossamer::mpi_session = &session;
  return RUN_ALL_TESTS();
}
