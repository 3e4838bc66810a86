// EASGD (elastic.h): the client's own model x_i takes plain gradient steps between its exchanges with the
// centre.
#include "client/trainers/algorithms/elastic.h"
#include "client/trainers/methods.h"

namespace gossamer {
namespace {

class PlainElasticTrainer final : public ElasticTrainer {
 public:
  PlainElasticTrainer(const Options& options, std::unique_ptr<Model> model)
      : ElasticTrainer(options, std::move(model), "easgd", /*has_velocity=*/false) {}

 private:
  void step(Floats) override { work_.step(); }
};

}  // namespace

std::unique_ptr<Algorithm> make_easgd(const Options&) { return make_algorithm<PlainElasticTrainer>("easgd"); }

}  // namespace gossamer
