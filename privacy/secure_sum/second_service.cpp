#include "privacy/secure_sum/second_service.h"

#include <string>
#include <utility>

#include "core/error.h"
#include "core/files.h"

namespace gossamer::secure_sum {

SecondService::SecondService(const Key& secret, SiteRules rules, std::shared_ptr<const Roster> roster,
                             std::filesystem::path folder, std::uint64_t memory)
    : secret_(secret),
      rules_(rules),
      roster_(std::move(roster)),
      folder_(std::move(folder)),
      memory_(memory) {}

std::filesystem::path SecondService::state_file() const {
  return folder_ / ("run-" + std::to_string(rules_.run) + ".state");
}

void SecondService::open_run(std::uint64_t run) {
  if (server_ && rules_.run == run) return;
  server_.reset();
  rules_.run = run;
  SecondServer opened(secret_, rules_, memory_, roster_);
  if (!folder_.empty() && std::filesystem::exists(state_file())) {
    const std::string state = read_text(state_file());
    try {
      opened.restore(std::as_bytes(std::span(state)));
    } catch (const FileError& error) {
      throw FileError(state_file().string() + ": " + error.what());
    }
  }
  server_.emplace(std::move(opened));
}

Result<Bytes> SecondService::answer(ByteSpan question) {
  const Result<Context> context = terms_of_question(question);
  if (!context) return context.fault();
  // A sum needs memory for the summed masks, and for their packed form.
  const Shape& shape = context.value().terms().shape;
  if (const std::uint64_t needed = Shape{shape.values, 32, shape.totals}.bytes() + shape.bytes();
      needed > memory_)
    return malformed("a sum that needs " + std::to_string(needed) +
                     " bytes of its memory: expected at most " + std::to_string(memory_));
  open_run(context.value().terms().run);
  SecondServer& server = server_.value();  // NOLINT(bugprone-unchecked-optional-access): just opened
  Result<Bytes> reply = server.answer(question);
  if (reply && !folder_.empty()) {
    AtomicFile file(state_file());
    file.append(server.save());
    file.commit();
  }
  return reply;
}

Result<Context> terms_of_question(ByteSpan question) {
  Cursor in(question);
  return read_terms(in, Step::unmask);
}

}  // namespace gossamer::secure_sum
