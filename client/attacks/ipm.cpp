// Xie, Koyejo, Gupta: "Fall of empires: breaking Byzantine-tolerant SGD by inner product manipulation", UAI
// 2019. All bad clients send the mean of the honest updates times a small negative number.
#include "client/attacks/forgery.h"

namespace gossamer {
namespace {

class Ipm final : public Attack {
 public:
  explicit Ipm(double scale) : scale_(static_cast<float>(scale)) {}
  bool estimates() const override { return true; }
  void forge(std::span<float> update, const Estimate& estimate, Rng&) const override {
    for (std::size_t i = 0; i < update.size(); ++i) update[i] = -scale_ * estimate.mean[i];
  }

 private:
  float scale_;
};

}  // namespace

std::unique_ptr<Attack> make_ipm(const Options& options) {
  return std::make_unique<Ipm>(options.real("attack.ipm.scale"));
}

}  // namespace gossamer
