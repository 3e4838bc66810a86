// All-reduce over ZeroMQ, between threads and, where one is killed, between processes.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <functional>
#include <thread>
#include <zmq.hpp>

#include "comms/collectives/segment_header.h"
#include "comms/collectives/shared_lane.h"
#include "comms/collectives/zmq_link.h"
#include "comms/security/curve_keys.h"
#include "core/checksum.h"
#include "core/error.h"
#include "tests/comms/all_reduce_conformance.h"
#include "tests/comms/faulty_line.h"
#include "tests/comms/slow_line.h"

namespace gossamer {
namespace {

using testing::HasSubstr;

// Sockets of one test.
class Folder {
 public:
  Folder() {
    std::string path = testing::TempDir() + "gossamer-XXXXXX";
    if (mkdtemp(path.data()) == nullptr) throw std::runtime_error("no temporary folder");
    path_ = path;
  }
  ~Folder() { std::filesystem::remove_all(path_); }
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  const std::string& path() const { return path_; }
  std::string address(Rank rank) const { return "ipc://" + path_ + "/" + std::to_string(rank); }
  std::vector<std::string> addresses(int world_size) const {
    std::vector<std::string> all;
    for (Rank rank = 0; rank < world_size; ++rank) all.push_back(address(rank));
    return all;
  }

 private:
  std::string path_;
};

std::unique_ptr<AllReduce> join(const Topology& topology, ZmqEndpoint endpoint, Rank self,
                                const std::vector<std::string>& addresses) {
  auto link = endpoint.connect(topology, self, addresses, all_reduce_deadline());
  if (!link) throw RunError(link.fault().reason);
  return make_all_reduce(topology, std::move(link).value());
}

// Runs the body in a thread per rank; `listen` returns where a rank listens. With `keys` all have theirs.
// The first `sharing` ranks may share memory.
void run(const Topology& topology, int world_size, const std::function<std::string(Rank)>& listen,
         const std::function<void(AllReduce&)>& body, const KeyFolder* keys = nullptr, int sharing = 0) {
  std::vector<ZmqEndpoint> endpoints;
  std::vector<std::string> addresses;
  for (Rank rank = 0; rank < world_size; ++rank) {
    ZmqLinkSettings settings;
    settings.listen = listen(rank);
    settings.shares_memory = rank < sharing;
    if (keys != nullptr)
      settings.keys = {read_secret_key(keys->client_secret(rank)), keys->clients(), world_size};
    addresses.push_back(endpoints.emplace_back(settings).address());
  }
  std::vector<std::jthread> threads;
  for (Rank rank = 0; rank < world_size; ++rank) {
    threads.emplace_back([&, rank] {
      const auto all_reduce =
          join(topology, std::move(endpoints[static_cast<std::size_t>(rank)]), rank, addresses);
      body(*all_reduce);
    });
  }
}

struct Case {
  std::string topology;
  bool tcp;
  int world_size;
  bool keys = false;
  int sharing = 0;
};

class ZmqAllReduce : public testing::TestWithParam<Case> {
 protected:
  void run_case(const std::function<void(AllReduce&)>& body) {
    const KeyFolder keys(folder_.path() + "/keys");
    if (GetParam().keys) keys.fill(GetParam().world_size);
    run(
        *topology_, GetParam().world_size,
        [this](Rank rank) { return GetParam().tcp ? "tcp://127.0.0.1:*" : folder_.address(rank); }, body,
        GetParam().keys ? &keys : nullptr, GetParam().sharing);
  }
  const std::unique_ptr<Topology> topology_ = make_topology(GetParam().topology);
  const Folder folder_;
};

std::vector<Case> cases() {
  std::vector<Case> all;
  for (const int world_size : {1, 2, 3, 4, 5, 8}) {
    all.push_back({"ring", world_size % 2 == 0, world_size});
    all.push_back({"all_to_all", world_size % 2 != 0, world_size});
  }
  all.push_back({"ring", false, 2});
  all.push_back({"grouped_ring", true, 4});
  all.push_back({"reduction_tree", true, 5});
  all.push_back({"ring", true, 3, true});
  all.push_back({"all_to_all", true, 4, true});
  all.push_back({"ring", true, 2, false, 2});
  all.push_back({"ring", true, 5, true, 3});
  all.push_back({"all_to_all", true, 4, false, 3});
  return all;
}

INSTANTIATE_TEST_SUITE_P(Zmq, ZmqAllReduce, testing::ValuesIn(cases()), [](const auto& tested) {
  return tested.param.topology + (tested.param.tcp ? "_tcp_" : "_ipc_") +
         std::to_string(tested.param.world_size) + (tested.param.keys ? "_keys" : "") +
         (tested.param.sharing > 0 ? "_shared" : "");
});

TEST_P(ZmqAllReduce, IsTheSumForEverySize) {
  run_case([&](AllReduce& all_reduce) { sum_awkward_sizes(all_reduce, topology_.get()); });
}

TEST_P(ZmqAllReduce, GathersEverySize) { run_case(gather_awkward_sizes); }

TEST_P(ZmqAllReduce, SumsSeveralBucketsAtOnce) {
  run_case([&](AllReduce& all_reduce) { sum_buckets(all_reduce, topology_.get()); });
}

TEST(ZmqLink, SumsALargeVector) {
  run(
      *make_topology("ring"), 2, [](Rank) { return "tcp://127.0.0.1:*"; },
      [](AllReduce& all_reduce) { sum_large_vector(all_reduce); });
}

// Rank 2 is a process of its own, and killed while all are busy with sums.
void expect_killed_peer_named(bool shares_memory) {
  const auto topology = make_topology("ring");
  const Folder folder;
  constexpr int kRanks = 4;
  constexpr Rank kVictim = 2;
  const auto addresses = folder.addresses(kRanks);
  const auto sum_until_fault = [&](Rank rank, const std::function<void()>& after_each) {
    ZmqLinkSettings settings;
    settings.listen = addresses[static_cast<std::size_t>(rank)];
    settings.shares_memory = shares_memory;
    const auto all_reduce = join(*topology, ZmqEndpoint(settings), rank, addresses);
    FloatBuffer values(1'000'000);
    while (true) {
      const auto done = all_reduce->all_reduce(values, all_reduce_deadline());
      if (!done) return done.fault();
      after_each();
    }
  };
  const pid_t victim = fork();  // before this process has threads
  ASSERT_GE(victim, 0);
  if (victim == 0) {
    sum_until_fault(kVictim, [] {});
    _exit(1);
  }
  std::atomic<int> sums{0};
  std::vector<std::optional<Fault>> faults(kRanks);
  {
    std::vector<std::jthread> threads;
    for (Rank rank = 0; rank < kRanks; ++rank) {
      if (rank == kVictim) continue;
      threads.emplace_back([&, rank] {
        faults[static_cast<std::size_t>(rank)] = sum_until_fault(rank, [&] {
          ++sums;
          sums.notify_all();
        });
      });
    }
    for (int seen = 0; seen < 10; seen = sums) sums.wait(seen);
    ASSERT_EQ(kill(victim, SIGKILL), 0);
  }
  waitpid(victim, nullptr, 0);
  for (Rank rank = 0; rank < kRanks; ++rank) {
    if (rank == kVictim) continue;
    const auto& fault = faults[static_cast<std::size_t>(rank)];
    ASSERT_TRUE(fault.has_value());
    EXPECT_EQ(fault->kind, FaultKind::disconnected) << rank << ": " << fault->reason;
    EXPECT_EQ(fault->peer, kVictim) << rank << ": " << fault->reason;
  }
}

TEST(ZmqLink, AKilledPeerIsNamedToAllOthers) { expect_killed_peer_named(false); }
TEST(ZmqLink, AKilledPeerIsNamedToThoseWhoShareItsMemory) { expect_killed_peer_named(true); }

TEST(SharedLane, WakesASleeperOnce) {
  const auto reader = SharedLane::create({64, 1}), writer = SharedLane::open(reader->offer(), {64, 1});
  const std::array segment{std::byte{7}, std::byte{9}};
  reader->set_sleeping(true);
  ASSERT_TRUE(writer->push(segment));
  EXPECT_TRUE(writer->count_move());
  EXPECT_FALSE(writer->push(segment));
  EXPECT_TRUE(std::ranges::equal(reader->front(), segment));
  reader->pop();
  ASSERT_TRUE(writer->push(segment));
  EXPECT_FALSE(writer->count_move());
  EXPECT_EQ(reader->moves_of_other(), 2U);
}

TEST(SharedLane, OpensOnlyTheOfferedMemoryWhileItsReaderLives) {
  auto reader = SharedLane::create({});
  const MemoryOffer offer = reader->offer();
  const std::string file = "/proc/self/fd/" + std::to_string(offer.descriptor);
  EXPECT_EQ(std::filesystem::status(file).permissions(), std::filesystem::perms{0600});
  EXPECT_NE(truncate(file.c_str(), 0), 0);
  EXPECT_TRUE(SharedLane::open(offer, {}));
  EXPECT_FALSE(SharedLane::open(offer, {.segments = 9}));
  EXPECT_FALSE(SharedLane::open({offer.process, offer.descriptor, offer.nonce + 1}, {}));
  EXPECT_FALSE(SharedLane::open({offer.process, STDOUT_FILENO, offer.nonce}, {}));
  EXPECT_FALSE(SharedLane::open({}, {}));
  reader.reset();
  EXPECT_FALSE(SharedLane::open(offer, {}));
}

class TwoPeers : public testing::Test {
 protected:
  ZmqLinkSettings settings(Rank rank) const {
    ZmqLinkSettings settings;
    settings.listen = folder_.address(rank);
    settings.group = 5;
    settings.link = link_;
    return settings;
  }
  void meet() {
    std::jthread other([this] { second_ = join(*topology_, ZmqEndpoint(settings(1)), 1, addresses_); });
    first_ = join(*topology_, ZmqEndpoint(settings(0)), 0, addresses_);
  }
  void expect_sum_of_two() {
    FloatBuffer mine(100'000, 1.0F), theirs(100'000, 2.0F);
    std::jthread other([&] { EXPECT_TRUE(second_->all_reduce(theirs, all_reduce_deadline()).ok()); });
    const auto done = first_->all_reduce(mine, all_reduce_deadline());
    ASSERT_TRUE(done.ok()) << done.fault().reason;
    EXPECT_EQ(mine[99'999], 3.0F);
  }

  const std::unique_ptr<Topology> topology_ = make_topology("ring");
  const Folder folder_;
  const std::vector<std::string> addresses_ = folder_.addresses(2);
  LinkSettings link_ = ZmqLinkSettings{}.link;
  std::unique_ptr<AllReduce> first_, second_;
};

TEST_F(TwoPeers, APeerThatIsNotThereIsATimeoutThatNamesIt) {
  const auto link =
      ZmqEndpoint(settings(0)).connect(*topology_, 0, addresses_, AllReduce::Clock::now() + 100ms);
  ASSERT_FALSE(link.ok());
  EXPECT_EQ(link.fault().kind, FaultKind::timeout);
  EXPECT_EQ(link.fault().peer, 1);
}

TEST_F(TwoPeers, APeerThatDoesNotSumIsATimeoutThatNamesIt) {
  meet();
  FloatBuffer values(1'000'000);
  const auto done = first_->all_reduce(values, AllReduce::Clock::now() + 100ms);
  ASSERT_FALSE(done.ok());
  EXPECT_EQ(done.fault().kind, FaultKind::timeout);
  EXPECT_EQ(done.fault().peer, 1);
  first_.reset();  // and lets go of the values, although nobody has taken them
}

TEST_F(TwoPeers, APeerThatLeavesEarlyIsNamed) {
  meet();
  second_.reset();
  FloatBuffer values(100'000);
  const auto done = first_->all_reduce(values, all_reduce_deadline());
  ASSERT_FALSE(done.ok());
  EXPECT_EQ(done.fault().kind, FaultKind::disconnected);
  EXPECT_EQ(done.fault().peer, 1);
}

TEST_F(TwoPeers, WhoLeavesAfterItsLastSumIsNotMissed) {
  meet();
  FloatBuffer mine(100'000, 1.0F), theirs(100'000, 2.0F);
  first_->start(mine);
  ASSERT_TRUE([&] {
    std::jthread other([&] {
      EXPECT_TRUE(second_->all_reduce(theirs, all_reduce_deadline()).ok());
      second_.reset();
    });
    return first_->finish(all_reduce_deadline()).ok();
  }());
  EXPECT_EQ(mine[99'999], 3.0F);
}

// What a stranger sends is not heard; it does not disturb the peers.
TEST_F(TwoPeers, StrangersAreNotHeard) {
  meet();
  zmq::context_t context;
  zmq::socket_t stranger(context, zmq::socket_type::push);
  stranger.connect(addresses_[0]);
  const auto other_group = encode_segment_header({SegmentKind::failed, 1, 6, 1, 0});
  stranger.send(zmq::buffer(other_group), zmq::send_flags::none);
  stranger.send(zmq::str_buffer("rubbish"), zmq::send_flags::sndmore);
  stranger.send(zmq::str_buffer("and more"), zmq::send_flags::none);
  expect_sum_of_two();
  stranger.close();
  expect_sum_of_two();
}

// How many descriptors this process has open.
std::ptrdiff_t open_descriptors() {
  return std::distance(std::filesystem::directory_iterator("/proc/self/fd"),
                       std::filesystem::directory_iterator());
}

// Rank 1 says hello and is lost; rank 2 gets its descriptor.
TEST(ZmqLink, APeerIsNotTakenForTheOneBeforeItOnADescriptor) {
  const auto topology = make_topology("ring");
  const Folder folder;
  const auto addresses = folder.addresses(3);
  ZmqLinkSettings settings;
  settings.listen = addresses[0];
  ZmqEndpoint endpoint(settings);

  zmq::context_t others;  // they hear rank 0, and do not answer
  zmq::socket_t first(others, zmq::socket_type::pull), second(others, zmq::socket_type::pull);
  first.bind(addresses[1]);
  second.bind(addresses[2]);
  const auto before = open_descriptors();
  std::optional<zmq::context_t> context;
  std::optional<zmq::socket_t> socket;
  const auto say_hello = [&](Rank rank) {
    context.emplace();
    socket.emplace(*context, zmq::socket_type::push);
    socket->set(zmq::sockopt::immediate, true);  // so send() waits until rank 0 has accepted
    socket->connect(addresses[0]);
    socket->send(zmq::buffer(encode_segment_header({SegmentKind::hello, rank, settings.group, 0, 0})),
                 zmq::send_flags::none);
  };
  say_hello(1);
  socket.reset();  // once it is sent
  context.reset();
  while (open_descriptors() > before) std::this_thread::yield();
  say_hello(2);

  const auto fault = [&]() -> std::optional<Fault> {
    auto link = endpoint.connect(*topology, 0, addresses, all_reduce_deadline());
    if (!link) return link.fault();
    const auto all_reduce = make_all_reduce(*topology, std::move(link).value());
    FloatBuffer values(1000);
    const auto done = all_reduce->all_reduce(values, all_reduce_deadline());
    return done ? std::nullopt : std::optional(done.fault());
  }();
  ASSERT_TRUE(fault.has_value());
  EXPECT_EQ(fault->kind, FaultKind::disconnected) << fault->reason;
  EXPECT_EQ(fault->peer, 1) << fault->reason;
}

// Rank 1 as a socket in this test's hands.
class Rogue : public TwoPeers {
 protected:
  void meet_rogue() {
    mine_.bind(addresses_[1]);
    theirs_.connect(addresses_[0]);
    say({SegmentKind::hello, 1, 5, 0, 0});
    first_ = join(*topology_, ZmqEndpoint(settings(0)), 0, addresses_);
  }
  void say(SegmentHeader header, std::size_t payload_bytes = 0) {
    const std::string payload(payload_bytes, '\0');
    header.checksum = checksum_of(payload);
    const bool more = payload_bytes > 0;
    theirs_.send(zmq::buffer(encode_segment_header(header)),
                 more ? zmq::send_flags::sndmore : zmq::send_flags::none);
    if (more) theirs_.send(zmq::buffer(payload), zmq::send_flags::none);
  }
  void expect_malformed(const std::string& text, std::size_t count = 16) {
    FloatBuffer values(count);
    const auto done = first_->all_reduce(values, all_reduce_deadline());
    ASSERT_FALSE(done.ok());
    EXPECT_EQ(done.fault().kind, FaultKind::malformed);
    EXPECT_EQ(done.fault().peer, 1);
    EXPECT_THAT(done.fault().reason, HasSubstr(text));
  }

  zmq::context_t context_;
  zmq::socket_t mine_{context_, zmq::socket_type::pull};
  zmq::socket_t theirs_{context_, zmq::socket_type::push};
};

TEST_F(Rogue, ASegmentOutOfOrderIsMalformed) {
  meet_rogue();
  say({SegmentKind::data, 1, 5, 1, 0}, 64);
  expect_malformed("a segment is missing");
}

TEST_F(Rogue, ASegmentOfAnotherSizeIsMalformed) {
  meet_rogue();
  say({SegmentKind::data, 1, 5, 0, 0}, 65);
  expect_malformed("65 bytes where 64 were expected");
}

TEST_F(Rogue, ADataMessageWithoutDataIsMalformed) {
  meet_rogue();
  say({SegmentKind::data, 1, 5, 0, 0});
  expect_malformed("message of 1 parts");
}

TEST_F(Rogue, CreditForWhatWasNotSentIsMalformed) {
  meet_rogue();
  say({SegmentKind::credit, 1, 5, 0, 1000});
  expect_malformed("has consumed what it was not sent");
}

// The rogue gives no credit, so we soon stop sending, and taking; it goes on.
TEST_F(Rogue, MoreThanTheCreditIsMalformed) {
  link_ = {8192, 4};
  meet_rogue();
  for (std::uint64_t i = 0; i < 64; ++i) say({SegmentKind::data, 1, 5, i, 0}, 8192);
  expect_malformed("sends more than it may", 2 * 64 * 2048);
}

// Rank 0 reaches rank 1, but is greeted in its name by somebody with another rank's key.
TEST(ZmqLink, WithKeysNobodySpeaksForAnotherRank) {
  const Folder folder;
  const KeyFolder keys(folder.path() + "/keys");
  keys.fill(3);
  const auto topology = make_topology("ring");
  const auto endpoint_of = [&](Rank rank) {
    ZmqLinkSettings settings;
    settings.keys = {read_secret_key(keys.client_secret(rank)), keys.clients(), 3};
    return ZmqEndpoint(settings);
  };
  const auto is_met = [&](Rank greets, std::chrono::seconds patience) {
    const auto deadline = Link::Clock::now() + patience;
    ZmqEndpoint first = endpoint_of(0), elsewhere = endpoint_of(0), second = endpoint_of(1);
    ZmqEndpoint greeter = endpoint_of(greets);
    const std::string here = first.address(), there = second.address(), nowhere = elsewhere.address();
    const auto connect_as_second = [&](ZmqEndpoint& endpoint, const std::string& to) {
      static_cast<void>(endpoint.connect(*topology, 1, std::vector{to, there}, deadline));
    };
    const std::jthread listens([&] { connect_as_second(second, nowhere); });
    const std::jthread speaks([&] { connect_as_second(greeter, here); });
    return first.connect(*topology, 0, std::vector{here, there}, deadline).ok();
  };
  EXPECT_TRUE(is_met(1, std::chrono::seconds(5)));
  EXPECT_FALSE(is_met(2, std::chrono::seconds(1)));
}

// Two ranks over TCP. Rank 1 reaches rank 0 through a line of the test's.
class OverALine : public testing::Test {
 protected:
  static ZmqLinkSettings settings() {
    ZmqLinkSettings settings;
    settings.heartbeat_interval = 500ms;
    settings.heartbeat_timeout = 3s;
    return settings;
  }
  // Rank 0's fault, if it has one.
  std::optional<Fault> sum(const std::string& line, std::size_t floats) {
    const std::vector<std::string> addresses{line, second_.address()};
    std::unique_ptr<AllReduce> other;  // stays until rank 0 is done
    FloatBuffer mine(floats, 1.0F), theirs(floats, 2.0F);
    const std::jthread thread([&] {
      other = join(*topology_, std::move(second_), 1, addresses);
      static_cast<void>(other->all_reduce(theirs, all_reduce_deadline()));
    });
    auto link = first_.connect(*topology_, 0, addresses, all_reduce_deadline());
    if (!link) return link.fault();  // the first segment may come with the hello
    const auto own = make_all_reduce(*topology_, std::move(link).value());
    const auto done = own->all_reduce(mine, all_reduce_deadline());
    if (!done) return done.fault();
    EXPECT_EQ(std::ranges::count(mine, 3.0F), std::ssize(mine));
    return std::nullopt;
  }
  void expect_noticed(const Flip& flip, const std::string& reason) {
    FaultyLine line(first_.address());
    line.flip(flip);
    const Fault fault = sum(line.endpoint(), 2000).value_or(Fault{FaultKind::failed, "no fault"});
    EXPECT_EQ(fault.kind, FaultKind::malformed);
    EXPECT_EQ(fault.peer, 1);
    EXPECT_THAT(fault.reason, HasSubstr(reason));
  }

  const std::unique_ptr<Topology> topology_ = make_topology("ring");
  ZmqEndpoint first_{settings()}, second_{settings()};
};

TEST_F(OverALine, AChangedBitInASegmentIsNoticed) {
  expect_noticed({true, 1000, 0, 600, 4}, "payload checksum is wrong");
}

TEST_F(OverALine, AChangedBitInAHeaderIsNoticed) {
  // After the greeting and the hello; the byte is one of the group's.
  expect_noticed({true, kSegmentHeaderBytes, 2, 12, 1}, "header checksum is wrong");
}

TEST_F(OverALine, ALengthThatHasGrownIsNoticed) { expect_noticed({true, 1000, 0, 6, 2}, "does not arrive"); }

// A segment of 4 KiB takes more than 4 s, which is longer than the time-out.
TEST_F(OverALine, ASegmentTakesAsLongAsTheLineNeeds) {
  const SlowLine line(first_.address(), 1000);
  const auto fault = sum(line.endpoint(), 2048);
  EXPECT_FALSE(fault.has_value()) << fault.value_or(Fault{FaultKind::failed, ""}).reason;
}

TEST(ZmqEndpoint, BeyondLoopbackItNeedsPermission) {
  ZmqLinkSettings settings;
  settings.listen = "tcp://0.0.0.0:*";
  EXPECT_THROW(ZmqEndpoint{settings}, ConfigError);
  settings.insecure = true;
  EXPECT_THAT(ZmqEndpoint(settings).address(), HasSubstr("tcp://"));
  settings.listen = "tcp://127.0.0.1:*";
  settings.heartbeat_timeout = std::chrono::hours(24 * 365);  // as one writes "never"
  settings.heartbeat_interval = settings.heartbeat_timeout / 4;
  EXPECT_THAT(ZmqEndpoint(settings).address(), HasSubstr("tcp://"));
  settings.listen = "somewhere";
  EXPECT_THROW(ZmqEndpoint{settings}, ConfigError);
}

}  // namespace
}  // namespace gossamer
