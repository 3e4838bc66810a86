# One library a folder (two where a part needs libtorch and a part does not), linked only downwards:
#
#   core <- compression, privacy, comms <- client, server <- peers <- simulation <- pipeline <- engine <- cli
#
# The table says what each may link; anything else ends the configuration.
set(GOSSAMER_MAY_LINK_gossamer_core "")
set(GOSSAMER_MAY_LINK_gossamer_model gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_compression gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_compression_cuda gossamer_core gossamer_compression)
set(GOSSAMER_MAY_LINK_gossamer_compression_bench gossamer_core gossamer_compression gossamer_compression_cuda)
set(GOSSAMER_MAY_LINK_gossamer_privacy gossamer_core gossamer_secure_sum)
set(GOSSAMER_MAY_LINK_gossamer_secure_sum gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_comms gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_descriptions gossamer_core gossamer_compression gossamer_comms)
set(GOSSAMER_MAY_LINK_gossamer_datasets gossamer_core gossamer_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_export gossamer_core gossamer_descriptions gossamer_datasets)
set(GOSSAMER_MAY_LINK_gossamer_session
    gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_client
    ${GOSSAMER_MAY_LINK_gossamer_session} gossamer_session gossamer_model gossamer_datasets)
set(GOSSAMER_MAY_LINK_gossamer_server gossamer_core gossamer_compression gossamer_privacy gossamer_comms)
set(GOSSAMER_MAY_LINK_gossamer_peers ${GOSSAMER_MAY_LINK_gossamer_server} gossamer_server)
set(GOSSAMER_MAY_LINK_gossamer_peer_process
    ${GOSSAMER_MAY_LINK_gossamer_client} gossamer_client gossamer_server gossamer_peers)
set(GOSSAMER_MAY_LINK_gossamer_virtual_time ${GOSSAMER_MAY_LINK_gossamer_peers} gossamer_descriptions
    gossamer_session gossamer_peers)
set(GOSSAMER_MAY_LINK_gossamer_simulation ${GOSSAMER_MAY_LINK_gossamer_peer_process} gossamer_virtual_time)
set(GOSSAMER_MAY_LINK_gossamer_pipeline ${GOSSAMER_MAY_LINK_gossamer_virtual_time} gossamer_virtual_time)
set(GOSSAMER_MAY_LINK_gossamer_split ${GOSSAMER_MAY_LINK_gossamer_pipeline} gossamer_pipeline)
set(GOSSAMER_MAY_LINK_gossamer_engine ${GOSSAMER_MAY_LINK_gossamer_pipeline} gossamer_pipeline)
set(GOSSAMER_MAY_LINK_gossamer_c gossamer_session gossamer_engine)
set(GOSSAMER_MAY_LINK_gossamer_compat gossamer_server)
set(GOSSAMER_MAY_LINK_gossamer_cli ${GOSSAMER_MAY_LINK_gossamer_simulation} gossamer_export gossamer_split
    gossamer_peer_process gossamer_simulation gossamer_engine gossamer_compression_bench gossamer_secure_sum)
set(GOSSAMER_TORCH_TARGETS
    gossamer_model gossamer_client gossamer_peer_process gossamer_simulation gossamer_cli)

# gossamer_library(NAME [SHARED] SOURCES ... [LINKS our targets ...] [PACKAGES imported targets ...])
function(gossamer_library name)
  cmake_parse_arguments(ARG "SHARED" "" "SOURCES;LINKS;PACKAGES" ${ARGN})
  if(NOT DEFINED GOSSAMER_MAY_LINK_${name})
    message(FATAL_ERROR "${name} is not in the table of layers (cmake/GossamerTargets.cmake)")
  endif()
  foreach(link IN LISTS ARG_LINKS)
    if(NOT link IN_LIST GOSSAMER_MAY_LINK_${name})
      message(FATAL_ERROR "${name} must not link ${link}: dependencies point one way (docs/architecture.md)")
    endif()
  endforeach()
  # Other projects link the shared one, and get neither our flags nor our packages.
  if(ARG_SHARED)
    set(scope PRIVATE)
    add_library(${name} SHARED ${ARG_SOURCES})
  else()
    set(scope PUBLIC)
    add_library(${name} STATIC ${ARG_SOURCES})
  endif()
  target_link_libraries(${name} ${scope} gossamer_flags ${ARG_LINKS} ${ARG_PACKAGES} Threads::Threads)
  gossamer_compile_in_groups(${name})
  if(name IN_LIST GOSSAMER_TORCH_TARGETS)
    target_link_libraries(${name} ${scope} gossamer_torch)
    gossamer_precompile_torch(${name})
  endif()
endfunction()

# Most of a file's time goes into headers and their inline code: the files of a target are compiled eight at a time, and 32
# at a time for a build that is made once and for libraries under sanitizers. So two files of one target must not use one
# name for different things, not even in anonymous namespaces. At the end of the folder, when it has said which files are compiled alone.
function(gossamer_compile_in_groups name)
  cmake_language(EVAL CODE "cmake_language(DEFER CALL gossamer_write_groups ${name})")
endfunction()

# Not with CMake's UNITY_BUILD: its files name their parts by absolute paths, so that ccache would know none of them in
# another clone. Reading the precompiled torch header takes longer than compiling most groups: in a library, files that do
# not include it have groups without it.
function(gossamer_write_groups name)
  get_target_property(sources ${name} SOURCES)
  set(most 8)
  get_target_property(type ${name} TYPE)
  if(GOSSAMER_BUILD_ONCE OR (GOSSAMER_SANITIZE AND NOT type STREQUAL "EXECUTABLE"))
    set(most 32)
  endif()
  set(compiled "")
  set(number 0)
  foreach(kind plain torch)
    set(${kind}_group "")
    set(${kind}_size 0)
  endforeach()
  foreach(source IN LISTS sources)
    file(REAL_PATH ${source} path BASE_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    set(kind plain)
    if(name IN_LIST GOSSAMER_TORCH_TARGETS AND source MATCHES "\\.cpp$")
      file(STRINGS ${path} includes REGEX "^#include <torch/" LIMIT_COUNT 1)
      if(includes)
        set(kind torch)
      else()
        set_source_files_properties(${source} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
      endif()
    endif()
    get_source_file_property(alone ${source} SKIP_UNITY_BUILD_INCLUSION)
    get_source_file_property(options ${source} COMPILE_OPTIONS)
    if(alone OR options OR NOT source MATCHES "\\.cpp$")
      list(APPEND compiled ${source})
      continue()
    endif()
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${path})
    string(APPEND ${kind}_group "#include \"${path}\"\n")
    math(EXPR ${kind}_size "${${kind}_size} + 1")
    if(${kind}_size EQUAL most)
      gossamer_write_group(${kind})
    endif()
  endforeach()
  foreach(kind plain torch)
    if(${kind}_size)
      gossamer_write_group(${kind})
    endif()
  endforeach()
  set_target_properties(${name} PROPERTIES SOURCES "${compiled}")
endfunction()

macro(gossamer_write_group kind)
  set(file ${CMAKE_CURRENT_BINARY_DIR}/${name}_${number}.cpp)
  file(CONFIGURE OUTPUT ${file} CONTENT "${${kind}_group}" @ONLY)
  if(name IN_LIST GOSSAMER_TORCH_TARGETS AND "${kind}" STREQUAL "plain")
    set_source_files_properties(${file} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  endif()
  list(APPEND compiled ${file})
  set(${kind}_group "")
  set(${kind}_size 0)
  math(EXPR number "${number} + 1")
endmacro()

# A torch header costs ten seconds per file. All targets that need one share one precompiled header. Writing that takes
# longer than reading the header for the two groups of a build that is made once.
function(gossamer_precompile_torch name)
  if(GOSSAMER_BUILD_ONCE)
    return()
  endif()
  if(name STREQUAL "gossamer_model")
    target_precompile_headers(${name} PRIVATE <torch/torch.h>)
  else()
    target_precompile_headers(${name} REUSE_FROM gossamer_model)
    target_compile_options(${name} PRIVATE -fPIC)  # executables too: what the header was compiled with
  endif()
endfunction()

file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/results)

# gossamer_test(NAME LABELS labels... SOURCES ... LINKS ... [TORCH] [THREADS] [JOBS number] [TIMEOUT seconds]
#               [ENVIRONMENT ...] [UNSANITIZED patterns...])
# A GoogleTest binary, whose tests run in a process each, under sanitizers in one for up to 25, since a process is dear
# there (tests/support/main.cpp): JOBS processes at a time, or as many as there are cores, and each test for TIMEOUT
# seconds at most. THREADS: it needs no libtorch and starts threads, so that scripts/test.sh
# runs it under the thread sanitizer (label `threads`, target `thread_tests`). Label `clockless`: no test waits or reads
# a clock, so that under sanitizers scripts/test.sh runs them in the time that other tests leave. UNSANITIZED: tests that
# only repeat, with more draws or ranks, code that others of the binary run; under sanitizers they are skipped.
function(gossamer_test name)
  cmake_parse_arguments(ARG "TORCH;THREADS" "JOBS;TIMEOUT" "LABELS;SOURCES;LINKS;ENVIRONMENT;UNSANITIZED" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  if(GOSSAMER_SANITIZE AND "clockless" IN_LIST ARG_LABELS)
    set(ARG_TIMEOUT 1800)  # they may get no processor for minutes
  endif()
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE gossamer_flags ${ARG_LINKS} test_main test_folders)
  gossamer_compile_in_groups(${name})
  if(ARG_THREADS)
    list(APPEND ARG_LABELS threads)
    if(NOT TARGET thread_tests)
      add_custom_target(thread_tests)
    endif()
    add_dependencies(thread_tests ${name})
  endif()
  if(ARG_TORCH)
    target_link_libraries(${name} PRIVATE gossamer_torch)
    gossamer_precompile_torch(${name})
    # One thread a trainer, as in the program. (How OpenBLAS orders threads of its own no sanitizer sees.)
    list(APPEND ARG_ENVIRONMENT OPENBLAS_NUM_THREADS=1 OMP_NUM_THREADS=1
         TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp)
  endif()
  set(jobs "")
  if(ARG_JOBS)
    set(jobs --jobs=${ARG_JOBS})
  endif()
  if(GOSSAMER_SANITIZE)
    list(TRANSFORM ARG_UNSANITIZED PREPEND --without=)
    list(APPEND jobs --together=25 ${ARG_UNSANITIZED})
  endif()
  add_test(NAME ${name} COMMAND ${name} --each_apart --limit=${ARG_TIMEOUT} ${jobs})
  set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT 7200 RUN_SERIAL ON
    ENVIRONMENT "GOSSAMER_TEST_REPORT=${PROJECT_BINARY_DIR}/results/${name};${ARG_ENVIRONMENT}")
endfunction()

# gossamer_mpi_test(NAME SOURCES ... LINKS ... RANKS numbers... [TORCH])
# One binary with a main() of its own, whose tests all run at each number of ranks. Open MPI's run-time keeps memory in
# libraries that it unloads, where a leak cannot be told from ours nor suppressed by name.
function(gossamer_mpi_test name)
  cmake_parse_arguments(ARG "TORCH" "" "SOURCES;LINKS;RANKS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE gossamer_flags ${ARG_LINKS} GTest::gmock GTest::gtest)
  if(ARG_TORCH)
    target_link_libraries(${name} PRIVATE gossamer_torch)
    gossamer_precompile_torch(${name})
  endif()
  foreach(ranks IN LISTS ARG_RANKS)
    add_test(NAME ${name}.${ranks}_ranks
      COMMAND ${MPIEXEC_EXECUTABLE} --oversubscribe -n ${ranks} $<TARGET_FILE:${name}>)
    set_tests_properties(${name}.${ranks}_ranks PROPERTIES LABELS mpi TIMEOUT 180 RUN_SERIAL ON
      ENVIRONMENT "OMPI_ALLOW_RUN_AS_ROOT=1;OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1;ASAN_OPTIONS=detect_leaks=0")
  endforeach()
endfunction()

# gossamer_fuzzer(NAME SOURCES ... LINKS ...): a libFuzzer target for scripts/fuzz.sh, built by the target `fuzzers`.
function(gossamer_fuzzer name)
  if(NOT GOSSAMER_BUILD_FUZZERS)
    return()
  endif()
  cmake_parse_arguments(ARG "" "" "SOURCES;LINKS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE gossamer_flags ${ARG_LINKS} -fsanitize=fuzzer)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/fuzz)
  if(NOT TARGET fuzzers)
    add_custom_target(fuzzers)
  endif()
  add_dependencies(fuzzers ${name})
endfunction()
