// EAMSGD (elastic.h): EASGD whose clients have Nesterov's momentum delta, v <- delta v - lr g(x + delta v),
// x <- x + v, and keep v from one exchange to the next.
#include "client/trainers/algorithms/elastic.h"
#include "client/trainers/methods.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

class MomentumElasticTrainer final : public ElasticTrainer {
 public:
  MomentumElasticTrainer(const Options& options, std::unique_ptr<Model> model)
      : ElasticTrainer(options, std::move(model), "eamsgd", /*has_velocity=*/true),
        momentum_(static_cast<float>(options.real("algorithm.eamsgd.momentum"))) {}

 private:
  // With y = x + delta v, where the gradient is taken: x + (delta v - lr g) = y - lr g.
  void step(Floats velocity) override {
    add_scaled(work_.weights().first(velocity.size()), momentum_, velocity);
    work_.gradient_step([&](Floats w, ConstFloats gradient, std::size_t offset) {
      momentum_step(w, velocity.subspan(offset, w.size()), gradient, momentum_, work_.rate());
    });
  }

  float momentum_;
};

}  // namespace

std::unique_ptr<Algorithm> make_eamsgd(const Options&) { return make_algorithm<MomentumElasticTrainer>("eamsgd"); }

}  // namespace gossamer
