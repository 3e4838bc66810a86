#include <gmock/gmock.h>
#include <torch/torch.h>

#include <atomic>

#include "client/trainers/gradients/gradients.h"
#include "sync_sgd_support.h"

namespace gossamer {
namespace {

// The sum of two equal peers, complete at its first poll.
class TwinSum final : public AllReduce {
 public:
  Rank self() const noexcept override { return 0; }
  int world_size() const noexcept override { return 2; }
  void start(std::span<float> values) override { open_.push_back(values); }
  void start_gather(std::span<float>, std::size_t) override { throw std::logic_error("not asked"); }
  Result<std::size_t> progress() override {
    if (is_broken) return Fault{FaultKind::disconnected, "lost"};
    for (; complete < open_.size(); ++complete) {
      for (float& value : open_[complete]) value *= 2;
    }
    complete.notify_all();
    return complete.load();
  }
  Result<std::monostate> wait(std::size_t, Clock::time_point) override {
    throw std::logic_error("not asked");
  }
  Result<std::monostate> finish(Clock::time_point) override {
    open_.clear();
    complete = 0;
    return std::monostate{};
  }

  std::atomic<std::size_t> complete = 0;
  std::atomic<bool> is_broken = false;

 private:
  std::vector<std::span<float>> open_;
};

// Its backward pass reads `late` again after that gradient is complete.
class TangledModel final : public Model {
 public:
  TangledModel() {
    at::manual_seed(1);
    NamedTensors named;
    for (const char* name : {"first", "tied", "late", "unused"})
      named.emplace_back(name, at::randn({8, 8}).div_(3).requires_grad_());
    adopt(named, {});
  }
  at::Tensor forward(const at::Tensor& x) override {
    const std::vector<at::Tensor>& w = parameters();
    const at::Tensor hidden = x.mm(w[1]).mm(w[0].t()).mm(w[2].detach()).tanh();
    hidden.register_hook([this](const at::Tensor&) { halfway(); });
    return hidden.mm(w[1]).mm(w[2]);
  }
  at::Tensor loss(const at::Tensor& y, const at::Tensor&) override { return y.square().mean(); }
  void set_training(bool) override {}
  void save(const std::string&) const override {}
  std::vector<std::string> load_tensors(const std::string&, NewHead) override { return {}; }

  void nest_a_pass() {
    const at::AutoGradMode with_gradients(true);
    parameters()[2].sum().backward();
  }

  std::function<void()> halfway;
};

class EarlyGradientsTest : public ::testing::Test {
 protected:
  using Halfway = std::function<void(TangledModel&, int step)>;

  std::vector<float> train(bool overlaps, const Halfway& halfway) {
    TangledModel model;
    GradientExchange exchange(sum_, *topology_, {.bucket_floats = 16, .may_overlap = overlaps}, [](int) {});
    const auto descend = [&](std::size_t offset, std::span<const float> sum) {
      for (const float value : sum) model.values()[offset++] -= 0.1F * value;
    };
    exchange.open(model.values(), {[] {}, descend, {}});
    const auto gradients = make_autograd_gradients(model);
    for (int step = 0; step < 4; ++step) {
      model.halfway = [&] { halfway(model, step); };
      gradients->compute_through(at::randn({5, 8}), {}, 0.5F, exchange);
    }
    exchange.close();
    return {model.values().begin(), model.values().end()};
  }

  const std::unique_ptr<Topology> topology_ = testing::topology_named("ring");
  TwinSum sum_;
};

TEST_F(EarlyGradientsTest, SumsCompleteDuringThePassAndGiveTheSameBits) {
  const auto await_two_tensors = [&](TangledModel&, int step) {
    if (step == 0) return;
    for (std::size_t seen = 0; seen < 8; seen = sum_.complete) sum_.complete.wait(seen);
    EXPECT_EQ(sum_.complete, 8U);
  };
  EXPECT_EQ(train(true, await_two_tensors), train(false, [](TangledModel&, int) {}));
}

TEST_F(EarlyGradientsTest, NestedPassesGiveTheSameBitsOrAreRefused) {
  const auto nest_from = [](int first) {
    return [first](TangledModel& model, int step) {
      if (step >= first) model.nest_a_pass();
    };
  };
  EXPECT_EQ(train(true, nest_from(0)), train(false, nest_from(0)));
  EXPECT_THAT([&] { train(true, nest_from(2)); },
              ::testing::ThrowsMessage<RunError>(::testing::HasSubstr("gradient of late")));
}

TEST_F(EarlyGradientsTest, APeerThatIsLostDuringThePassBreaksTheExchange) {
  EXPECT_THROW(train(true, [&](TangledModel&, int step) { sum_.is_broken = step == 2; }), ExchangeBroken);
}

TEST_F(EarlyGradientsTest, AnErrorOfThePassEndsTheThread) {
  EXPECT_THROW(train(true, [](TangledModel&, int step) { TORCH_CHECK(step != 2); }), c10::Error);
}

}  // namespace
}  // namespace gossamer
