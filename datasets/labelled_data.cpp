#include "datasets/labelled_data.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/checks/data_changes.h"
#include "datasets/data_options.h"
#include "datasets/example_sets.h"
#include "datasets/on_demand/file_examples.h"
#include "datasets/partitions/partition.h"
#include "datasets/partitions/partition_file.h"
#include "datasets/preparation/shared_scale.h"
#include "datasets/splits/content_split.h"
#include "datasets/splits/file_split.h"
#include "datasets/splits/held_out.h"
#include "datasets/splits/sites_data.h"
#include "datasets/tables/missing.h"
#include "datasets/tables/table_reading.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kDealt = 2;  // the random stream that assigns examples to clients by content

Division divide_by_content(const Partition& partition, const PartitionTask& task,
                           const LabelledExamples& examples) {
  if (partition.one_source() || (task.clients == 1 && task.examples > 0)) return partition.divide(task);
  if (task.clients > 1) check_enough(task);
  std::vector<std::vector<std::uint32_t>> lists(static_cast<std::size_t>(task.clients));
  if (task.examples == 0) return Division(lists);
  const std::vector<std::size_t> clients =
      partition.assign(task, uniform_draws_by_content(examples, false, task.seed, kDealt));
  for (std::uint32_t i = 0; i < clients.size(); ++i) lists[clients[i]].push_back(i);
  return Division(lists);
}

void drop_empty_owners(LabelledExamples& examples) {
  std::vector<bool> stays;
  for (const std::int64_t count : examples_per_owner(examples.owners)) stays.push_back(count > 0);
  keep_examples_of_owners(examples, stays);
}

void log_missing_values(const Options& options, const ExampleSet& train, const ExampleSet& test) {
  if (train.is_on_demand() || test.is_on_demand()) return;
  const MissingCount in_train = count_missing(train), in_test = count_missing(test);
  const std::int64_t missing = in_train.values + in_test.values;
  if (missing == 0) return;
  const std::int64_t values = in_train.all_values + in_test.all_values;
  log_info("data.missing = mean: " + std::to_string(missing) + " of " + std::to_string(values) +
           " values are missing and replaced by " +
           (!options.text("data.fill").empty() ? "data.fill"
            : fills_together(options)          ? "the means of their features over all clients"
                                               : "the means of their features"));
}

// Returns the number of clients under the natural partition: all owners, or the data.clients owners with the
// largest `counts`.
std::int64_t choose_owners_as_clients(const Options& options, const std::string& dataset,
                                      LabelledExamples& examples, const std::vector<std::int64_t>& counts) {
  const auto owners = static_cast<std::int64_t>(counts.size());
  if (!options.given("data.clients")) return owners;
  const std::int64_t wanted = options.integer("data.clients");
  if (wanted > owners)
    throw ConfigError("data.clients = " + std::to_string(wanted) + ": " + dataset + " has examples of " +
                      std::to_string(owners) + " clients, so at most that many; leave it out for all");
  if (wanted == owners) return wanted;
  std::vector<std::uint32_t> order = all_indices(owners);
  std::ranges::stable_sort(order, std::greater{}, [&](std::uint32_t owner) { return counts[owner]; });
  std::vector<bool> stays(counts.size());
  for (std::size_t i = 0; std::cmp_less(i, wanted); ++i) stays[order[i]] = true;
  const std::int64_t before = examples.set->size();
  keep_examples_of_owners(examples, stays);
  const std::string rows = ", with " + std::to_string(before - examples.set->size()) + " of " +
                           std::to_string(before) + " training examples";
  log_warning("data.clients = " + std::to_string(wanted) + ": " + std::to_string(owners - wanted) + " of " +
              std::to_string(owners) + " clients of the data are left out" +
              (is_private_run(options) ? "" : rows) + "; without that setting all take part");
  return wanted;
}

// Returns the client of each test example, by its owner's name; empty if none belongs to a client.
std::vector<std::int32_t> test_example_clients(const LabelledExamples& train, const LabelledExamples& test) {
  std::map<std::string_view, std::int32_t> numbers;
  for (const std::string& name : train.owner_names)
    numbers.emplace(name, static_cast<std::int32_t>(numbers.size()));
  std::vector<std::int32_t> clients;
  for (const std::int32_t owner : test.owners) {
    const auto found = numbers.find(test.owner_names[static_cast<std::size_t>(owner)]);
    clients.push_back(found == numbers.end() ? -1 : found->second);
  }
  if (std::ranges::all_of(clients, [](std::int32_t client) { return client < 0; })) clients.clear();
  return clients;
}

Division divide_training_examples(const Options& options, const std::string& dataset,
                                  const Partition& partition, const LabelledExamples& train,
                                  std::int64_t clients) {
  PartitionTask task;
  task.clients = clients;
  task.dataset = dataset;
  task.examples = train.set->size();
  task.classes = train.set->shape().classes;
  if (!train.set->shape().has_numbers()) task.labels = train.labels;
  task.owners = train.owners;
  task.seed = static_cast<std::uint64_t>(options.integer("run.seed"));
  // With data.split = site, a single client keeps the order of its file, as a natural client does.
  if (splits_by_site(options) && clients == 1 && !partition.one_source())
    return Division(std::vector<std::vector<std::uint32_t>>{all_indices(task.examples)});
  const bool by_content = splits_by_content(options) || splits_by_site(options);
  return by_content ? divide_by_content(partition, task, train) : partition.divide(task);
}

// Returns whether a site alone would compute fill values or a scale from its own examples.
bool computes_own_statistics(const Options& options) {
  if (scales_together(options)) return false;
  return options.flag("data.standardize") || options.flag("data.standardize_target") ||
         (missing_rule(options) == MissingRule::mean && options.text("data.fill").empty());
}

std::vector<Preparation> preparations_per_client(const Options& options, const LabelledExamples& train,
                                                 const Division& division, const Preparation& of_all) {
  std::vector<Preparation> own;
  for (ClientId client = 0; client < division.clients(); ++client) {
    const auto rows = division.of(client);
    own.push_back(rows.empty()
                      ? of_all
                      : measure_preparation(options, train.owner_names[static_cast<std::size_t>(client)],
                                            pick(train.set, {rows.begin(), rows.end()})));
  }
  return own;
}

void warn_of_empty_clients(const Division& division) {
  std::int64_t empty = 0;
  for (ClientId client = 0; client < division.clients(); ++client)
    empty += division.of(client).empty() ? 1 : 0;
  if (empty > 0)
    log_warning("data.split = site: " + std::to_string(empty) + " of " + std::to_string(division.clients()) +
                " clients have no example left to train on; data.split = position leaves each at least one");
}

void log_sites(const std::vector<std::string>& names) {
  constexpr std::size_t kMostListed = 20;
  if (names.size() < 2 || names.size() > kMostListed) return;
  std::vector<std::string> entries;
  entries.reserve(names.size());
  for (const std::string& name : names) entries.push_back(std::to_string(entries.size()) + " " + name);
  log_info("client.id of each site: " + joined(entries));
}

}  // namespace

std::unique_ptr<FederatedData> divide_labelled(const Options& options, const std::string& dataset,
                                               LabelledExamples train,
                                               std::shared_ptr<const ExampleSet> test) {
  return divide_among_owners(options, dataset, std::move(train), {std::move(test), {}});
}

std::unique_ptr<FederatedData> divide_among_owners(const Options& options, const std::string& dataset,
                                                   LabelledExamples train, LabelledExamples test,
                                                   DataSource source) {
  const std::unique_ptr<Partition> partition = partitions().make(options);
  const std::optional<PartitionFile> file = read_partition_file(options);
  const bool natural = partition->one_source() && (file || !train.owners.empty());
  const bool by_site = splits_by_site(options);
  const bool by_content = by_site || splits_by_content(options);
  const bool validates = options.real("data.validation_fraction") > 0;
  SiteFacts facts{std::move(source)};
  facts.source.checksum = checksum_of_examples(train, test.set.get());
  if (file) facts.source.checksum = *facts.source.checksum ^ checksum_of(to_json(*file));
  const bool holds_out = test.set == nullptr || (file && file->held_out);
  facts.source.held_out |= holds_out || validates;
  facts.source.kind = train.set->shape().kind;
  if (train.set->is_on_demand()) {
    facts.source.passes = train.set->origin(0).files->passes();
    facts.source.passes->check(*facts.source.checksum);
  }
  // Read all examples now: the time of a later failure would reveal when an example was drawn.
  for (const auto& examples : {train.set, test.set}) {
    if (examples && is_private_run(options)) check_readable(*examples);
  }

  if (by_content) number_owners_by_name(train);
  if (by_site) train.names_decide = false;  // the split must not depend on the name of a site's file
  // In a split by content all owners count alike, so that no example decides which owners become clients.
  const std::vector<std::int64_t> alike(examples_per_owner(train.owners).size(), 1);
  bool has_names = !train.owner_names.empty();
  if (!has_names) {
    train.names_decide = false;
    for (std::size_t i = 0; i < alike.size(); ++i) train.owner_names.push_back(std::to_string(i));
  }
  if (missing_rule(options) == MissingRule::drop) {
    drop_incomplete_examples(dataset, "", train);
    if (!by_content) drop_empty_owners(train);
    if (test.set) drop_incomplete_examples(dataset, "test ", test);
  }
  // Clients that a file has made up share their statistics, as those of any other partition do.
  const bool are_sites = natural && (!file || (has_names && names_owners(*file, train)));
  if (file) {
    divide_by_file(options, *file, train, test);
    has_names = are_sites || !has_plain_ids(*file);
  }
  if (!test.set) test = hold_out(options, dataset, HoldOutPurpose::testing, natural, train);
  if (validates) test = hold_out(options, dataset, HoldOutPurpose::validation, natural, train);
  const std::int64_t clients =
      file      ? std::ssize(train.owner_names)
      : natural ? choose_owners_as_clients(options, dataset, train,
                                           by_content ? alike : examples_per_owner(train.owners))
                : options.integer("data.clients");

  if (natural) {
    train.owner_names.resize(static_cast<std::size_t>(clients));
    facts.test_clients = test_example_clients(train, test);
    if (has_names) facts.names = train.owner_names;
    if (facts.test_clients.empty() && !facts.source.held_out)
      log_info("the test examples are not those of the clients; if clients evaluate, each takes a slice");
    if (by_site && !is_private_run(options)) log_sites(facts.names);
  } else if (options.flag("data.own") && clients == 1) {
    facts.names = {has_names && train.owner_names.size() == 1 ? train.owner_names.front()
                                                              : site_name(data_path(options, dataset))};
  }
  const Options scaling = with_needed_scales(options, train.set);
  facts.preparation = measure_preparation(scaling, dataset, train.set);
  if (missing_rule(options) == MissingRule::mean) log_missing_values(options, *train.set, *test.set);
  warn_of_unscaled_data(scaling, train.set);
  Division division = divide_training_examples(options, dataset, *partition, train, clients);
  if (by_site && !file && !is_private_run(options)) warn_of_empty_clients(division);
  if (by_site && are_sites && computes_own_statistics(options)) {
    facts.own = preparations_per_client(options, train, division, facts.preparation);
    facts.plain_test = test.set;
  } else {
    train.set = prepared(std::move(train.set), facts.preparation);
  }
  auto data = std::make_unique<DividedData>(std::move(train.set), prepared(test.set, facts.preparation),
                                            std::move(division));
  facts.source.places = std::make_shared<const ExamplePlaces>(
      data->division(), std::move(train.places), std::move(test.places), facts.test_clients, holds_out);
  return with_site_facts(std::move(data), std::move(facts));
}

}  // namespace gossamer
