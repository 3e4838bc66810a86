# For client/CMakeLists.txt, without client/ before the names.
# Keys and rules of the clients' methods, and what these call: neither libtorch nor a reader of data sets.
gossamer_library(gossamer_descriptions
  SOURCES client/attacks/descriptions.cpp client/models/descriptions.cpp
          client/datasets/data_keys.cpp client/datasets/descriptions.cpp client/datasets/scale_text.cpp client/datasets/table_text.cpp
          client/datasets/partition.cpp client/datasets/partition_dirichlet.cpp client/datasets/partition_iid.cpp
          client/datasets/partition_natural.cpp client/datasets/partition_quantity_skew.cpp client/datasets/partition_shards.cpp
          client/optimizers/adagrad.cpp client/optimizers/adam.cpp client/optimizers/adamw.cpp client/optimizers/registry.cpp
          client/optimizers/rmsprop.cpp client/optimizers/sgd.cpp
          client/trainers/algorithm_rules.cpp client/trainers/client_options.cpp client/trainers/descriptions.cpp
          client/trainers/elastic_rules.cpp client/trainers/learning_rate.cpp client/trainers/presets.cpp
          client/trainers/training_checks.cpp client/trainers/vectors.cpp
  LINKS gossamer_core gossamer_compression gossamer_comms)
# Loops over floats: roots that need not set errno can be vectorised.
set_source_files_properties(client/optimizers/adagrad.cpp client/optimizers/adam.cpp client/optimizers/rmsprop.cpp
  client/optimizers/sgd.cpp client/trainers/vectors.cpp PROPERTIES COMPILE_OPTIONS -fno-math-errno)
