#pragma once

#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "comms/transport.h"

// Two `state` frames go from a server to its clients, beside the rounds (docs/internals/wire_format.md): the
// final model, and the values with which personal layers begin. They carry numbers only.
namespace gossamer {

class NarrowForm;

struct FinalModel {
  SharedFloats values;
  Round version = 0;
  std::optional<double> epsilon{};            // set in a private run, if it is finite
  std::optional<double> epsilon_outsiders{};  // set like epsilon, with privacy.placement = distributed
};
Frame encode_final_model(std::uint64_t run_id, const FinalModel& model);
// Encodes a pruned final model: its non-zero values, and one bit per position.
Frame encode_pruned_final_model(std::uint64_t run_id, const FinalModel& model);
// Encodes a final model in the 16-bit NarrowForm, for a run that has_narrow_models().
Frame encode_narrow_final_model(std::uint64_t run_id, const FinalModel& model, const NarrowForm& form);
// Decodes a final model. Returns `malformed` unless it has `floats` values, all of them finite.
Result<FinalModel> decode_final_model(const Frame& frame, std::size_t floats);

Frame encode_first_layers(std::uint64_t run_id, const SharedFloats& values);
bool is_first_layers(const FrameHeader& header) noexcept;

// A transport that forwards every call to an inner one, which must outlive it.
class ForwardingTransport : public Transport {
 public:
  explicit ForwardingTransport(Transport& inner) : inner_(inner) {}

  Rank self() const noexcept override { return inner_.self(); }
  std::string endpoint() const override { return inner_.endpoint(); }
  Clock::time_point last_heard() const noexcept override { return inner_.last_heard(); }
  bool has_heard(Rank peer, Clock::time_point since) const override { return inner_.has_heard(peer, since); }
  bool is_sending() const override { return inner_.is_sending(); }
  void disconnect(Rank peer) override { inner_.disconnect(peer); }
  Result<std::monostate> flush(Clock::time_point deadline) override { return inner_.flush(deadline); }
  Result<Message> receive(Clock::time_point deadline) override;

 protected:
  Result<std::monostate> forward(Rank to, const Frame& frame) { return inner_.send(to, frame); }

 private:
  Result<std::monostate> send_frame(Rank to, const Frame& frame) override { return forward(to, frame); }

  Transport& inner_;
};

// A server's transport that sends the initial personal layers before the first model after a welcome, and the
// final model before the `finish` of a run that has come to its end.
class ModelOutbox final : public ForwardingTransport {
 public:
  // A function that returns the frame, or nothing if the run has none.
  using Source = std::function<std::optional<Frame>()>;
  ModelOutbox(Transport& inner, Source first_layers, Source final_model);

 private:
  Result<std::monostate> send_frame(Rank to, const Frame& frame) override;

  Source first_layers_, final_model_;
  std::set<Rank> welcomed_, finished_;
  std::optional<Frame> final_frame_;
};

// A client's or an aggregator's transport that keeps the initial personal layers and the final model.
class ModelInbox final : public ForwardingTransport {
 public:
  using ForwardingTransport::ForwardingTransport;

  Result<Message> receive(Clock::time_point deadline) override;
  // Keeps either frame from a message that was received earlier.
  void note(const Message& message);

  const std::optional<Frame>& first_layers() const noexcept { return first_layers_; }
  const std::optional<Frame>& final_model() const noexcept { return final_model_; }

 private:
  std::optional<Frame> first_layers_, final_model_;
};

}  // namespace gossamer
