set(sources
  buffers.cpp
  checkpoint.cpp
  checksum.cpp
  system/control_groups.cpp
  notes/feature_sums.cpp
  files.cpp
  floats.cpp
  formulas/apply.cpp
  settings/ini.cpp
  settings/key_hint.cpp
  layout.cpp
  logging.cpp
  system/memory.cpp
  system/spare_cores.cpp
  metrics/metrics.cpp
  notes/notes.cpp
  options.cpp
  system/processors.cpp
  text/plain_text.cpp
  progress.cpp
  registry.cpp
  rng.cpp
  run_folder.cpp
  shard_plan.cpp
  text/text.cpp
  tuning.cpp
  vectors.cpp
  system/launcher.cpp
  system/folder_lock.cpp
  settings/not_covered.cpp
  metrics/class_scores.cpp
  evaluator.cpp
  metrics/event_file.cpp
  system/input_memory.cpp
  metrics/measures.cpp
  text/printable.cpp
  metrics/run_recorder.cpp
  tensors/safetensors.cpp
  metrics/row_bins.cpp
  metrics/score_histogram.cpp
  metrics/site_curves.cpp
  metrics/site_report.cpp
  settings/key_scope.cpp
  metrics/named_metrics.cpp
  tensors/tensor_type.cpp
  settings/config_file.cpp
  settings/course.cpp
  settings/stored_values.cpp
  settings/listing.cpp
  tensors/value_range.cpp
  tensors/mask.cpp
  settings/pruning_plan.cpp
  system/file_mapping.cpp
  metrics/followed_metric.cpp
  metrics/metric_reductions.cpp
  byte_source.cpp
  tensors/narrow_form.cpp
  cohort/client_sizes.cpp
  cohort/turn_list.cpp
  metrics/stopwatch.cpp
  settings/added_methods.cpp
  settings/sync_kind.cpp
  optimizers/adadelta.cpp optimizers/adagrad.cpp optimizers/adam.cpp optimizers/adamax.cpp
  optimizers/amsgrad.cpp optimizers/learning_rate.cpp optimizers/nadam.cpp optimizers/registry.cpp
  optimizers/rmsprop.cpp optimizers/selective_decay.cpp optimizers/sgd.cpp)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|AMD64)$")
  list(APPEND sources checksum_avx2.cpp)
  set_source_files_properties(checksum_avx2.cpp PROPERTIES COMPILE_OPTIONS "-mavx2;${GOSSAMER_OPTIMISE_KERNELS}"
                                                           SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
  set_source_files_properties(checksum.cpp PROPERTIES COMPILE_DEFINITIONS GOSSAMER_CHECKSUM_AVX2
                                                      SKIP_UNITY_BUILD_INCLUSION ON)
endif()

gossamer_library(gossamer_core
  SOURCES ${sources}
  PACKAGES PkgConfig::SODIUM PkgConfig::XXHASH PkgConfig::UTF8PROC nlohmann_json::nlohmann_json)
target_link_libraries(gossamer_core PRIVATE spdlog::spdlog Iconv::Iconv)
