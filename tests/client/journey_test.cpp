#include "client/updates/journey.h"

#include <gmock/gmock.h>

#include "core/error.h"
#include "tests/client/session_support.h"

namespace gossamer::sessions {
namespace {

using ::testing::ElementsAreArray;
using ::testing::HasSubstr;

TEST(Journey, CopiesNeitherModelNorUpdate) {
  Journey journey(options_of(), layout());
  const Parcel models = request(1, 3);
  const Assignment work = work_in(journey.open(models, nullptr));
  EXPECT_EQ(std::as_bytes(work.model.values).data(), models.first.payload.bytes.data());

  Update update = update_of();
  const void* const values = update.values.data();
  const Parcel answer = journey.close(work, std::move(update)).value();
  EXPECT_EQ(answer.first.payload.bytes.data(), values);
  EXPECT_EQ(answer.header().run_id, 7U);
  const UpdateInfo info = decode_update(answer).value().info;
  EXPECT_EQ(info.client, 1);
  EXPECT_EQ(info.round, 3);
  EXPECT_EQ(info.sequence, 3U);
  EXPECT_EQ(info.weight, 10);
}

TEST(Journey, RefusesRequestsThatDoNotFit) {
  Journey journey(options_of(), layout());
  EXPECT_FALSE(journey.open(request(0, 1, {}, {1, 2, 3}), nullptr));
  EXPECT_FALSE(journey.open(request(0, 1, {.task = kPhase}), nullptr));
  EXPECT_FALSE(journey.open(request(0, 1, {.method = 1}), nullptr));
  EXPECT_FALSE(journey.open(request(0, 1, {.clip_norm = 1}), nullptr));
}

TEST(Journey, ThrowsForAnUpdateOfAnotherLength) {
  Journey journey(options_of(), layout());
  const Assignment work = work_in(journey.open(request(0, 1), nullptr));
  EXPECT_THROW(static_cast<void>(journey.close(work, update_of({1, 2}))), RunError);
}

TEST(Journey, AFailureOfAPrivateRunLooksLikeAnUpdateOfZeros) {
  const auto close = [](const Keys& keys, Result<Update> update) {
    Journey journey(options_of(keys), layout());
    return journey.close(work_in(journey.open(request(0, 1), nullptr)), std::move(update));
  };
  const Fault failure{FaultKind::failed, "no examples"};
  EXPECT_EQ(close({}, failure).fault().reason, "no examples");

  const Keys keys = private_keys({{"privacy.insecure_seed", "5"}});
  const Parcel failed = close(keys, failure).value();
  const Parcel zeros = close(keys, update_of({0, 0, 0, 0})).value();
  EXPECT_EQ(bytes_in(failed), bytes_in(zeros));
  EXPECT_NE(floats_in(failed.first), Floats(4, 0.0F)) << "with noise";
  const UpdateInfo told = decode_update(failed).value().info;
  EXPECT_EQ(told.weight, decode_update(zeros).value().info.weight);
  EXPECT_EQ(told.samples, 0);
}

TEST(Journey, AHandlerAnswersItsPhase) {
  Journey journey(options_of(), layout());
  int calls = 0;
  journey.handle(kPhase, echo(calls));
  const Parcel answer = answer_in(journey.open(request(1, 2, {.task = kPhase, .steps = 5}), nullptr));
  EXPECT_EQ(floats_in(answer.first), kModel);
  const UpdateInfo info = decode_update(answer).value().info;
  EXPECT_EQ(info.client, 1);
  EXPECT_EQ(info.round, 2);
  EXPECT_EQ(info.sequence, 5U);
  EXPECT_EQ(info.notes.get<AnswerNote>(), AnswerNote{kPhase});
}

TEST(Journey, APhaseWithoutAModelGetsThePayload) {
  Journey journey(options_of({{"compression.down", "fp16"}}), layout());
  journey.handle(kPhase, {.subject = "a number", .takes_model = false});
  const Parcel question = request(1, 2, {.task = kPhase}, {9});
  const Assignment work = work_in(journey.open(question, nullptr));
  EXPECT_THAT(work.content.bytes, ElementsAreArray(bytes_in(question)));
}

TEST(Journey, APrivateRunAnswersNoPhase) {
  Journey journey(options_of(private_keys()), layout());
  int calls = 0;
  journey.handle(kPhase, echo(calls));
  EXPECT_THAT(journey.open(request(0, 1, {.task = kPhase}), nullptr).fault().reason,
              HasSubstr("an echo in a private run"));
  EXPECT_EQ(calls, 0);
}

}  // namespace
}  // namespace gossamer::sessions
