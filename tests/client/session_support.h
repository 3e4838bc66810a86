#pragma once

#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/updates/journey.h"
#include "comms/codec.h"
#include "engine/settings/configuration.h"

namespace gossamer::sessions {

using Keys = std::map<std::string, std::string>;
using Floats = std::vector<float>;

inline const Floats kModel{1, 2, 3, 4};
inline const Floats kStep{0.5F, -1, 0.25F, 2};
constexpr std::int64_t kPhase = WorkTerms::kTasks - 1;

inline Options options_of(Keys keys = {}) {
  keys.insert({{"data.clients", "2"}, {"cohort.fraction", "1"}, {"run.rounds", "9"}});
  Options options(full_schema());
  for (const auto& [key, value] : keys) options.set(key, value);
  resolve(options);
  return options;
}

inline Keys private_keys(Keys more = {}) {
  more.insert({{"privacy.mechanism", "gaussian"},
               {"privacy.placement", "client"},
               {"privacy.clip_norm", "1"},
               {"privacy.noise_multiplier", "1.5"}});
  return more;
}

inline std::shared_ptr<const ParameterLayout> layout() {
  return std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"w", {4}, 0, 0, TensorRole::parameter}});
}

inline Compressed content_of(const Floats& values) {
  const SharedFloats floats = SharedFloats::of(FloatBuffer(values.begin(), values.end()));
  return {floats.size(), {floats.owner, std::as_bytes(floats.values)}};
}

inline Parcel request(ClientId client, Round round, const WorkTerms& terms = {},
                      const Floats& values = kModel) {
  return {encode_model(7, round, client, 0, content_of(values), terms), {}};
}

inline Update update_of(const Floats& values = kStep) {
  Update update{{{}, FloatBuffer(values.begin(), values.end())}};
  update.info.weight = 10;
  return update;
}

inline Floats floats_in(const Frame& frame) {
  Floats values(frame.payload.size() / sizeof(float));
  std::memcpy(values.data(), frame.payload.bytes.data(), values.size() * sizeof(float));
  return values;
}

inline std::vector<std::byte> bytes_in(const Parcel& parcel) {
  return {parcel.first.payload.bytes.begin(), parcel.first.payload.bytes.end()};
}

// These throw if the journey has opened something else.
inline Assignment work_in(Result<Opened> opened) { return std::get<Assignment>(std::move(opened).value()); }
inline Parcel answer_in(Result<Opened> opened) { return std::get<Parcel>(std::move(opened).value()); }

// Answers with the model that it was asked about, and counts its calls.
inline PhaseHandler echo(int& calls) {
  return {
      .subject = "an echo", .answer = [&calls](const Assignment& question) {
        ++calls;
        return CompressedUpdate{{}, content_of({question.model.values.begin(), question.model.values.end()})};
      }};
}

}  // namespace gossamer::sessions
