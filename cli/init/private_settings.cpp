// The settings of DP-SGD on a table. They follow from the user's statements alone: nothing here opens a file.
#include <algorithm>
#include <array>
#include <cmath>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "cli/init/public_columns.h"
#include "cli/init/settings.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "engine/rules/forecast.h"
#include "engine/settings/given_settings.h"

namespace gossamer::init {
namespace {

std::string format_with_precision(double value, int digits) {
  std::ostringstream text;
  text.precision(digits);
  text << value;
  return shortest(std::stod(text.str()));
}

void require_csv_with_classes(const Options& options) {
  for (const auto& [key, value] : {std::pair{"data.dataset", "csv"}, std::pair{"data.target", "class"}}) {
    if (options.text(key) != value)
      throw ConfigError(std::string(key) + " = " + options.text(key) +
                        ": gossamer init --private takes only tables (csv) with classes; for other data, "
                        "write the settings of docs/dp_sgd.md yourself");
  }
}

// Refuses settings with which the guarantee that --private states would be false, or describe another run.
void check_guarantee_holds(const Options& given) {
  const auto refuse_if = [&](bool applies, const std::string& key) {
    if (applies)
      throw ConfigError(key + " = " + given.raw(key) +
                        ": conflicts with --private, which protects each row at its site with that epsilon; "
                        "leave it out");
  };
  for (const char* key :
       {"privacy.target_epsilon", "privacy.noise_multiplier", "privacy.insecure_seed", "run.seeds"})
    refuse_if(given.changed(key), key);
  constexpr std::array kFixed{std::pair{"privacy.mechanism", "gaussian"},
                              std::pair{"privacy.placement", "example"}, std::pair{"data.own", "true"}};
  for (const auto& [key, value] : kFixed) refuse_if(given.given(key) && given.raw(key) != value, key);
  // Refuse 0, with which a run would derive these settings from the private number of rows.
  for (const char* key : {"privacy.sampling_rate", "privacy.lot_size"})
    refuse_if(given.given(key) && given.real(key) == 0, key);
  refuse_if(given.text("data.split") == "position", "data.split");
  refuse_if(given.given("server.evaluate") && !never_evaluates(given) && given.text("data.test_path").empty(),
            "server.evaluate");
  if (given.changed("data.categorical"))
    throw ConfigError("data.categorical = " + given.text("data.categorical") +
                      ": would take categories from the rows; list them in data.columns, as in ward=1|2|3");
}

void check_no_setting_missing(const Options& given, const PublicColumns& columns, std::int64_t rows) {
  std::vector<std::string> missing;
  if (given.text("data.label").empty()) missing.emplace_back("--data.label COLUMN (the one to predict)");
  if (given.text("data.classes").empty() && given.text("data.merge_classes").empty())
    missing.emplace_back("--data.classes well,ill (or --data.merge_classes well=0,ill=1+2)");
  const std::string form = "--data.columns 'age=20..90,sex=F|M' (the usual range or all categories of ";
  if (columns.columns.empty()) missing.push_back(form + "each feature; without a header, by number)");
  if (!columns.bare.empty() && !(given.given("data.mean") && given.given("data.deviation")))
    missing.push_back(form + joined(columns.bare) + ')');
  if (!given.given("data.clients")) missing.emplace_back("--data.clients N (the number of sites)");
  if (rows == 0 && !given.given("privacy.lot_size"))
    missing.emplace_back("--rows N (a rough number of rows per site)");
  if (!missing.empty())
    throw ConfigError("--private takes nothing from the rows, so give from public knowledge: " +
                      joined(missing, "; "));
}

void choose_public_scale(Draft& draft, const PublicColumns& columns) {
  for (const std::string key : {"data.mean", "data.deviation"}) {
    if (columns.has_ranges && draft.given().given(key))
      throw ConfigError(key + " = " + draft.given().text(key) +
                        ": the ranges in data.columns set it too; give one of them");
  }
  draft.override_setting("data.columns", joined(columns.columns, ","));
  draft.guess("data.mean", joined(columns.mean, ","),
              "Per number the middle of its range, and per category an equal share.");
  draft.guess("data.deviation", joined(columns.deviation, ","), "A quarter of each range.");
  draft.guess("data.missing", "mean", "A missing value is replaced by its entry in fill.");
  const Options drafted = draft.options();
  if (drafted.text("data.missing") == "mean") draft.guess("data.fill", drafted.text("data.mean"));
}

void choose_noise(Draft& draft, double epsilon, std::int64_t rows) {
  draft.guess("privacy.mechanism", "gaussian");
  draft.guess("privacy.placement", "example",
              "Each site adds noise that protects each row from the server and everybody else.");
  draft.override_setting("privacy.target_epsilon", shortest(epsilon), std::string(kPrivateInitComment));
  draft.guess("privacy.clip_norm", "1");
  draft.guess("privacy.sampling_rate", "0.2");
  const Options drafted = draft.options();
  const double trained = drafted.text("data.test_path").empty() ? 1 - test_fraction(drafted) : 1;
  draft.guess(
      "privacy.lot_size",
      format_with_precision(drafted.real("privacy.sampling_rate") * trained * static_cast<double>(rows), 3),
      "The rate times the training rows of a site with " + count_with_noun(rows, "row") + '.');
}

}  // namespace

void choose_dp_sgd_settings(Draft& draft, double epsilon, std::int64_t rows) {
  const Options& given = draft.given();
  require_csv_with_classes(draft.options());
  check_guarantee_holds(given);
  const PublicColumns columns = parse_public_columns(given.text("data.columns"));
  check_no_setting_missing(given, columns, rows);
  choose_public_scale(draft, columns);
  choose_site_settings(draft, true);
  if (given.text("data.test_path").empty()) {
    draft.guess("server.evaluate", "never", "Metrics of protected rows would have no noise.");
  } else {
    draft.guess("server.evaluate", "server", "The rows of data.test_path are not protected.");
  }
  if (!has_users_module(given))
    draft.guess("model.name", "logistic", "Every weight gets noise, so few weights learn best.");
  draft.guess("run.rounds", "40");
  if (!given.given("cohort.size"))
    draft.guess_with_fallback("cohort.fraction", "1", "Every site trains in every round.");
  draft.add_run_time_guess({"", "client.local_epochs", "1"}, "The length of a round.");
  choose_noise(draft, epsilon, rows);
}

void choose_dp_learning_rate(Draft& draft, const Options& resolved) {
  const bool is_plain =
      resolved.text("client.optimizer") == "sgd" && !draft.given().changed("algorithm.name");
  if (!is_plain && !draft.given().given("client.lr"))
    log_warning("client.lr is fitted to the noise only for fedavg with SGD; give your own");
  draft.add_run_time_guess(
      {"sgd", "client.lr",
       format_with_precision(step_length_for_noise(resolved) / resolved.real("privacy.clip_norm"), 2)},
      "Fits the noise. For another epsilon or number of rounds or sites, run gossamer init again.");
}

void note_privacy_guarantee(Draft& draft, const Options& resolved) {
  draft.note("protected", "each row, with epsilon " + shortest(resolved.real("privacy.target_epsilon")) +
                              " at delta " + shortest(resolved.real("privacy.delta")) +
                              "; every further run on the same rows spends more");
  draft.note("from", "the server, the other sites, and everybody who gets the model");
  draft.note("not from", "the row's own site, which adds the noise, or whoever simulates with the files");
  draft.note("weaker for", "a person with several rows; a site as a whole is not protected");
  draft.note("public", "all that you stated, so do not measure it on the rows");
  if (const std::string& test = resolved.text("data.test_path"); !test.empty())
    draft.note("", "and the test rows in " + test);
  draft.note("unchecked", "the rows: a run reports unknown columns, classes and categories");
}

}  // namespace gossamer::init
