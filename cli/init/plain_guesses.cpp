#include "cli/init/plain_guesses.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <vector>

#include "core/text/text.h"

namespace gossamer::init {
namespace {

bool is_written_by_init(const std::string& file) {
  if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored)) return false;
  std::ifstream in(file);
  std::string first;
  return std::getline(in, first) && first.find("# Written by gossamer init.") != std::string::npos;
}

template <std::size_t N>
bool is_one_of(const std::array<std::string_view, N>& values, const std::string& value) {
  return std::ranges::find(values, value) != values.end();
}

}  // namespace

std::optional<std::string> outdated_guesses(const std::string& file, const Options& of_file,
                                            const Options& options) {
  if (!of_file.guesses().empty() || !is_written_by_init(file)) return std::nullopt;
  constexpr auto kRatesOfSgd = std::to_array<std::string_view>({"0.02", "0.03", "0.2", "1"});
  constexpr auto kTenSteps =
      std::to_array<std::string_view>({"sync_sgd", "local_sgd", "easgd", "eamsgd", "downpour"});
  const std::string &optimizer = options.text("client.optimizer"),
                    &algorithm = options.text("algorithm.name");
  const std::string& rate = options.raw("client.lr");
  // Test whether the rate was guessed for another optimizer. If the optimizer was edited in the file, the
  // only sign is a rate that is typical of SGD.
  const bool is_of_other = (optimizer == "sgd") != (of_file.text("client.optimizer") == "sgd") ||
                           (optimizer != "sgd" && is_one_of(kRatesOfSgd, rate));
  std::vector<std::string> findings;
  if (of_file.given("client.lr") && rate == of_file.raw("client.lr") && is_of_other)
    findings.push_back("client.lr = " + rate + " was not guessed for client.optimizer = " + optimizer);
  if (is_one_of(kTenSteps, algorithm) && !options.given("client.local_steps") &&
      !options.given("client.local_epochs"))
    findings.push_back("its rounds were meant as epochs, but algorithm.name = " + algorithm +
                       " has client.local_steps = 10");
  if (findings.empty()) return std::nullopt;
  return file + ": " + joined(findings, ", and ") +
         "; run gossamer init again, whose guesses follow such choices";
}

}  // namespace gossamer::init
