#include "datasets/descriptions.h"
#include "core/settings/added_methods.h"
#include "datasets/arrays/emnist_splits.h"
#include "datasets/methods.h"

namespace gossamer {

std::vector<std::string> emnist_splits() {
  std::vector<std::string> names;
  names.reserve(kEmnistSplits.size());
  for (const EmnistSplit& split : kEmnistSplits) names.emplace_back(split.name);
  return names;
}

namespace {

MethodGroup built_in_datasets() {
  return {
      "datasets",
      "data.dataset",
      "digits",
      "the data set",
      {
          {"digits",
           "28 x 28 synthetic digits, generated on demand; with data.partition = natural a client is a "
           "writer",
           "",
           {integer_option("data.digits.samples_per_client", 60,
                           "synthetic training digits per client, on average")
                .at_least(1)
                .at_most(1'000'000),
            integer_option("data.digits.test_samples", 2000,
                           "synthetic test digits, by writers who are not clients")
                .at_least(1)
                .at_most(1'000'000)}},
          {"mnist",
           "28 x 28 handwritten digits, IDX files (plain or .gz)",
           "LeCun, Bottou, Bengio, Haffner, Gradient-based learning applied to document recognition, 1998",
           {}},
          {"fashion_mnist",
           "28 x 28 images of clothing, IDX files (plain or .gz)",
           "Xiao, Rasul, Vollgraf, Fashion-MNIST, 2017",
           {}},
          {"emnist",
           "28 x 28 handwritten letters and digits, IDX files (plain or .gz)",
           "Cohen, Afshar, Tapson, van Schaik, EMNIST: extending MNIST to handwritten letters, 2017",
           {text_option("data.emnist.split", "balanced",
                        "the EMNIST split; these have 47, 62, 47, 26, 10 and 10 classes")
                .one_of(emnist_splits())
                .newer()}},
          {"cifar10",
           "32 x 32 colour images of 10 classes, binary batches",
           "Krizhevsky, Learning multiple layers of features from tiny images, 2009",
           {}},
          {"shakespeare",
           "next-character prediction on plays; a client is a speaking role with data.partition = natural",
           "McMahan et al., Communication-efficient learning of deep networks from decentralized data, 2017",
           {integer_option("data.shakespeare.window", 80, "characters in a training example")
                .at_least(1)
                .at_most(10'000)}},
          {"csv",
           "rows of numbers and categories, and a class",
           "",
           {real_option("data.csv.test_fraction", 0.2, "another name of data.test_fraction")
                .above(0)
                .at_most(0.9),
            text_option("data.merge_classes", "",
                        "merges the labels of the files into classes, in place of data.classes: "
                        "healthy=0,disease=1+2+3+4")
                .newer()
                .shared(),
            text_option("data.columns", "",
                        "columns with features in their order, separated by commas: NAME, or "
                        "NAME=CATEGORY|CATEGORY for one feature per category; empty: all other columns (with "
                        "data.own in the order of their names) and their categories")
                .newer()
                .shared(),
            text_option(
                "data.categorical", "",
                "columns to treat as categorical although they look numeric or have very many different "
                "strings: names or numbers, separated by commas; columns of words are detected")
                .local()
                .by_default(),
            text_option("data.drop", "",
                        "columns to ignore: names or numbers, separated by commas; an unnamed column of row "
                        "numbers is ignored automatically")
                .local()
                .by_default()}},
          {"npy", "NumPy arrays x_train, y_train, x_test and y_test, in .npy files or one .npz", "", {}},
          {"leaf",
           "JSON files of LEAF in the folders train and test: numbers (FEMNIST, synthetic) or text "
           "(Shakespeare); a client is a user with data.partition = natural",
           "Caldas et al., LEAF: a benchmark for federated settings, 2018",
           {}},
          {"pictures",
           "images in one folder per class, optionally inside the folders train and test or those of sites; "
           "or a table of their paths and labels",
           "",
           {integer_option("data.pictures.size", 0,
                           "images are resized to this width and height; 0: all must have the same size")
                .at_least(0)
                .at_most(4096)
                .newer(),
            text_option(
                "data.pictures.scaler", "auto",
                "the code that resizes images, whose results differ in their rounding; auto: that of the "
                "resumed run, else fast")
                .one_of({"auto", "stb", "fast"})
                .newer(),
            text_option("data.pictures.channels", "auto",
                        "1: grey; 3: colour; auto: colour if any training image has it")
                .one_of({"auto", "1", "3"})
                .local()
                .by_default(),
            real_option(
                "data.pictures.crop", 0,
                "centre crop: images keep their proportions, and a square of this fraction of the shorter "
                "side is used; 0: they are stretched; if not set, 0.875 with client.random_resized_crop")
                .at_least(0)
                .at_most(1)
                .newer(),
            real_option("data.pictures.cache_mb", -1,
                        "memory for the decoded images of a large set, per process, in 10^6 bytes; -1: the "
                        "ranks of a machine share a quarter of its memory")
                .at_least(-1)
                .at_most(1e9)
                .local()}},
          {"tokens",
           "next-token prediction on a flat .npy or .bin file, or on a folder with train and val files",
           "",
           {integer_option("data.tokens.window", 256, "tokens in a training example")
                .at_least(2)
                .at_most(1 << 20)
                .newer(),
            text_option("data.tokens.type", "auto",
                        "the type of the tokens in a .bin file, little-endian; a .npy file states its own")
                .one_of({"auto", "uint8", "uint16", "uint32", "int32", "int64"})
                .local()
                .by_default()}},
      }};
}

}  // namespace

MethodGroup dataset_descriptions() { return with_added(built_in_datasets()); }

}  // namespace gossamer
