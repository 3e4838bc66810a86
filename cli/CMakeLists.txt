if(NOT GOSSAMER_WITH_TORCH)
  return()
endif()

include(GossamerPage)

set(sources
  account.cpp
  bench/bench.cpp
  command_line.cpp
  help/completion.cpp
  run/dry_run.cpp
  evaluate.cpp
  federation.cpp
  run/examples_file.cpp
  run/initial_model.cpp
  list.cpp
  help/man_page.cpp
  help/usage.cpp
  help/version.cpp
  partition.cpp
  pca.cpp
  peers.cpp
  picture.cpp
  plot.cpp
  prediction/array_predictions.cpp
  prediction/predict.cpp
  run/notices.cpp
  run/trained_start.cpp
  program.cpp
  run/program_run.cpp
  run/seeds.cpp
  simulate.cpp
  stop_signal.cpp
  command_table.cpp
  failure.cpp
  run/model_files.cpp
  prediction/saved_model.cpp
  prediction/test_sets.cpp
  drawing/axis_ranges.cpp
  drawing/figure.cpp
  drawing/label_text.cpp
  drawing/panels.cpp
  drawing/partition_picture.cpp
  drawing/plot_fields.cpp
  drawing/report_page.cpp
  init/column_roles.cpp
  init/command.cpp
  init/data_settings.cpp
  init/draft.cpp
  init/module_trial.cpp
  init/private_settings.cpp
  init/public_columns.cpp
  init/table_profile.cpp
  init/table_settings.cpp
  init/training_settings.cpp
  experiment/catalogue.cpp
  experiment/checks.cpp
  experiment/child.cpp
  experiment/claims.cpp
  experiment/command.cpp
  experiment/common_settings.cpp
  experiment/directions.cpp
  experiment/expression.cpp
  experiment/file.cpp
  experiment/measure.cpp
  experiment/notes.cpp
  experiment/output.cpp
  experiment/pictures.cpp
  experiment/plan.cpp
  experiment/results.cpp
  experiment/scheduler.cpp
  experiment/scripts.cpp
  experiment/selection.cpp
  experiment/store.cpp
  experiment/tables.cpp
  experiment/words.cpp
  run/teacher_setup.cpp
  run/initial_scale.cpp
  run/blas_watchdog.cpp)
if(GOSSAMER_HAVE_MPI)
  list(APPEND sources train.cpp train_peers.cpp run/shared_evaluation.cpp run/job_log.cpp)
endif()
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND sources client.cpp fleet/keygen.cpp fleet/many_clients.cpp fleet/second_server.cpp fleet/site_commands.cpp server.cpp
                      fleet/status_page.cpp fleet/status_server.cpp fleet/site_model.cpp fleet/site_setup.cpp
                      fleet/table_doubts.cpp
                      fleet/standby.cpp zmq_peers.cpp fleet/status_chart.cpp)
endif()

list(APPEND sources drawing/timeline_picture.cpp stages/pipelines.cpp stages/program_stages.cpp)

list(APPEND sources export/directions_file.cpp export/export.cpp export/export_report.cpp)
list(APPEND sources stages/split_run.cpp stages/early_exit.cpp stages/cut_prediction.cpp stages/exits.cpp)
if(GOSSAMER_HAVE_MPI)
  list(APPEND sources stages/split_ranks.cpp)
endif()
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND sources stages/edge.cpp)
endif()
list(APPEND sources added/added_strategy.cpp added/app_settings.cpp added/dataset_examples.cpp added/exchange_methods.cpp
                    added/loop_trainer.cpp added/module_model.cpp added/module_tensors.cpp
                    added/test_overlap.cpp added/thread_generator.cpp)

# The program is a library that the executable opens once it has settled the environment (load.cpp).
gossamer_library(gossamer_cli SHARED SETUP
  SOURCES ${sources}
  LINKS gossamer_core gossamer_models gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets
        gossamer_client gossamer_server gossamer_peers gossamer_peer_process gossamer_simulation
        gossamer_engine gossamer_data_defaults gossamer_export gossamer_split
  PACKAGES Boost::program_options gossamer_page_files ${CMAKE_DL_LIBS})
set_source_files_properties(bench/bench.cpp fleet/status_server.cpp help/version.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
foreach(part HAVE_MPI HAVE_ZMQ HAVE_CUDA HAVE_ONNX WITH_BENCHMARKS)
  string(REGEX REPLACE "^(HAVE|WITH)" GOSSAMER_BUILT name ${part})
  set_property(SOURCE help/version.cpp APPEND PROPERTY COMPILE_DEFINITIONS "${name}=$<IF:$<BOOL:${GOSSAMER_${part}}>,true,false>")
endforeach()
if(GOSSAMER_SANITIZE MATCHES thread)  # as in comms/web
  set_source_files_properties(fleet/status_server.cpp PROPERTIES COMPILE_DEFINITIONS BOOST_ASIO_DISABLE_FENCED_BLOCK)
endif()
if(NOT GOSSAMER_SANITIZE)
  target_link_options(gossamer_cli PRIVATE -Wl,-Bsymbolic-functions)  # its calls of itself go past the linker's table
  target_link_options(gossamer_cli PRIVATE -Wl,--no-undefined)
endif()
target_compile_definitions(gossamer_cli PRIVATE GOSSAMER_VERSION="${PROJECT_VERSION}")
if(GOSSAMER_CONDA)
  target_compile_definitions(gossamer_cli PRIVATE GOSSAMER_GNUPLOT="${GOSSAMER_CONDA}/bin/gnuplot")
endif()
set_target_properties(gossamer_cli PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
cmake_path(GET GOSSAMER_TORCH_LOCATION PARENT_PATH torch_folder)
if(torch_folder MATCHES "^/usr/lib(/${CMAKE_LIBRARY_ARCHITECTURE})?$" OR CMAKE_CROSSCOMPILING)
  set(torch_folder "")
endif()
gossamer_search_path(gossamer_cli "$ORIGIN" "$ORIGIN/gossamer" ${torch_folder})

add_executable(gossamer main.cpp load.cpp $<$<BOOL:${GOSSAMER_HAVE_ZMQ}>:fleet/standby.cpp>)
target_link_libraries(gossamer PRIVATE gossamer_comms ${CMAKE_DL_LIBS})
set_target_properties(gossamer PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
gossamer_search_path(gossamer "$ORIGIN" "$ORIGIN/../lib" "$ORIGIN/../lib/gossamer")
add_dependencies(gossamer gossamer_cli)
if(GOSSAMER_SANITIZE)
  # The sanitizer calls dlopen() in the program's place, and then only DT_RPATH is searched, not DT_RUNPATH.
  target_link_options(gossamer PRIVATE -Wl,--disable-new-dtags)
else()
  include(GossamerEmptyLibraries)
endif()

# A library of their own, so that adding them to a build compiles only bench/bench.cpp and version.cpp again.
if(GOSSAMER_WITH_BENCHMARKS)
  set(sources bench/aggregation.cpp bench/clipping.cpp bench/compression.cpp bench/privacy.cpp bench/secagg.cpp
              bench/server.cpp bench/train.cpp bench/virtual_time.cpp)
  if(GOSSAMER_HAVE_MPI)
    list(APPEND sources bench/allreduce.cpp bench/ddp.cpp bench/job.cpp bench/sockets.cpp)
  endif()
  if(GOSSAMER_HAVE_ZMQ)
    list(APPEND sources bench/transfer.cpp)
  endif()
  gossamer_library(gossamer_bench SOURCES ${sources}
    LINKS gossamer_simulation gossamer_engine gossamer_compression_bench gossamer_secure_sum
    PACKAGES Boost::program_options)
  if(GOSSAMER_HAVE_GLOO)
    target_sources(gossamer_bench PRIVATE bench/gloo.cpp)
    target_link_libraries(gossamer_bench PUBLIC gloo)
    target_compile_definitions(gossamer_bench PRIVATE GOSSAMER_HAVE_GLOO)
  endif()
  # Each benchmark has its own words for much the same things.
  set_source_files_properties(bench/aggregation.cpp bench/allreduce.cpp bench/clipping.cpp bench/compression.cpp
    bench/ddp.cpp bench/privacy.cpp bench/secagg.cpp bench/train.cpp bench/transfer.cpp bench/virtual_time.cpp
    PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  target_link_libraries(gossamer_cli PRIVATE gossamer_bench)
  set_source_files_properties(bench/bench.cpp PROPERTIES COMPILE_DEFINITIONS GOSSAMER_HAVE_BENCHMARKS)
  # What `gossamer bench train` compares with: a program of its own that links libtorch and nothing of ours.
  add_executable(gossamer-bench-reference bench/reference.cpp)
  target_link_libraries(gossamer-bench-reference PRIVATE gossamer_flags gossamer_torch)
  set_target_properties(gossamer-bench-reference PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  gossamer_search_path(gossamer-bench-reference "$ORIGIN/../lib/gossamer" ${torch_folder})
  install(TARGETS gossamer-bench-reference RUNTIME DESTINATION bin OPTIONAL)
endif()

include(GossamerInstall)
