#include "cli/init/settings.h"

#include <algorithm>
#include <bit>
#include <numeric>
#include <string>
#include <vector>

#include "cli/init/module_trial.h"
#include "core/evaluator.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/data_options.h"
#include "datasets/on_demand/passes.h"
#include "datasets/preparation/preparation.h"

namespace gossamer::init {
namespace {

constexpr std::int64_t kLargestFullCohort = 20;
constexpr std::int64_t kBatchOfNorms = 16;  // the smallest batch with which batch norm works well

struct FederationSizes {
  std::int64_t examples = 0;  // training examples
  std::int64_t clients = 0;
  std::int64_t cohort = 0;

  std::int64_t per_client() const { return std::max<std::int64_t>(1, examples / clients); }
  std::int64_t per_round() const { return per_client() * cohort; }
};

// Returns the count of each class over the training and test examples.
std::vector<std::int64_t> count_classes_in(const FederatedData& data) {
  std::vector<std::int64_t> counts(static_cast<std::size_t>(data.shape().classes));
  const auto add = [&](const ExampleSet& examples) {
    for_each_label(examples, [&](std::int64_t label) { ++counts.at(static_cast<std::size_t>(label)); });
  };
  for (ClientId client = 0; client < data.clients(); ++client) add(*data.client(client));
  add(*data.test());
  return counts;
}

void record_data_shape(Draft& draft, const Options& loaded, const FederatedData& data,
                       const FederationSizes& sizes, std::int64_t tests) {
  const ExampleShape& shape = data.shape();
  std::vector<std::string> extents, sites;
  extents.reserve(shape.features.size());
  for (const std::int64_t extent : shape.features) extents.push_back(std::to_string(extent));
  for (ClientId client = 0; client < sizes.clients; ++client) {
    if (const std::string name = data.name_of(client); !name.empty())
      sites.push_back(std::to_string(client) + " = " + name);
  }
  // The count is approximate, since the written configuration may have another split.
  draft.note("examples", std::to_string(sizes.examples + data.test()->size()) +
                             (data.source().held_out ? ", about " : ", ") + std::to_string(tests) +
                             " of them to test on, each of " + joined(extents, " x ") + " values");
  const bool natural = loaded.text("data.partition") == "natural" || loaded.changed("data.partition_file");
  draft.note("clients", !sites.empty() ? shortened_list(sites)
                        : natural
                            ? std::to_string(sizes.clients) + ", as the data has them"
                            : std::to_string(sizes.clients) + " (--data.clients N gives another number)");
  if (!loaded.flag("data.own")) return;
  const Options drafted = draft.options();
  if (!drafted.given("data.clients"))
    draft.guess("data.clients", std::to_string(sizes.clients), "The number of sites.");
  if (!shape.has_numbers() && !drafted.given("data.classes") && !loaded.text("data.classes").empty())
    draft.guess("data.classes", loaded.text("data.classes"));
  if (loaded.text("data.dataset") == "pictures") draft.guess("data.pictures.channels", extents.at(0));
  if (!drafted.given("data.columns") && shape.kind != FeatureKind::tokens)
    draft.guess("data.features", features_setting(shape),
                "The shape of an example, for a server without data.");
  if (shape.has_label_array()) draft.guess("data.target_shape", listed_extents(shape.label_extents));
}

void choose_metric(Draft& draft, const Options& loaded, const FederatedData& data) {
  const ExampleShape& shape = data.shape();
  const char* const comment = "Chooses the best model, and is drawn in the curve.";
  if (shape.has_numbers()) draft.guess_with_fallback("run.metric", "r2", comment);
  if (shape.has_numbers() || shape.kind == FeatureKind::tokens) return;
  if (shape.has_label_array()) {
    const bool is_image = shape.label_extents.size() > 1 && shape.classes <= Evaluation::kMostCountedClasses;
    draft.guess_with_fallback("run.metric",
                              is_image               ? "iou"
                              : shape.is_multi_label ? "auc"
                                                     : "loss",
                              comment);
    return;
  }
  std::vector<std::int64_t> counts = count_classes_in(data);
  const std::vector<std::string> names =
      shape.class_names.empty() ? chosen_classes(loaded).names : shape.class_names;
  std::vector<std::string> classes;
  classes.reserve(counts.size());
  for (std::size_t i = 0; i < counts.size(); ++i)
    classes.push_back((i < names.size() ? names[i] : std::to_string(i)) + " (" + std::to_string(counts[i]) +
                      ')');
  draft.note("classes", shortened_list(classes));

  std::erase(counts, 0);
  const std::int64_t all = std::accumulate(counts.begin(), counts.end(), std::int64_t{0});
  const auto [rarest, commonest] = std::ranges::minmax(counts);
  constexpr std::int64_t kMostAucClasses = 10;
  const bool uneven = commonest > 3 * rarest;
  const bool by_auc = shape.classes == 2 || (uneven && shape.classes <= kMostAucClasses);
  draft.guess_with_fallback("run.metric",
                            by_auc   ? "auc"
                            : uneven ? "balanced_accuracy"
                                     : "accuracy",
                            comment);
  // Class weights distort the probabilities and gain no AUC, so they are only suggested.
  if (counts.size() > 1 && commonest * 100 >= all * 85)
    draft.add_commented_out(
        "client.class_weights", "balanced",
        "Without the #, rare classes are predicted more often, but their probabilities are too high.");
}

// Returns a batch size, a power of two, that gives a client about `steps` steps per epoch.
std::int64_t batch_size_for_steps(const FederationSizes& sizes, std::int64_t steps, std::int64_t least,
                                  std::int64_t most) {
  return static_cast<std::int64_t>(
      std::bit_floor(static_cast<std::uint64_t>(std::clamp(sizes.per_client() / steps, least, most))));
}

// Returns the number of rounds that process about `budget` examples.
std::string rounds_for_example_budget(const FederationSizes& sizes, std::int64_t budget, std::int64_t most) {
  constexpr std::int64_t kFewest = 10;
  return std::to_string(std::clamp(budget / sizes.per_round() / kFewest * kFewest, kFewest, most));
}

void choose_model(Draft& draft, const std::string& name) {
  if (!has_users_module(draft.given())) draft.guess_with_fallback("model.name", name);
}

// Guesses for [client], of which a run takes those for its optimizer. Empty values are left out.
struct Recipe {
  std::int64_t batch_size = 0;
  std::string optimizer{};
  std::string sgd_rate{}, momentum{}, adam_rate{};
  std::string penalty{};  // L2, for sgd: Adam would scale it up where a client lacks a class
  std::string schedule = "cosine", clip = "5";
  std::int64_t most_steps = 0;  // steps per round; 0: an epoch
};

void write_recipe(Draft& draft, const Recipe& recipe, const FederationSizes& sizes) {
  const auto write = [&](const char* condition, const char* name, const std::string& value,
                         const char* comment = "") {
    if (!value.empty()) draft.add_run_time_guess({condition, std::string("client.") + name, value}, comment);
  };
  const Options& given = draft.given();
  const std::int64_t batch =
      given.given("client.batch_size") ? given.integer("client.batch_size") : recipe.batch_size;
  const std::int64_t epoch = batch > 0 ? (sizes.per_client() - 1) / batch + 1 : 1;
  const bool is_cut_short = recipe.most_steps > 0 && epoch > recipe.most_steps;
  write("", "optimizer", recipe.optimizer);
  write("", "batch_size", std::to_string(recipe.batch_size));
  write("", is_cut_short ? "local_steps" : "local_epochs",
        std::to_string(is_cut_short ? recipe.most_steps : 1), "The length of a round.");
  write("", "lr_schedule", recipe.schedule);
  write("", "clip_gradients", recipe.clip, "Keeps outliers from derailing the training.");
  write("sgd", "lr", recipe.sgd_rate);
  write("sgd", "momentum", recipe.momentum);
  write("sgd", "weight_decay", recipe.penalty);
  write("adam", "lr", recipe.adam_rate);
  write("adamw", "lr", recipe.adam_rate);
  write("adamw", "weight_decay", "0.01");
  if (!is_cut_short)
    write("steps", "local_steps", std::to_string(epoch),
          "An epoch, for algorithms that count steps, such as easgd.");
  if (draft.options().flag("data.own") && !is_private_run(given))
    draft.add_run_time_guess({"async", "sync.total_examples", std::to_string(sizes.examples)},
                             "The examples of all sites, by which asynchronous runs count their work.");
}

// Chooses an mlp: with weight decay it is as good as a linear model on small tables, and better on others.
Recipe choose_vector_training(Draft& draft, const ExampleShape& shape, const FederationSizes& sizes) {
  constexpr std::int64_t kSmall = 2000, kLarge = 20'000;
  choose_model(draft, "mlp");
  draft.guess_with_fallback("run.rounds", rounds_for_example_budget(sizes, 1'500'000, 100));
  const std::int64_t most = sizes.examples < kLarge ? 32 : 128;
  if (has_users_module(draft.given()))
    return {batch_size_for_steps(sizes, 10, kBatchOfNorms, most), "adamw",
            shape.has_numbers() ? "0.01" : "0.02", "0.9", "0.003"};
  draft.guess_with_fallback("model.mlp.hidden", sizes.examples < kLarge ? "64" : "128,64",
                            "Units of each hidden layer.");
  const bool weighs = draft.options().given("client.class_weights");
  const char* const of_small = shape.has_numbers() ? "0.05" : "0.005";
  return {.batch_size = batch_size_for_steps(sizes, 10, weighs ? 32 : 4, most),
          .sgd_rate = shape.has_numbers() ? "0.03" : "0.2",
          .adam_rate = "0.003",
          .penalty = sizes.examples < kSmall   ? of_small
                     : sizes.examples < kLarge ? "0.002"
                                               : "0.0001"};
}

Recipe choose_picture_training(Draft& draft, const ExampleShape& shape, const FederationSizes& sizes,
                               const ModuleTraits& module) {
  // Centre the pixels, since on values from 0 to 1 the first rounds learn next to nothing.
  const bool has_floats = shape.arrays.size() == 1 && shape.arrays[0].type == InputArray::Type::reals;
  const bool has_pixels =
      shape.kind == FeatureKind::pixels || (has_floats && draft.options().text("data.dataset") == "npy");
  if (has_pixels && !draft.options().given("data.standardize")) {
    draft.guess("data.mean", "0.5", "Centres the pixels.");
    draft.guess("data.deviation", "0.25");
  }
  choose_model(draft, "lenet");
  constexpr std::int64_t kFewPictures = 5000;
  const bool is_built_in = !has_users_module(draft.given());
  if (sizes.examples < kFewPictures && draft.options().text("data.dataset") == "pictures" && is_built_in)
    draft.note("advice",
               "so few photos learn far better from a pretrained network; docs/images.md has a recipe");
  // With few images an epoch has few steps, so a deep network needs more rounds.
  constexpr std::int64_t kFewestSteps = 500;
  const std::int64_t for_steps = is_built_in ? 0 : kFewestSteps / (1 + sizes.per_client() / kBatchOfNorms);
  draft.guess_with_fallback(
      "run.rounds", rounds_for_example_budget(
                        sizes, 600'000, module.is_trained ? 20 : std::max<std::int64_t>(50, for_steps)));
  // A tiny module gets a higher rate: narrow layers have large weights, but Adam's steps do not grow with
  // them.
  const char* const adam_rate = module.is_tiny                           ? "0.01"
                                : is_built_in || module.is_convolutional ? "0.003"
                                                                         : "0.001";
  return {batch_size_for_steps(sizes, 20, is_built_in ? 4 : kBatchOfNorms, 32), is_built_in ? "" : "adamw",
          "0.02", "0.9", adam_rate};
}

// Shrinks the test split of a corpus, of which a fifth is far too much. Returns the number of test examples.
std::int64_t shrink_corpus_test_split(Draft& draft, const FederatedData& data, const FederationSizes& sizes) {
  constexpr std::int64_t kTestTokens = 200'000;
  const Options& given = draft.given();
  const std::int64_t tests = data.test()->size(), enough = 1 + kTestTokens / data.shape().labels;
  if (!data.source().held_out || tests <= enough || given.given("data.test_fraction")) return tests;
  draft.guess("data.test_fraction",
              shortest_float(static_cast<float>(enough) / static_cast<float>(sizes.examples + tests)),
              "The last " + std::to_string(enough) + " examples.");
  return enough;
}

// Chooses AdamW: a module that takes input_ids is most likely a transformer, which learns little by SGD.
Recipe choose_token_training(Draft& draft, const FederationSizes& sizes) {
  draft.guess_with_fallback("run.rounds", rounds_for_example_budget(sizes, 100'000, 50));
  return {batch_size_for_steps(sizes, 10, 4, 32), "adamw", "0.02", "0.9", "0.001", "", "cosine", "1"};
}

Recipe choose_text_training(Draft& draft) {
  choose_model(draft, "char_lstm");
  draft.guess_with_fallback("run.rounds", "100");
  draft.guess_with_fallback("run.eval_every", "10");
  const bool is_corpus = draft.options().text("data.dataset") == "tokens";
  const std::int64_t most_steps = is_corpus ? 100 : 0;  // limited, since an epoch over a corpus may take days
  if (is_corpus && has_users_module(draft.given()))
    return {10, "adamw", "0.02", "0.9", "0.001", "", "cosine", "1", most_steps};
  return {10, "", "1", "", "0.003", "", "", "5", most_steps};
}

// Lowers the learning rates for fine-tuning, since those for new weights destroy trained ones.
void lower_rates_for_fine_tuning(Draft& draft, Recipe& recipe, bool has_convolutions) {
  draft.note("module", "its weights look trained, so the learning rates are those of fine-tuning");
  recipe.sgd_rate = has_convolutions ? "0.01" : "0.001";
  recipe.momentum = "0.9";
  recipe.adam_rate = has_convolutions ? "0.0003" : "0.00005";
}

}  // namespace

void choose_training_settings(Draft& draft, const Options& loaded, const FederatedData& data) {
  FederationSizes sizes{0, data.clients(), std::min(data.clients(), kLargestFullCohort)};
  for (ClientId client = 0; client < sizes.clients; ++client) sizes.examples += data.examples(client);
  const std::int64_t tests = loaded.text("data.dataset") == "tokens"
                                 ? shrink_corpus_test_split(draft, data, sizes)
                                 : data.test()->size();
  record_data_shape(draft, loaded, data, sizes, tests);
  constexpr std::int64_t kFewTests = 20;
  if (data.test()->size() < kFewTests)
    log_warning("only " + count_with_noun(data.test()->size(), "example") +
                " to test on, so the metrics depend on chance; run.seeds = 5 shows how much");
  const ModuleTraits module = traits_of_module(loaded, data.shape());
  if (module.is_scored) choose_metric(draft, loaded, data);
  if (!module.predicts)
    draft.guess("data.standardize", "false", "The module's loss may compare with its inputs.");

  if (!draft.given().given("cohort.size") && !draft.given().given("cohort.fraction")) {
    if (sizes.cohort == sizes.clients) {
      draft.add_run_time_guess({"", "cohort.fraction", "1"}, "Every client trains in every round.");
    } else {
      draft.add_run_time_guess({"", "cohort.size", std::to_string(sizes.cohort)}, "Clients per round.");
    }
  }
  const ExampleShape& shape = data.shape();
  const std::vector<std::int64_t>& extents = shape.features;
  constexpr std::int64_t kSmallestPicture = 16;  // lenet's smallest input
  const bool are_pictures =
      extents.size() > 1 && std::min(extents.back(), extents[extents.size() - 2]) >= kSmallestPicture;
  Recipe recipe;
  if (shape.kind == FeatureKind::tokens) {
    recipe = choose_text_training(draft);
  } else if (has_users_module(draft.given()) &&
             std::ranges::contains(shape.arrays, "input_ids", &InputArray::name)) {
    recipe = choose_token_training(draft, sizes);
  } else if (are_pictures) {
    recipe = choose_picture_training(draft, shape, sizes, module);
  } else {
    recipe = choose_vector_training(draft, shape, sizes);
  }
  if (module.is_trained) lower_rates_for_fine_tuning(draft, recipe, are_pictures && module.is_convolutional);
  write_recipe(draft, recipe, sizes);
}

}  // namespace gossamer::init
