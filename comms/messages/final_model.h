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
  std::optional<double> epsilon_outsiders{};  // likewise, with privacy.placement = distributed
};
Frame encode_final_model(std::uint64_t run_id, const FinalModel& model);
// The same for a pruned model: its values that are not zero, and a bit for each place.
Frame encode_pruned_final_model(std::uint64_t run_id, const FinalModel& model);
// The same in 16 bits, if the run has_narrow_models().
Frame encode_narrow_final_model(std::uint64_t run_id, const FinalModel& model, const NarrowForm& form);
// `malformed` unless the frame has so many floats, all of them finite.
Result<FinalModel> decode_final_model(const Frame& frame, std::size_t floats);

Frame encode_first_layers(std::uint64_t run_id, const SharedFloats& values);
bool is_first_layers(const FrameHeader& header) noexcept;

// Passes everything on to a transport that outlives it.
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

// A server's side. Sends the first layers before the first model that follows a welcome, and the final model
// before a `finish` of a run that has come to its end.
class ModelOutbox final : public ForwardingTransport {
 public:
  // Returns nothing if there is no such frame.
  using Source = std::function<std::optional<Frame>()>;
  ModelOutbox(Transport& inner, Source first_layers, Source final_model);

 private:
  Result<std::monostate> send_frame(Rank to, const Frame& frame) override;

  Source first_layers_, final_model_;
  std::set<Rank> welcomed_, finished_;
  std::optional<Frame> final_frame_;
};

// A client's or an aggregator's side: keeps both frames as they pass.
class ModelInbox final : public ForwardingTransport {
 public:
  using ForwardingTransport::ForwardingTransport;

  Result<Message> receive(Clock::time_point deadline) override;
  // For a message that was received before.
  void note(const Message& message);

  const std::optional<Frame>& first_layers() const noexcept { return first_layers_; }
  const std::optional<Frame>& final_model() const noexcept { return final_model_; }

 private:
  std::optional<Frame> first_layers_, final_model_;
};

}  // namespace gossamer
