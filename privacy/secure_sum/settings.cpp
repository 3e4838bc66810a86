#include "privacy/secure_sum/settings.h"

#include <algorithm>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/pasted_text.h"
#include "core/settings/run_kind.h"
#include "privacy/secure_sum/key_files.h"

namespace gossamer::secure_sum {
namespace {

constexpr std::size_t kLongestRoster = 100'000'000;

void add_site_options(OptionSchema& schema) {
  schema.add(integer_option(
                 "privacy.least_cohort", 3,
                 "secure aggregation: this process helps to unmask only sums of at least this many clients")
                 .at_least(2)
                 .at_most(kMostClients)
                 .local()
                 .in(Mode::federated));
  schema.add(text_option("security.roster", "",
                         "secure aggregation: the file with the public signing keys of all clients, obtained "
                         "outside the run; empty: the server is trusted to follow the protocol")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::federated));
  schema.add(text_option("security.signing_key", "",
                         "for a client with security.roster: the file with its secret signing key, or the "
                         "folder that `gossamer keygen` has put it in")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::federated));
  schema.add(text_option("security.second_server_key", "",
                         "two_servers: the second server's public key, or the file that has it; obtained "
                         "from its operator, not from the first server")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::federated));
  schema.add(text_option("server.second", "",
                         "two_servers: the address of `gossamer second-server`, for the first server; empty, "
                         "in a simulation: a stand-in that protects nothing")
                 .local()
                 .in(Mode::loop));
}

}  // namespace

std::uint32_t Settings::most_colluding_among(std::size_t clients) const {
  return std::max(least_colluding, clients_in_fraction(colluding, clients));
}

std::uint32_t Settings::most_lost_among(std::size_t clients) const {
  return clients_in_fraction(lost, clients);
}

Result<Context> Settings::context(std::uint64_t run, SumId id, std::vector<ClientId> cohort,
                                  Shape shape) const {
  const std::size_t size = cohort.size();
  if (size < std::size_t{least_cohort} + most_lost_among(size))
    return malformed(std::to_string(size) + (size == 1 ? " client with " : " clients with ") +
                     std::to_string(most_lost_among(size)) +
                     " lost: expected at least privacy.least_cohort = " + std::to_string(least_cohort) +
                     " others");
  return Context::of(
      {scheme, threat, run, id, std::move(cohort), most_colluding_among(size), most_lost_among(size), shape});
}

SiteRules Settings::rules(std::uint64_t run) const {
  return {run, least_cohort, colluding, lost, least_colluding};
}

std::optional<Settings> settings_of(const Options& options) {
  if (!has_secure_aggregation(options)) return std::nullopt;
  const auto count = [&](const char* key) { return static_cast<std::uint32_t>(options.integer(key)); };
  const bool is_signed = options.flag("privacy.signed") || !options.text("security.roster").empty();
  return Settings{.scheme = uses_bonawitz(options) ? Scheme::bonawitz : Scheme::two_servers,
                  .threat = is_signed ? Threat::lying : Threat::curious,
                  .colluding = options.real("privacy.colluding"),
                  .least_colluding = count("privacy.least_colluding"),
                  .lost = options.real("privacy.lost"),
                  .least_cohort = count("privacy.least_cohort"),
                  .bits = count("privacy.sum_bits")};
}

std::shared_ptr<const Roster> roster_of(const Options& options) {
  const std::string& file = options.text("security.roster");
  if (file.empty()) return nullptr;
  Result<Roster> roster = Roster::parse(pasted_text(read_text(file, kLongestRoster)));
  if (!roster) throw FileError(file + ": " + roster.fault().reason);
  return std::make_shared<const Roster>(std::move(roster).value());
}

PublicKey second_server_key(const Options& options) {
  const std::string& given = options.text("security.second_server_key");
  if (given.empty()) return public_key_of(stand_in_server_secret());
  const std::optional<PublicKey> key = key_of_hex(given);
  return key ? *key : read_public_file(given);
}

Key stand_in_server_secret() {
  start_crypto();
  return Key{hash("stand-in", kMostClients)};
}

MethodGroup protocol_descriptions() {
  return {"secure_aggregation",
          "privacy.secure_aggregation",
          "none",
          "the protocol by which the server reads only the sum of a cohort",
          {{"none", "the server reads each update", "", {}},
           {"bonawitz",
            "clients mask their updates pairwise",
            "Bonawitz et al.: Practical secure aggregation for privacy-preserving machine learning, 2017",
            {}},
           {"two_servers", "a second server, which does not collude, holds the masks", "", {}}},
          true};
}

void add_options(OptionSchema& schema) {
  add_methods(schema, protocol_descriptions(), Mode::federated);
  schema.add(real_option("privacy.colluding", 0.1,
                         "secure aggregation: the share of a cohort that may collude with the server")
                 .at_least(0)
                 .at_most(1)
                 .newer()
                 .in(Mode::federated));
  schema.add(
      integer_option("privacy.least_colluding", 0,
                     "secure aggregation: the number of clients of a cohort that may collude, if that is "
                     "more than privacy.colluding; a lying server can put all of them into one cohort")
          .at_least(0)
          .at_most(kMostClients)
          .newer()
          .in(Mode::federated));
  schema.add(real_option("privacy.lost", 0.25,
                         "secure aggregation: the share of a cohort that may be lost or late; a round that "
                         "loses more is given up")
                 .at_least(0)
                 .at_most(1)
                 .newer()
                 .in(Mode::federated));
  schema.add(flag_option("privacy.signed", false,
                         "secure aggregation: clients sign, so every process needs security.roster; true if "
                         "the server has one")
                 .newer()
                 .in(Mode::federated));
  schema.add(integer_option("privacy.sum_bits", 32, "secure aggregation: bits per value of a masked update")
                 .at_least(2)
                 .at_most(32)
                 .newer()
                 .in(Mode::federated));
  add_site_options(schema);
}

}  // namespace gossamer::secure_sum
