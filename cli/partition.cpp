// gossamer partition: how a configuration divides the examples, as a table, a picture or a file.
#include <algorithm>
#include <format>
#include <functional>
#include <iostream>

#include "cli/commands.h"
#include "cli/drawing/label_text.h"
#include "cli/drawing/partition_picture.h"
#include "cli/federation.h"
#include "cli/run/examples_file.h"
#include "cli/run/initial_scale.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/on_demand/passes.h"
#include "datasets/preparation/shared_scale.h"
#include "datasets/splits/file_split.h"
#include "engine/defaults/data.h"
#include "engine/defaults/defaults.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

// Returns the names of the classes; empty unless each example has one.
std::vector<std::string> names_of_classes(const Options& options, const ExampleShape& shape) {
  if (shape.kind == FeatureKind::tokens || shape.labels != 1 || shape.has_numbers()) return {};
  std::vector<std::string> names =
      shape.class_names.empty() ? chosen_classes(options).names : shape.class_names;
  while (std::ssize(names) < shape.classes) names.push_back(std::to_string(names.size()));
  return names;
}

std::vector<ClientShare> shares_of(const FederatedData& data, bool has_classes) {
  constexpr std::int64_t kMostShownClients = 1'000'000;
  if (data.clients() > kMostShownClients)
    throw ConfigError(std::format("data.clients = {}: gossamer partition takes at most {}", data.clients(),
                                  kMostShownClients));
  std::vector<ClientShare> shares;
  for (ClientId client = 0; client < data.clients(); ++client) {
    const std::string name = data.name_of(client);
    ClientShare& share =
        shares.emplace_back(name.empty() ? std::to_string(client) : name, data.examples(client));
    if (has_classes)
      for_each_label(*data.client(client), [&](std::int64_t label) { ++share.classes[label]; });
  }
  return shares;
}

std::string commonest_classes(const ClientShare& share, const std::vector<std::string>& names) {
  constexpr std::size_t kMostListed = 10;
  std::vector<std::pair<std::int64_t, std::int64_t>> counts(share.classes.begin(), share.classes.end());
  std::ranges::stable_sort(counts, std::greater{}, [](const auto& entry) { return entry.second; });
  std::vector<std::string> entries;
  for (const auto& [label, count] : std::span(counts).first(std::min(counts.size(), kMostListed)))
    entries.push_back(
        std::format("{} ({})", printable_label(names.at(static_cast<std::size_t>(label))), count));
  return joined(entries) +
         (counts.size() > kMostListed ? std::format(" and {} more", counts.size() - kMostListed) : "");
}

void print_shares(const std::vector<ClientShare>& shares, const std::vector<std::string>& class_names) {
  std::vector<std::string> labels;
  std::size_t width = 6;
  for (const ClientShare& share : shares) {
    const std::string id = std::to_string(labels.size());
    labels.push_back(share.name == id ? id : id + " = " + shortened_label(share.name, 40));
    width = std::max(width, label_width(labels.back()));
  }
  std::cout << std::format("{:{}}  examples{}\n", "client", width, class_names.empty() ? "" : "  classes");
  for (std::size_t i = 0; i < shares.size(); ++i) {
    const std::string classes = commonest_classes(shares[i], class_names);
    std::cout << std::format("{:{}}  {:8}{}\n", labels[i], width, shares[i].examples,
                             classes.empty() ? "" : "  " + classes);
  }
}

void print_totals(const std::vector<ClientShare>& shares, const FederatedData& data) {
  std::int64_t all = 0;
  for (const ClientShare& share : shares) all += share.examples;
  const auto [smallest, largest] = std::ranges::minmax_element(shares, {}, &ClientShare::examples);
  std::cout << std::format("{} clients with {} to {} examples, {} in all; {} test examples{}\n",
                           shares.size(), smallest->examples, largest->examples, all, data.test()->size(),
                           data.source().held_out ? ", held out" : "");
}

void check_output(const Options& options, const std::string& file) {
  const std::string chosen = "--out = " + file + ": ", &name = options.text("data.dataset");
  if (image_format_of(file) || file.ends_with(".safetensors")) return;
  if (!file.ends_with(".json"))
    throw ConfigError(chosen + "expected a name that ends in .svg, .png, .pdf, .json or .safetensors");
  if (name == "digits" || name == "shakespeare")
    throw ConfigError(chosen + "data.dataset = " + name +
                      " has no file of single examples, so there are no indices");
  if (options.real("data.validation_fraction") > 0)
    throw ConfigError(
        chosen + "the file has the test examples; give data.validation_fraction to the run that reads it");
}

}  // namespace

int partition_command(const CommandLine& line) {
  Options options = line.options;
  choose_dataset(options);
  const std::vector<std::string> outputs =
      line.extra.contains("out") ? line.all_extra.at("out") : std::vector<std::string>();
  for (const std::string& file : outputs) check_output(options, file);
  // Read the data as a new run does, since a split by content depends on the values that are read.
  InitialScale::of(options).take_as_constants(options);
  choose_shape(options);
  withdraw_guesses_of_data(options, RunsIn::simulation);
  const std::unique_ptr<FederatedData> data =
      make_dataset(options, DataUser::all_clients, /*is_new_run=*/true);
  const bool is_private = is_private_run(options);
  if (is_private)
    log_warning("epsilon does not cover these sizes, classes and indices; keep them as secret as the data");
  const std::vector<std::string> class_names = names_of_classes(options, data->shape());
  const std::vector<ClientShare> shares = shares_of(*data, !class_names.empty());
  if (line.verbosity >= 0) {
    print_shares(shares, class_names);
    print_totals(shares, *data);
  }
  for (const std::string& file : line.dry_run ? std::vector<std::string>() : outputs) {
    const Readers readers = is_private ? Readers::owner : Readers::by_umask;
    if (const auto format = image_format_of(file)) {
      write_atomically(file, partition_picture(shares, class_names, *format), readers);
    } else if (file.ends_with(".json")) {
      write_atomically(file, to_json(partition_of(*data)), readers);
    } else {
      if (scales_together(options)) measure_shared_scale(options, *data);
      write_examples(file, *data, evaluates_at_clients(options), readers);
    }
  }
  return 0;
}

}  // namespace gossamer
