// Keys are fresh in every sum, so an input is no message but a change to one message of an honest sum. No
// side throws, a refused message changes nothing, and the server's state can always be restored. Terms and
// rosters are also read from raw bytes.
#include <cstdint>

#include "privacy/secure_sum/two_servers.h"
#include "tests/fuzz/require.h"
#include "tests/privacy/secure_sum/fleet.h"

namespace {

using gossamer::ClientId;
using gossamer::require;
using namespace gossamer::secure_sum;

class Link {
 public:
  explicit Link(Cursor in)
      : ahead_(in.get<std::uint8_t>() % 40),
        offset_(in.get<std::uint16_t>()),
        growth_(in.get<std::uint8_t>() - 128),
        flips_(in.rest()) {}

  Bytes carry(Bytes message) {
    if (ahead_-- != 0) return message;
    for (std::size_t i = 0; i < flips_.size(); ++i) message[(offset_ + i) % message.size()] ^= flips_[i];
    if (growth_ % 4 == 3 || growth_ % 4 == -3)
      message.resize(std::max(0, static_cast<int>(message.size()) + growth_ / 3));
    return message;
  }

 private:
  int ahead_;  // messages before the changed one
  std::size_t offset_;
  int growth_;
  ByteSpan flips_;
};

void run_bonawitz(Threat threat, Link link) {
  Fleet fleet(4, 0, 1, threat);
  SumServer server = fleet.new_server();
  for (; server.is_open(); server.close_step())
    for (const ClientId client : server.asked()) {
      const SecretBytes of_client = fleet.clients.at(client).save();
      const auto answer = fleet.ask(client, link.carry(server.question(client)));
      if (!answer) {
        require(fleet.clients.at(client).save() == of_client);
        continue;
      }
      require(answer.value().size() <= most_answer_bytes(server.step(), 4, fleet.terms.shape));
      const SumServer before = server;
      if (server.take(client, link.carry(answer.value()))) require(server == before);
    }
}

void run_two_servers(Threat threat, Link link) {
  Fleet fleet(4, 0, 1, threat);
  fleet.terms.scheme = Scheme::two_servers;
  FirstServer first(fleet.context(), fleet.model, fleet.roster);
  SecondServer second(random_key(), fleet.rules, 1000, fleet.roster);
  for (const ClientId client : fleet.terms.cohort) {
    TwoServerClient site{client, fleet.rules, second.public_key()};
    if (fleet.roster) site.key = fleet.keys.at(client);
    if (const auto answer = site.answer(link.carry(first.invitation()), fleet.contribution(client)))
      first.take(client, link.carry(answer.value()));
  }
  const Bytes before = second.save();
  const auto masks = second.answer(link.carry(first.close().value()));
  if (!masks) return require(second.save() == before);
  static_cast<void>(first.finish(link.carry(masks.value())));
}

void read_raw(Cursor in) {
  const std::string_view text(reinterpret_cast<const char*>(in.rest().data()), in.rest().size());
  if (const auto roster = Roster::parse(text)) require(Roster::parse(roster.value().text()).ok());
  const ByteSpan bytes = in.rest();
  const auto context = Context::read(in);
  if (!context) return;
  const Context& valid = context.value();
  require(std::ranges::equal(valid.encoded(), bytes.first(Context::encoded_bytes(valid.size()))));
  require(valid.plan().threshold >= 2 && valid.plan().threshold <= valid.holders(0).size());
  Bytes question = begin_message(Step::advertise, valid);
  put(question, valid.encoded());
  static_cast<void>(SumClient(valid.terms().cohort[0], {valid.terms().run}).answer(question));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Cursor in(std::as_bytes(std::span(data, size)));
  const int kind = in.get<std::uint8_t>() % 5;
  const Threat threat = kind % 2 == 0 ? Threat::curious : Threat::lying;
  if (kind < 2)
    run_bonawitz(threat, Link(in));
  else if (kind < 4)
    run_two_servers(threat, Link(in));
  else
    read_raw(in);
  return 0;
}
