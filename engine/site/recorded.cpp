// Writes a line into the site's record for the frames that it sends and receives.
#include <algorithm>
#include <cstring>
#include <deque>
#include <utility>

#include "client/updates/journey.h"
#include "comms/messages/final_model.h"
#include "core/byte_source.h"
#include "core/settings/strategy_rules.h"
#include "core/tensors/narrow_form.h"
#include "engine/site/hashes.h"
#include "engine/site/notices.h"
#include "engine/site/site.h"

namespace gossamer {
namespace {

std::string frame_kind_name(const FrameHeader& header) {
  if (header.type == FrameType::hello) return "hello";
  if (header.type == FrameType::leave) return "leave";
  if (header.type != FrameType::update) return "signal";
  const std::int64_t task = header.notes.get_or_default<AnswerNote>().task;
  if (task == WorkTerms::kTrain) return "update";
  if (task == WorkTerms::kEvaluate) return "evaluation";
  if (task == WorkTerms::kSum) return "sum step";
  return task == WorkTerms::kQuestion ? "answer" : "statistics";
}

// Returns the first string in a payload of the Python package: a question's name, or "answer" or "failure".
// Empty for other payloads.
std::string first_string_in(const SharedBytes& payload) {
  constexpr std::size_t kLengthBytes = 4, kMostBytes = 200;
  std::string start(std::min(payload.size(), kMostBytes), '\0');
  read_bytes(payload, 0, std::as_writable_bytes(std::span(start)));
  if (start.find("[\"") != kLengthBytes) return {};
  start.erase(0, kLengthBytes + 2);
  return start.substr(0, start.find('"'));
}

// Returns the hash of the model in `frame`; empty if the frame is invalid, which its reader reports.
std::string hash_of_final_model(const Frame& frame, const std::vector<TensorSpec>& specs,
                                bool may_be_narrow) {
  std::optional<NarrowForm> narrow;
  SharedFloats floats;
  if (may_be_narrow && NarrowForm(specs).is_model(frame.payload)) {
    narrow.emplace(specs);
  } else if (auto model =
                 decode_final_model(frame, specs.empty() ? 0 : specs.back().offset + specs.back().size)) {
    floats = std::move(model.value().values);
  } else {
    return {};
  }
  std::vector<HashedTensor> tensors;
  for (const TensorSpec& spec : specs) {
    if (spec.role == TensorRole::companion || is_extra(spec)) continue;
    tensors.push_back({spec.name, spec.size, [&](std::size_t begin, std::span<float> values) {
                         if (narrow) narrow->read_model(frame.payload, spec.offset + begin, values);
                         if (!narrow)
                           std::ranges::copy(floats.values.subspan(spec.offset + begin, values.size()),
                                             values.begin());
                         round_to(spec.type, values);
                       }});
  }
  return sha256_of(std::move(tensors));
}

}  // namespace

class Site::Recorded final : public ForwardingTransport {
 public:
  Recorded(Site& site, RecordWriter& record, std::unique_ptr<Transport> connection)
      : ForwardingTransport(*connection), connection_(std::move(connection)), site_(site), record_(record) {}

  Result<Message> receive(Clock::time_point deadline) override {
    Result<Message> message = ForwardingTransport::receive(deadline);
    if (!message) return message;
    const Frame& frame = message.value().frame;
    const FrameHeader& header = frame.header;
    if (header.type == FrameType::model) {
      const std::int64_t task = header.notes.get_or_default<WorkTerms>().task;
      // Keep several requests: a site receives while it works, so an answer may belong to an earlier one.
      requests_.push_front({header.round, task, sha256_of(frame.payload),
                            task == WorkTerms::kQuestion ? first_string_in(frame.payload) : ""});
      if (requests_.size() > kKeptRequests) requests_.pop_back();
      // Check the budget before the training, and not inside the call that submits the update.
      if (task == WorkTerms::kTrain && header.round != last_update_.first) require_privacy_budget();
    } else if (header.type == FrameType::state && !is_first_layers(header)) {
      append(header, {{"kind", "final model"},
                      {"model", hash_of_final_model(frame, site_.tensors_, site_.has_narrow_models_)}});
      send_record_end();
    }
    return message;
  }

 private:
  struct Request {
    Round round;
    std::int64_t task;
    std::string hash, question;
  };
  static constexpr std::size_t kKeptRequests = 4096;

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    const FrameHeader& header = frame.header;
    const std::string kind = frame_kind_name(header);
    // Do not record an empty answer, which only replies to a test of the link.
    if (kind == "answer" && frame.payload.size() == 0) return forward(to, frame);
    const HeaderBytes head = encode_header(header);
    const std::pair sent{header.round, sha256_of(concatenated({{nullptr, head}, frame.payload}))};
    RecordLine line{{"kind", kind}, {"bytes", frame.wire_bytes()}, {"sent", sent.second}};
    if (kind == "leave") line["reason"] = decode_text(frame).value_or("");
    const bool is_repeated = kind == "update" && sent == last_update_;
    if (is_repeated) {
      line["kind"] = "repeated update";
    } else if (header.type == FrameType::update) {
      const std::int64_t task = header.notes.get_or_default<AnswerNote>().task;
      const auto request = std::ranges::find_if(
          requests_, [&](const Request& one) { return one.round == header.round && one.task == task; });
      if (request != requests_.end()) line["received"] = request->hash;
      if (request != requests_.end() && !request->question.empty()) line["question"] = request->question;
      if (kind == "answer" && first_string_in(frame.payload) == "failure") line["kind"] = "no answer";
      if (kind == "update" && site_.trained_.first == header.round) line["model"] = site_.trained_.second;
      if (kind == "update") require_privacy_budget();
      if (kind == "update") last_update_ = sent;
      // Record the epsilon spent with each update. Other answers get it only in a run without noise, since a
      // private run sends none. An infinite epsilon becomes null.
      if (kind == "update" || (kind != "sum step" && site_.noise_.is_null()))
        line["epsilon"] = site_.spent_.epsilon(site_.delta_, site_.noise_, 1);
    }
    // Record a repeated hello only once, since it is resent each second while the server is away.
    if (kind != "hello" || header != last_header_) append(header, line);
    last_header_ = header;
    send_record_end();
    return forward(to, frame);
  }

  void append(const FrameHeader& header, const RecordLine& fields) {
    RecordLine line{{"run", site_.id_}, {"round", header.round}};
    line.update(fields);
    record_.append(line);
  }

  void send_record_end() {
    RecordEnd end{{}, record_.last()};
    site_.id_.copy(end.run.data(), end.run.size());
    ByteBuffer payload(sizeof end);
    std::memcpy(payload.data(), &end, sizeof end);
    const FrameHeader header{.type = FrameType::site, .client = client(), .sequence = kRecordEnd};
    static_cast<void>(forward(0, make_frame(header, SharedBytes::of(std::move(payload)))));
  }

  // Leaves the run if one more update would exceed the policy's epsilon, since a server may ask for more
  // updates than it has announced.
  void require_privacy_budget() {
    if (!site_.policy_.epsilon ||
        site_.spent_.epsilon(site_.delta_, site_.noise_, 1) <= *site_.policy_.epsilon)
      return;
    static_cast<void>(send(0, encode_text(FrameType::leave, 0, client(), "by its policy: epsilon")));
    throw PolicyRefusal("epsilon", "the next update would pass the limit");
  }

  ClientId client() const { return site_.given_.integer("client.id"); }

  std::unique_ptr<Transport> connection_;
  Site& site_;
  RecordWriter& record_;
  std::deque<Request> requests_;  // the newest first
  std::pair<Round, std::string> last_update_{-1, ""};
  FrameHeader last_header_;
};

std::unique_ptr<Transport> Site::recorded(std::unique_ptr<Transport> connection) {
  if (!record_) return connection;
  return std::make_unique<Recorded>(*this, *record_, std::move(connection));
}

// Hashes the decoded model, which must be equal at all sites even if their requests differ.
void Site::note_work(const Assignment& work) {
  if (!record_ || work.terms.task != WorkTerms::kTrain) return;
  const SharedBytes floats{work.model.owner, std::as_bytes(work.model.values)};
  trained_ = {work.round, sha256_of(work.narrow.size() > 0 ? work.narrow : floats)};
}

}  // namespace gossamer
