#include "server/admission.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator_support.h"
#include "server_schema.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

// With one configuration only the data can make models differ; with another it need not be the data.
TEST(Admission, ARefusalNamesWhatDiffers) {
  const Options options = server_options({});
  const Options other = server_options({{"run.seed", "2"}});
  const auto model = model_of({1, 2}), larger = model_of({1, 2, 3});
  const auto refusal = [&](const Options& its_options, const Parameters& its_model) {
    return refusal_of({its_options.digest(), its_model.layout->fingerprint()}, options, *model->layout)
        .value_or("accepted");
  };
  EXPECT_EQ(refusal(options, *model), "accepted");
  EXPECT_THAT(refusal(options, *larger), HasSubstr("another number of classes or features"));
  EXPECT_THAT(refusal(options, *larger), HasSubstr("data.classes"));
  EXPECT_THAT(refusal(other, *larger), HasSubstr("its model differs from the server's"));
  EXPECT_THAT(refusal(other, *model), HasSubstr("its configuration differs from the server's"));
}

TEST(Admission, RefusesClaimsWhoseSumsCouldOverflow) {
  EXPECT_EQ(refusal_of_claims({.weight = 1e12, .train_loss = 3e38, .samples = 1'000'000'000'000}),
            std::nullopt);
  EXPECT_EQ(refusal_of_claims({.weight = 1e13}), "its update claims 1e+13 examples");
  EXPECT_TRUE(refusal_of_claims({.samples = INT64_MAX}));
  EXPECT_EQ(refusal_of_claims({.train_loss = -1e308}), "its update claims a loss of -1e+308");
}

}  // namespace
}  // namespace gossamer
