#include "client/sums/site_sums.h"

#include <array>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/settings/agreed_digest.h"
#include "privacy/secure_sum/key_files.h"
#include "privacy/secure_sum/two_servers.h"

namespace gossamer {

SiteSums::SiteSums(const Options& options, Clients clients)
    : settings_(secure_sum::settings_of(options).value()),
      rules_(settings_.rules(agreed_digest(options))),
      clients_(clients),
      roster_(secure_sum::roster_of(options)),
      signing_key_(options.text("security.signing_key")) {
  if (settings_.threat == secure_sum::Threat::lying && !roster_)
    throw ConfigError("privacy.signed = true: security.roster is missing, the file with the clients' keys");
  if (roster_ && signing_key_.empty())
    throw ConfigError("security.roster = " + options.text("security.roster") +
                      ": security.signing_key is missing, the file with this client's secret signing key");
  // Reads the signing key now, to report a wrong one before the run; from a folder only if client.id is set.
  if (const ClientId own = options.integer("client.id"); own >= 0) {
    signing_key_of(own);
  } else if (roster_ && !std::filesystem::is_directory(signing_key_)) {
    secure_sum::read_secret_file(signing_key_);
  }
  if (settings_.scheme == secure_sum::Scheme::two_servers)
    second_server_ = secure_sum::second_server_key(options);
  if (clients == Clients::real && privacy_plan(options).placement == Placement::distributed)
    ledger_.emplace(options, CountingPlan{});
}

Result<secure_sum::Bytes> SiteSums::answer(ClientId client, secure_sum::ByteSpan question) {
  if (settings_.scheme != secure_sum::Scheme::bonawitz)
    return malformed("a step of a secure aggregation of another scheme");
  const auto [member, held] = lock(client);
  const secure_sum::Step step = secure_sum::Cursor(question).get<secure_sum::Header>().step;
  const secure_sum::Context* const open = member.sums->context();
  if (step != secure_sum::Step::advertise && open == nullptr)
    return malformed("it has no keys of this sum; a restart loses them without client.state_dir");
  Result<secure_sum::Bytes> reply = secure_sum::Bytes();
  if (step == secure_sum::Step::mask) {
    if (const auto in = secure_sum::open_message(question, step, *open); !in) return in.fault();
    if (question.size() > secure_sum::most_question_bytes(step, open->size()))
      return secure_sum::wrong_length(step);
    member.mask_question.assign(question.begin(), question.end());
  } else {
    reply = member.sums->answer(question);
    if (!reply) return reply;
  }
  if (step == secure_sum::Step::unmask && clients_ == Clients::simulated) {
    member.sums->abandon();
    member.mask_question = secure_sum::Bytes();
  }
  save(member);
  return reply;
}

Result<secure_sum::Terms> SiteSums::terms(ClientId client, Round round, secure_sum::ByteSpan invitation) {
  const auto of_round = [&](const secure_sum::Context& context) -> Result<secure_sum::Terms> {
    if (context.terms().id.round != round)
      return malformed("a request with the secure aggregation of another round");
    return context.terms();
  };
  if (settings_.scheme == secure_sum::Scheme::two_servers) {
    secure_sum::Cursor in(invitation);
    const auto context = secure_sum::read_terms(in, secure_sum::Step::mask);
    if (!context) return context.fault();
    if (auto fault = check_terms(context.value(), settings_.scheme, rules_, roster_ != nullptr))
      return *fault;
    return of_round(context.value());
  }
  const auto [member, held] = lock(client);
  const secure_sum::Context* const open = member.sums->context();
  if (open == nullptr || !secure_sum::open_message(member.mask_question, secure_sum::Step::mask, *open))
    return malformed("it has no shares of this sum; a restart loses them without client.state_dir");
  return of_round(*open);
}

Result<secure_sum::Bytes> SiteSums::mask(ClientId client, const secure_sum::Terms& terms,
                                         secure_sum::ByteSpan invitation,
                                         const secure_sum::Contribution& vector) {
  const auto [member, held] = lock(client);
  if (member.sums && (member.sums->context() == nullptr || member.sums->context()->terms().id != terms.id))
    return malformed("a later sum has begun");
  Result<secure_sum::Bytes> reply =
      member.sums ? member.sums->mask(member.mask_question, vector)
                  : secure_sum::TwoServerClient{client, rules_, second_server_, member.key}.answer(invitation,
                                                                                                   vector);
  if (!reply) return reply;
  if (ledger_ && vector.fresh_noise) {
    const std::string line = ledger_->spend(terms.id.round, std::array{client});
    if (member.releases) member.releases->record_release(line);
  }
  save(member);
  return reply;
}

std::size_t SiteSums::masked_bytes(const secure_sum::Terms& terms) const {
  if (settings_.scheme == secure_sum::Scheme::bonawitz)
    return secure_sum::most_answer_bytes(secure_sum::Step::mask, terms.cohort.size(), terms.shape);
  const std::size_t if_signed = secure_sum::two_server_limits(terms.cohort.size(), terms.shape).client_answer;
  return roster_ ? if_signed : if_signed - sizeof(secure_sum::Signature);
}

bool SiteSums::has_budget(ClientId client) {
  const LockedMember loaded = lock(client);
  return !ledger_ || ledger_->allows(std::array{client});
}

SharedBytes SiteSums::scale() const {
  const std::lock_guard held(mutex_);
  return scale_;
}

void SiteSums::accept_scale(const SharedBytes& scale) {
  const std::lock_guard held(mutex_);
  scale_ = SharedBytes::of(ByteBuffer(scale.bytes.begin(), scale.bytes.end()));
}

SiteSums::LockedMember SiteSums::lock(ClientId client) {
  std::unique_lock all(mutex_);
  Member& member = members_[client];
  all.unlock();
  std::unique_lock held(member.mutex);
  if (!member.is_loaded) load(client, member);
  member.is_loaded = true;
  return {member, std::move(held)};
}

void SiteSums::load(ClientId client, Member& member) {
  member.key = signing_key_of(client);
  if (settings_.scheme == secure_sum::Scheme::bonawitz) {
    std::optional<secure_sum::Identity> identity;
    if (member.key) identity = {*member.key, roster_};
    member.sums.emplace(client, rules_, std::move(identity));
  }
  if (member.sums && !state_dir_.empty()) {
    member.folder = std::make_unique<SumFolder>(state_dir_, client, rules_.run);
    member.folder->restore(*member.sums, member.mask_question);
  }
  if (ledger_ && !ledger_dir_.empty()) {
    member.releases = std::make_unique<SumFolder>(ledger_dir_, client, 0, "private");
    member.releases->restore(*ledger_);
  }
}

std::optional<secure_sum::SigningKey> SiteSums::signing_key_of(ClientId client) const {
  if (!roster_) return std::nullopt;
  const std::filesystem::path file =
      std::filesystem::is_directory(signing_key_) ? signing_key_in(signing_key_, client) : signing_key_;
  secure_sum::SigningKey key(secure_sum::read_secret_file(file));
  if (!roster_->lists(client, key.public_key()))
    throw ConfigError("security.signing_key = " + file.string() + ": security.roster does not list it as " +
                      "client " + std::to_string(client) +
                      "'s; give that client's key, or another client.id");
  return key;
}

void SiteSums::save(const Member& member) {
  if (member.folder && member.sums) member.folder->save(*member.sums, member.mask_question);
}

std::filesystem::path signing_key_in(const std::filesystem::path& folder, ClientId client) {
  return folder / (std::to_string(client) + ".sign");
}

}  // namespace gossamer
