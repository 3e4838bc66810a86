set(support ${PROJECT_SOURCE_DIR}/tests/support)
add_library(integration_support STATIC
  fleet.cpp ${support}/process.cpp ${support}/program.cpp ${support}/rank_socket.cpp ${support}/ranks.cpp
  ${support}/tcp_counters.cpp ${PROJECT_SOURCE_DIR}/cli/load.cpp)
target_link_libraries(integration_support PUBLIC gossamer_flags gossamer_core nlohmann_json::nlohmann_json GTest::gtest
                                                 ${CMAKE_DL_LIBS})
target_include_directories(integration_support PUBLIC ${PROJECT_SOURCE_DIR}/tests)
gossamer_compile_as_test(integration_support OFF)
set_source_files_properties(${support}/program.cpp ${support}/rank.cpp
  PROPERTIES COMPILE_DEFINITIONS GOSSAMER_PROGRAM="$<TARGET_FILE:gossamer>")
set_source_files_properties(${support}/ranks.cpp PROPERTIES COMPILE_DEFINITIONS GOSSAMER_RANK="$<TARGET_FILE:test_rank>")

add_executable(test_rank ${support}/rank.cpp ${support}/rank_socket.cpp)
target_link_libraries(test_rank PRIVATE gossamer_flags)
target_include_directories(test_rank PRIVATE ${PROJECT_SOURCE_DIR}/tests)
add_dependencies(integration_support test_rank gossamer)

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/no_gnuplot/gnuplot CONTENT "#!/bin/sh\necho '<svg/>'\n")
file(CHMOD ${PROJECT_BINARY_DIR}/no_gnuplot/gnuplot PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)

add_executable(preloaded ${support}/preloaded.cpp)
target_link_libraries(preloaded PRIVATE integration_support)

# All that tests start, for scripts/test.sh --only.
add_custom_target(test_programs)
foreach(program gossamer gossamer_c preloaded c_client gossamer-bench-compression gossamer-bench-reference)
  if(TARGET ${program})
    add_dependencies(test_programs ${program})
  endif()
endforeach()

# gossamer_python_test(NAME FILE [SLOW] [CASES classes...]): FILE_test.py, which is told the program.
# Unless it is slow, its runs are forks of a process that has loaded the program (tests/support/preloaded.cpp).
function(gossamer_python_test name file)
  cmake_parse_arguments(ARG "SLOW" "" "CASES" ${ARGN})
  set(labels integration mpi zmq)
  set(launcher preloaded)
  if(ARG_SLOW)
    list(APPEND labels slow)
    set(launcher "")
  endif()
  set(sessions OMPI_MCA_orte_tmpdir_base=${PROJECT_BINARY_DIR}/mpi/${name})  # as in tests/support/process.cpp
  set(report GOSSAMER_TEST_REPORT=${PROJECT_BINARY_DIR}/results/integration.${name})
  add_test(NAME integration.${name}
    COMMAND ${launcher} ${GOSSAMER_TEST_PYTHON} ${support}/runner.py ${CMAKE_CURRENT_SOURCE_DIR}/${file}_test.py ${ARG_CASES})
  set_tests_properties(integration.${name} PROPERTIES LABELS "${labels}" TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1;${sessions};${report}")
  if(NOT ARG_SLOW)
    gossamer_start_quickly(integration.${name})
    set_property(TEST integration.${name} APPEND PROPERTY ENVIRONMENT OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1)
  endif()
endfunction()

if(GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ)
  gossamer_test(program_tests JOBS 3 LABELS integration mpi zmq TIMEOUT 600
    SOURCES program_test.cpp LINKS integration_support gossamer_engine
    SLOW OverZmq.ABackupWorkerStandsInForAClientThatHangs Resume.AfterSigkill*)
  set(in_program IN program_tests)
  # These mostly wait for a peer's time limit.
  gossamer_test(failures_tests ${in_program} JOBS 6 LABELS integration mpi zmq TIMEOUT 600 SOURCES failures_test.cpp)
  set(slow_in_restarts */AtTheRootOfATree */WithAdam */WithoutJournal)
  set(slow_in_kills Others*)
  set(slow_in_matrix Others*)
  foreach(test faults keys kills many_clients matrix three_ways peers private_examples released restarts shards sites standby
               surviving_peers tree)
    gossamer_test(${test}_tests ${in_program} JOBS 3 LABELS integration mpi zmq TIMEOUT 600
      SOURCES ${test}_test.cpp SLOW ${slow_in_${test}})
  endforeach()
  set_property(TEST matrix_tests three_ways_tests private_examples_tests APPEND PROPERTY LABELS short)
  set(as_released false)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND Torch_VERSION MATCHES "^1\\.13")
    set(as_released true)
  endif()
  target_compile_definitions(program_tests PRIVATE GOSSAMER_ROUNDS_AS_RELEASED=${as_released})
  set_property(TEST released_tests APPEND PROPERTY ENVIRONMENT OPENBLAS_CORETYPE=Haswell)
  foreach(test changed_course continued_runs damaged_lines energy fair_experiments hospitals init init_layouts init_recipes initial_weights measures methods needed_sites partitions peer_traffic private_files
               private_init published_data recipes released_fleets report resumed_states schedules sync_sgd tables tensor_server tensorboard
               unequal_clients)
    gossamer_python_test(${test} ${test})
  endforeach()
  gossamer_python_test(stopped_runs stopped_runs CASES Quick)
  gossamer_python_test(stopped_runs_slow stopped_runs SLOW CASES EachTopology)
  set_property(TEST integration.stopped_runs_slow PROPERTY TIMEOUT 3600)
  gossamer_python_test(monitoring monitoring)
  gossamer_python_test(safe_defaults safe_defaults)
  gossamer_python_test(reused_config reused_config)
  gossamer_python_test(own_data own_data CASES Quick)
  gossamer_python_test(own_data_slow own_data SLOW CASES Slow)
  gossamer_python_test(large_data_ranks large_data CASES Ranks)
  gossamer_python_test(cluster cluster CASES Quick)
  gossamer_python_test(cluster_slow cluster SLOW CASES Slow)
  gossamer_python_test(exported exported CASES Training Refusals)
  gossamer_python_test(experiment experiment CASES Quick)
  gossamer_python_test(model_file model_file CASES Quick)
  gossamer_python_test(described_runs described_runs CASES Sites)
  gossamer_python_test(guides guides)
  gossamer_python_test(readme_uses readme_uses SLOW)
  gossamer_python_test(exact_regression exact_regression CASES Quick)
  gossamer_python_test(phases phases CASES Quick)
  gossamer_python_test(pipelines pipelines CASES Quick)
  gossamer_python_test(pipelines_slow pipelines SLOW CASES Slow)
  gossamer_python_test(pruning pruning CASES Quick)
  gossamer_python_test(pruning_slow pruning SLOW CASES Slow)
  gossamer_python_test(secure_ways secure_ways CASES Quick)
  gossamer_python_test(secure_ways_slow secure_ways SLOW CASES Slow)
  gossamer_python_test(described_runs_slow described_runs SLOW CASES EveryRole)
  gossamer_python_test(exact_regression_slow exact_regression SLOW CASES Long Heart)
  gossamer_python_test(phases_slow phases SLOW CASES Slow)
  gossamer_python_test(experiment_slow experiment SLOW CASES Slow)
  gossamer_python_test(model_file_fleets model_file SLOW CASES Long)
  gossamer_python_test(arrays arrays SLOW)
  gossamer_python_test(broken_links broken_links SLOW)
  gossamer_python_test(browser browser SLOW)
  gossamer_python_test(first_model first_model SLOW)
  if(NOT GOSSAMER_SANITIZE)  # Python cannot load a library that needs a sanitizer
    gossamer_python_test(c_interface c_interface)
    set_property(TEST integration.c_interface APPEND PROPERTY ENVIRONMENT
                 GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c> GOSSAMER_C_CLIENT=$<TARGET_FILE:c_client>)
  endif()
  if(NOT GOSSAMER_SANITIZE)  # a sanitizer must be the first library
    add_library(killing_rename MODULE ${support}/killing_rename.cpp)
    target_link_libraries(killing_rename PRIVATE test_flags)
    add_dependencies(test_programs killing_rename)
    gossamer_python_test(killed_runs_slow killed_runs SLOW)
    gossamer_start_quickly(integration.killed_runs_slow)
    set_property(TEST integration.killed_runs_slow APPEND PROPERTY ENVIRONMENT
                 GOSSAMER_KILLING_RENAME=$<TARGET_FILE:killing_rename>)
  endif()
  if(NOT GOSSAMER_SANITIZE)
    gossamer_python_test(gpu_stand_in gpu CASES Quick Counts Faults)
    gossamer_python_test(gpu_stand_in_slow gpu SLOW CASES Methods Models Precisions Accuracy Ranks Sites EachStep)
    set_property(TEST integration.gpu_stand_in integration.gpu_stand_in_slow APPEND PROPERTY ENVIRONMENT
                 GOSSAMER_STAND_IN=${GOSSAMER_STAND_IN})

    # A library with its main(), which the oracle of combinations loads too.
    add_library(own_methods SHARED own_module/main.cpp own_module/methods.cpp)
    target_link_libraries(own_methods PRIVATE test_flags Gossamer::gossamer integration_support)
    target_compile_options(own_methods PRIVATE ${GOSSAMER_OPTIMISE_TESTS})
    # It starts as quickly as the program does (cmake/GossamerEmptyLibraries.cmake).
    target_link_options(own_methods PRIVATE -Wl,--disable-new-dtags)
    set_target_properties(own_methods PROPERTIES BUILD_RPATH ${PROJECT_BINARY_DIR}/empty)
    add_executable(test_own_module ${PROJECT_SOURCE_DIR}/cli/empty.cpp)
    target_link_libraries(test_own_module PRIVATE own_methods)
    add_dependencies(test_programs test_own_module)
    gossamer_python_test(own_module own_module)
    gossamer_python_test(own_methods own_methods)
    set_property(TEST integration.own_module integration.own_methods APPEND PROPERTY ENVIRONMENT
                 GOSSAMER_STAND_IN=${GOSSAMER_STAND_IN} OWN_MODULE=$<TARGET_FILE:test_own_module>)
    gossamer_python_test(libtorch_tutorial libtorch_tutorial SLOW)
    set_property(TEST integration.libtorch_tutorial APPEND PROPERTY ENVIRONMENT GOSSAMER_BUILD=${PROJECT_BINARY_DIR})
    set_tests_properties(integration.libtorch_tutorial PROPERTIES RESOURCE_LOCK installation)
  endif()
  if(GOSSAMER_WITH_BENCHMARKS)
    gossamer_test(bench_tests ${in_program} LABELS integration mpi zmq TIMEOUT 600 SOURCES bench_test.cpp)
  endif()
  add_test(NAME scripts.commands_page
    COMMAND ${PROJECT_SOURCE_DIR}/scripts/manual/write_commands.py $<TARGET_FILE:gossamer> --check)
  add_test(NAME scripts.signatures_page COMMAND ${PROJECT_SOURCE_DIR}/scripts/manual/write_signatures.py --check)
  set_tests_properties(scripts.commands_page scripts.signatures_page PROPERTIES LABELS "integration;pages" TIMEOUT 60)
endif()
if(NOT GOSSAMER_SANITIZE)  # sanitizers hold freed memory back, and do not start under a limit on it
  gossamer_test(memory_tests ${in_program} JOBS 1 LABELS integration slow TIMEOUT 300
    SOURCES memory_test.cpp LINKS integration_support)
  gossamer_python_test(exported_limits exported CASES Limits)
  gossamer_python_test(inputs inputs)
  gossamer_python_test(pictures pictures)
endif()

gossamer_python_test(large_data large_data CASES Arrays Pictures Crops Tokens)
set_tests_properties(integration.large_data PROPERTIES LABELS integration)

# Published figures, reproduced: minutes each, with real data where the script says so.
function(gossamer_reproduction name)
  add_test(NAME experiments.${name} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set(environment GOSSAMER=$<TARGET_FILE:gossamer>)
  if(NOT DEFINED ENV{GOSSAMER_DATA} AND EXISTS ${PROJECT_SOURCE_DIR}/../shared/data)
    list(APPEND environment GOSSAMER_DATA=${PROJECT_SOURCE_DIR}/../shared/data)
  endif()
  set_tests_properties(experiments.${name} PROPERTIES LABELS "integration;slow" TIMEOUT 5400 SKIP_RETURN_CODE 77
                       RUN_SERIAL ON ENVIRONMENT "${environment}")
endfunction()
set(out ${PROJECT_BINARY_DIR}/experiments)
gossamer_reproduction(fedavg_mnist_2nn_iid
  experiments/reproduce.sh experiments/fedavg_mnist_2nn_iid.ini ${out}/fedavg_mnist_2nn_iid 130:0.97)
gossamer_reproduction(fedavg_mnist_cnn_iid
  experiments/reproduce.sh experiments/fedavg_mnist_cnn_iid.ini ${out}/fedavg_mnist_cnn_iid 10:0.985 30:0.99)
gossamer_reproduction(pruned_mnist experiments/reproduce.sh experiments/pruned_mnist.ini ${out}/pruned_mnist 240:0.9795
  -- --pruning.method magnitude --pruning.sparsity 0.92 --pruning.magnitude.scope model)
gossamer_reproduction(digits_cnn experiments/reproduce.sh experiments/digits.ini ${out}/digits_cnn 40:0.97)
gossamer_reproduction(digits_logistic
  experiments/reproduce.sh experiments/digits.ini ${out}/digits_logistic 200:<0.93 -- --model.name logistic
  --run.rounds 200)
gossamer_reproduction(every_method experiments/every_method.py --out ${out}/every_method)
gossamer_reproduction(fedavg_vs_easgd experiments/fedavg_vs_easgd.sh ${out}/fedavg_vs_easgd --quick)
gossamer_reproduction(adaptive_tau experiments/adaptive_tau.sh ${out}/adaptive_tau)
gossamer_reproduction(easgd_async experiments/easgd_async.sh ${out}/easgd_async)
gossamer_reproduction(fedsgd_vs_fedavg experiments/fedsgd_vs_fedavg.sh ${out}/fedsgd_vs_fedavg)
gossamer_reproduction(stragglers experiments/stragglers.sh ${out}/stragglers)
gossamer_reproduction(sync_grid experiments/run.sh sync_grid ${out}/sync_grid)
gossamer_reproduction(many_peers experiments/run.sh many_peers ${out}/many_peers)
gossamer_reproduction(dp_fedavg_mnist experiments/dp_fedavg_mnist.sh ${out}/dp_fedavg_mnist)
gossamer_reproduction(dp_forecast experiments/forecast.py $<TARGET_FILE:gossamer>)
gossamer_reproduction(compression_papers experiments/compression_papers.sh ${out}/compression_papers)
gossamer_reproduction(codistillation experiments/codistillation.sh ${out}/codistillation)
gossamer_reproduction(dp_sgd_mnist experiments/dp_sgd_mnist.sh --slow ${out}/dp_sgd_mnist)
