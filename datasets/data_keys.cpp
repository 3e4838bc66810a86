// The settings that all data sets share, kept apart from the readers, which a configuration does not need.
#include "core/settings/run_kind.h"
#include "datasets/arrays/array_options.h"
#include "datasets/data_options.h"
#include "datasets/partitions/partition.h"
#include "datasets/preparation/normalised.h"
#include "datasets/preparation/shared_scale.h"
#include "datasets/splits/content_split.h"
#include "datasets/splits/shared_examples.h"
#include "datasets/splits/tested_classes.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

void add_checksum_option(OptionSchema& schema) {
  schema.add(
      text_option("data.checksum", "",
                  "written into the config.ini of a run without privacy, so that it is not resumed with "
                  "other examples; new: with data.split = site, resume although rows were added or removed")
          .local()
          .in(Mode::inputs));
}

void add_split_option(OptionSchema& schema) {
  schema.add(text_option("data.split", "auto",
                         "how examples are assigned to the test set and to clients. position: by their "
                         "order, with exact sizes; content (private runs only): each example independently; "
                         "site: each independently, and a simulated site is split, filled and scaled like a "
                         "real one; auto: content in a private run, else position")
                 .one_of({"auto", "position", "content", "site"})
                 .newer()
                 .in(Mode::inputs));
}

void add_column_options(OptionSchema& schema) {
  schema.add(
      text_option("data.label", "",
                  "csv, or a table of pictures: the label column, by its name or its number from 1; empty: "
                  "the one named "
                  "label, class or target, else the last one apart from data.drop and data.client_column")
          .local()
          .by_default()
          .in(Mode::inputs));
  schema.add(
      text_option(
          "data.client_column", "",
          "csv, or a table of pictures: the column that names each row's client, by its name or number")
          .local()
          .by_default()
          .in(Mode::inputs));
  schema.add(
      text_option("data.offsets", "",
                  "subtracted from columns in 64 bits, before all else, so that large numbers keep their "
                  "differences: time=1.7e9,data.label=1e7; if not set, as standardized data needs")
          .newer()
          .shared()
          .in(Mode::inputs));
}

void add_array_options(OptionSchema& schema) {
  schema.add(text_option("data.inputs", "x",
                         "npy: the arrays NAME_train and NAME_test that are the inputs, in the order of "
                         "forward() of model.file, separated by commas")
                 .newer()
                 .by_default()
                 .in(Mode::built_in | Mode::split));
  schema.add(integer_option("data.ignore_index", kIgnoredLabel,
                            "with data.target = classes or multi_label: a label that counts in no loss and "
                            "no metric, such as that of padding")
                 .at_least(-kLargestExactInteger)
                 .at_most(kLargestExactInteger)
                 .newer()
                 .in(Mode::built_in | Mode::split));
  schema.add(text_option("data.target_shape", "",
                         "like data.features, if the target of an example is an array: its extents, such as "
                         "14 or height,width")
                 .local()
                 .in(Mode::built_in | Mode::split));
}

}  // namespace

bool has_class_arrays(const Options& options) {
  return options.text("data.target") == "classes" || options.text("data.target") == "multi_label";
}

void add_shared_scale_options(OptionSchema& schema) {
  schema.add(text_option("data.shared_scale", "",
                         "with data.standardize = shared: mean/deviation of each feature and, with "
                         "data.standardize_target, of the target, separated by commas; replaces the clients' "
                         "statistics; the run's config.ini records them")
                 .local()
                 .in(Mode::built_in | Mode::split));
}

void add_missing_options(OptionSchema& schema) {
  schema.add(
      text_option("data.missing", "refuse",
                  "missing values of csv and npy data: refuse the file; replace them by the mean of their "
                  "feature over the training examples; or drop their examples")
          .one_of({"refuse", "mean", "drop"})
          .newer()
          .in(Mode::inputs));
  schema.add(
      text_option("data.fill", "",
                  "with data.missing = mean: replaces missing values, one number or one for each feature "
                  "with commas between them; empty: the means, which the run's config.ini then has")
          .local()
          .by_default()
          .in(Mode::inputs));
  schema.add(
      text_option(
          "data.measured_fill", "",
          "set by Gossamer: the value of data.fill if it was measured, and so is not sent to the sites")
          .local()
          .in(Mode::inputs));
  schema.add(text_option(
                 "data.derived", "",
                 "set by Gossamer: the settings that gossamer init or an earlier run may have taken "
                 "from the examples, and that a private run needs as flags; give it empty if they are public")
                 .local()
                 .in(Mode::inputs));
}

void add_shared_data_options(OptionSchema& schema) {
  schema.add(
      real_option("data.shared_fraction", 0, "part of each client's training examples that all clients have")
          .at_least(0)
          .at_most(1)
          .newer()
          .in(Mode::inputs));
}

void add_tested_classes_option(OptionSchema& schema) {
  schema.add(text_option("data.client_test", "all",
                         "with server.evaluate = clients, each client tests on its part of the test set "
                         "(all), or only on the examples of that part whose classes it trains on (classes)")
                 .one_of({"all", "classes"})
                 .newer()
                 .in(Mode::built_in | Mode::split));
}

void add_normalisation_options(OptionSchema& schema) {
  schema.add(text_option("data.mean", "0",
                         "subtracted from the inputs (pixels lie between 0 and 1): one number, or one per "
                         "channel or column, separated by commas")
                 .newer()
                 .shared()
                 .in(Mode::inputs));
  schema.add(text_option("data.deviation", "1",
                         "divides the inputs after data.mean is subtracted; given like data.mean")
                 .newer()
                 .shared()
                 .in(Mode::inputs));
}

void add_data_options(OptionSchema& schema) {
  schema.add(text_option("data.path", "",
                         "folder (csv, npy, pictures, shakespeare, tokens: or file) of the data; empty: "
                         "$GOSSAMER_DATA/<dataset>, "
                         "else ./data/<dataset>")
                 .path(FileUse::input)
                 .in(Mode::inputs));
  schema.add(
      text_option("data.test_path", "",
                  "csv, pictures, tokens: the test examples, in place of a held-out part; a folder of tables "
                  "has one per site, named like its training file")
          .local()
          .path(FileUse::input)
          .in(Mode::inputs));
  schema.add(integer_option(
                 "data.clients", 100,
                 "number of clients; if not set, shakespeare with data.partition = natural has one per role")
                 .at_least(1)
                 .at_most(1e8)
                 .in(Mode::common | Mode::data_parallel));
  schema.add(flag_option("data.own", false,
                         "gossamer client: data.path holds this client's own data, so it trains on all of it "
                         "but the held-out part, not on one partition")
                 .newer()
                 .in(Mode::federated));
  schema.add(
      flag_option("data.pooled", false,
                  "with data.own, for the server and each client: data.path holds the data of all sites, "
                  "which is divided as in a simulation")
          .local()
          .in(Mode::inputs));
  schema.add(real_option("data.test_fraction", 0.2,
                         "part of the examples held out for testing, where the data has no test examples")
                 .above(0)
                 .at_most(0.9)
                 .newer()
                 .in(Mode::inputs));
  schema.add(
      integer_option(
          "data.reader_version", 3,
          "a resumed run keeps its own. 2: no client_test, classes or folders of sites among images, and "
          "a client may be -1; 1: also, only x_test has test arrays, and a .bin file of tokens has no header")
          .at_least(1)
          .at_most(3)
          .local()
          .shared()
          .in(Mode::inputs));
  schema.add(real_option("data.validation_fraction", 0,
                         "fraction of the training examples held out as a validation set, which is evaluated "
                         "in place of the test set; digits: examples of further writers")
                 .at_least(0)
                 .at_most(0.9)
                 .newer()
                 .in(Mode::inputs));
  schema.add(flag_option("data.standardize", false,
                         "scales each feature to mean 0 and standard deviation 1 over the training examples. "
                         "With data.own, true uses each site's own statistics, and shared those of all "
                         "sites, which the server computes from their sums before the first round")
                 .one_of({"shared"})
                 .newer()
                 .in(Mode::inputs));
  schema.add(flag_option("data.standardize_target", false,
                         "with data.target = number: also scales the target for training, over all sites if "
                         "data.standardize = shared; metrics and predictions keep the file's unit")
                 .newer()
                 .in(Mode::inputs));
  add_shared_scale_options(schema);
  add_checksum_option(schema);
  add_split_option(schema);
  add_missing_options(schema);
  schema.add(text_option("data.target", "class",
                         "the target of csv and npy data: one class per example, or a number (regression); "
                         "npy also allows several numbers, classes (one per pixel or token) and multi_label "
                         "(0 or 1 for each of several labels)")
                 .one_of({"class", "number", "classes", "multi_label"})
                 .newer()
                 .in(Mode::inputs));
  add_array_options(schema);
  add_column_options(schema);
  schema.add(
      text_option("data.classes", "",
                  "number of classes, or their names in the order of their numbers, separated by commas; "
                  "empty: the largest label + 1")
          .newer()
          .shared()
          .in(Mode::inputs));
  schema.add(
      text_option("data.features", "",
                  "gossamer server with data.own, if it evaluates nothing itself and so has no data: the "
                  "number of features, or channels,height,width; for npy with the type, and several "
                  "data.inputs joined by +, as in 128:integers+128:flags")
          .local()
          .in(Mode::inputs));
  add_methods(schema, partitions().describe(), Mode::inputs);
  schema.add(
      text_option("data.partition_file", "",
                  "a JSON file with the indices of each client's examples, as gossamer partition writes it; "
                  "it replaces data.partition and data.clients")
          .local()
          .path(FileUse::input)
          .in(Mode::inputs));
  OptionSpec shards = integer_option("data.shards_per_client", 2, "shards per client").at_least(1);
  shards.choosers = {"data.partition"};
  shards.method = "shards";
  schema.add(std::move(shards));
  schema.add(
      real_option("data.alpha", 0.5, "Dirichlet parameter of dirichlet and quantity_skew; smaller: more skew")
          .at_least(0.001)
          .at_most(1e6)
          .in(Mode::inputs));
  add_shared_data_options(schema);
  add_tested_classes_option(schema);
  add_normalisation_options(schema);
}

bool splits_by_content(const Options& options) {
  return (options.schema().find("data.split") != nullptr && options.text("data.split") == "content") ||
         (splits_by_site(options) && is_private_run(options));
}

bool splits_by_site(const Options& options) {
  return options.schema().find("data.split") != nullptr && options.text("data.split") == "site";
}

}  // namespace gossamer
