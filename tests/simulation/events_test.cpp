// Events are data: what happened to a run's coordinator, heard again by a new one, ends with the same model.
#include "engine/coordinators.h"
#include "tests/simulation/simulated.h"

namespace gossamer {
namespace {

using Log = std::vector<std::pair<Event, Seconds>>;

class LoggingCoordinator final : public Coordinator {
 public:
  LoggingCoordinator(std::unique_ptr<Coordinator> inner, Log& log) : inner_(std::move(inner)), log_(log) {}

  Actions handle(Event event, Seconds now) override {
    log_.emplace_back(event, now);
    return inner_->handle(std::move(event), now);
  }
  const Progress& progress() const noexcept override { return inner_->progress(); }
  const Children& children() const noexcept override { return inner_->children(); }
  std::int64_t population() const noexcept override { return inner_->population(); }
  bool is_present(ClientId client) const override { return inner_->is_present(client); }
  Round version() const noexcept override { return inner_->version(); }
  const std::shared_ptr<const Parameters>& model() const override { return inner_->model(); }
  void save(CheckpointWriter& writer) override { inner_->save(writer); }
  void restore(const CheckpointReader& reader) override { inner_->restore(reader); }

 private:
  std::unique_ptr<Coordinator> inner_;
  Log& log_;
};

class Replay : public ::testing::TestWithParam<std::map<std::string, std::string>> {};

TEST_P(Replay, OfARunsEventsEndsWithItsModel) {
  const TemporaryFolder folder;
  auto given = GetParam();
  given["run.rounds"] = "3";
  given["devices.dropout"] = "0.2";
  Options options = configured(given, folder);
  const auto data = make_dataset(options);
  resolve(options);
  const auto initial = initial_parameters(options, data->shape());

  Log log;
  LoggingCoordinator coordinator(make_coordinator(options, initial, link_times(options)), log);
  TrainerPool pool(options, *data, 1);
  PooledClients clients(options, *data, pool, ClientStates(client_state_budget(options), folder / "states"));
  PoolEvaluator evaluator(pool, data->test());
  EventLoop loop(options, clients, update_lengths(options, clients.shards()));
  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 3);
  RunKeeper keeper(options, RunFolder::create(options), "virtual", progress);
  keeper.resume(coordinator);
  keeper.set_services(services_of(evaluator));
  ASSERT_EQ(loop.run(coordinator, keeper, [] { return false; }), "rounds");

  const auto again = make_coordinator(options, initial, link_times(options));
  Actions last;
  for (const auto& [event, now] : log) last = again->handle(event, now);
  EXPECT_EQ(again->version(), 3);
  EXPECT_EQ(again->model()->values, coordinator.model()->values);
  EXPECT_NE(again->model()->values, initial->values);
  ASSERT_FALSE(last.empty());
  EXPECT_TRUE(std::get<Finish>(last.back()).success);
}

INSTANTIATE_TEST_SUITE_P(Coordinators, Replay,
                         ::testing::Values(std::map<std::string, std::string>{},
                                           std::map<std::string, std::string>{{"sync.mode", "async"}},
                                           std::map<std::string, std::string>{{"server.shards", "2"}},
                                           std::map<std::string, std::string>{{"server.evaluate", "clients"}},
                                           std::map<std::string, std::string>{
                                               {"topology.name", "tree"}, {"topology.tree.fanout", "2"}}));

}  // namespace
}  // namespace gossamer
