# How tests and fuzz targets are declared.
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/results)
include(ProcessorCount)
ProcessorCount(GOSSAMER_CORES)

# Tests compute little by themselves, and compile in half the time so. The libraries stay optimised.
set(GOSSAMER_OPTIMISE_TESTS -Og)
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")  # whose -Og is -O1
  set(GOSSAMER_OPTIMISE_TESTS -O0)
endif()

# There are a hundred programs to link.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=lld GOSSAMER_HAVE_LLD)
add_library(test_flags INTERFACE)
target_link_libraries(test_flags INTERFACE gossamer_flags)
if(GOSSAMER_HAVE_LLD)
  target_link_options(test_flags INTERFACE -fuse-ld=lld)
endif()

# Compiles a test with little optimisation, and with a precompiled header: GoogleTest's, or that and libtorch's. Not with
# clang, whose precompiled headers name their clone, so that ccache would give wrong ones to other clones.
function(gossamer_compile_as_test name torch)
  target_compile_options(${name} PRIVATE ${GOSSAMER_OPTIMISE_TESTS} -fPIC)
  set(header test_header)
  if(torch)
    target_link_libraries(${name} PRIVATE gossamer_torch)
    set(header test_header_torch)
  endif()
  if(TARGET ${header})
    target_precompile_headers(${name} REUSE_FROM ${header})
  endif()
endfunction()

function(gossamer_test_header name)
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/cli/empty.cpp)
  target_link_libraries(${name} PRIVATE gossamer_flags GTest::gmock)
  target_compile_options(${name} PRIVATE ${GOSSAMER_OPTIMISE_TESTS})
  target_precompile_headers(${name} PRIVATE ${ARGN} <gmock/gmock.h> <algorithm> <chrono> <cmath> <deque> <filesystem> <fstream>
                                            <future> <numeric> <random> <span> <thread> <variant>)
endfunction()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  gossamer_test_header(test_header)
  if(GOSSAMER_WITH_TORCH AND NOT GOSSAMER_BUILD_ONCE)  # as in gossamer_precompile_torch()
    gossamer_test_header(test_header_torch <torch/torch.h>)
    target_link_libraries(test_header_torch PRIVATE gossamer_torch)
  endif()
endif()

# The processes of these tests load libtorch without OpenCV and FFmpeg, as the program does (GossamerEmptyLibraries.cmake),
# and Open MPI looks for no special network.
function(gossamer_start_quickly)
  set_tests_properties(${ARGN} PROPERTIES ENVIRONMENT_MODIFICATION
    "LD_LIBRARY_PATH=path_list_prepend:${PROJECT_BINARY_DIR}/empty;OMPI_MCA_pml=set:ob1")
endfunction()

# gossamer_test(NAME LABELS labels... SOURCES ... LINKS ... [TORCH] [THREADS] [OPTIMISED] [JOBS number]
#               [TIMEOUT seconds] [ENVIRONMENT ...] [UNSANITIZED patterns...] [SLOW patterns...] [IN binary])
# A GoogleTest binary, whose tests run in a process each, under sanitizers in one for up to 25, since a process is dear
# there (tests/support/main.cpp): JOBS processes at a time, or as many as there are cores, and each test for TIMEOUT
# seconds at most. THREADS: it needs no libtorch and starts threads, so that scripts/test.sh
# runs it under the thread sanitizer (label `threads`, target `thread_tests`). OPTIMISED: the tests' own code
# computes much. UNSANITIZED: tests that
# only repeat, with more draws or ranks, code that others of the binary run; under sanitizers they are skipped.
# SLOW: long tests, which run as NAME.slow with the label `slow`.
# IN: the sources join that binary, which this folder has declared before, and so share its templates' code. NAME still
# is a target, and a test with the cases of its sources.
function(gossamer_test name)
  cmake_parse_arguments(ARG "TORCH;THREADS;OPTIMISED" "JOBS;TIMEOUT;IN" "LABELS;SOURCES;LINKS;ENVIRONMENT;UNSANITIZED;SLOW" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  if(GOSSAMER_SANITIZE)
    math(EXPR ARG_TIMEOUT "5 * ${ARG_TIMEOUT}")
  endif()
  if(ARG_IN)
    target_sources(${ARG_IN} PRIVATE ${ARG_SOURCES})
    target_link_libraries(${ARG_IN} PRIVATE ${ARG_LINKS})
    add_custom_target(${name})
    add_dependencies(${name} ${ARG_IN})
    list(TRANSFORM ARG_SOURCES REPLACE "^(.*/)?([^/]+)$" "*/\\2" OUTPUT_VARIABLE files)
    list(JOIN files : files)
    set_property(TARGET ${ARG_IN} APPEND_STRING PROPERTY GOSSAMER_JOINED_FILES :${files})
    set(command ${ARG_IN} --files=${files})
  else()
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE test_flags ${ARG_LINKS} test_main test_folders)
    if(ARG_OPTIMISED)
      target_compile_options(${name} PRIVATE ${GOSSAMER_OPTIMISE})
    else()
      gossamer_compile_as_test(${name} ${ARG_TORCH})
    endif()
    gossamer_compile_in_groups(${name})
    set(command ${name} --except_files=$<TARGET_PROPERTY:${name},GOSSAMER_JOINED_FILES>)
  endif()
  if(ARG_THREADS)
    list(APPEND ARG_LABELS threads)
    if(NOT TARGET thread_tests)
      add_custom_target(thread_tests)
    endif()
    add_dependencies(thread_tests ${name})
  endif()
  if(ARG_TORCH)
    # One thread a trainer, as in the program. (How OpenBLAS orders threads of its own no sanitizer sees.)
    list(APPEND ARG_ENVIRONMENT OPENBLAS_NUM_THREADS=1 OMP_NUM_THREADS=1
         TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp)
  endif()
  set(jobs "")
  if(ARG_JOBS)
    set(jobs --jobs=${ARG_JOBS})
  endif()
  list(TRANSFORM ARG_SLOW PREPEND --slow=)
  list(APPEND command --each_apart --limit=${ARG_TIMEOUT} ${jobs} ${ARG_SLOW})
  if(ARG_SLOW)
    gossamer_add_binary(${name}.slow slow ${command} --only_slow)
  endif()
  if(GOSSAMER_SANITIZE)
    list(TRANSFORM ARG_UNSANITIZED PREPEND --without=)
    list(APPEND command --together=25 ${ARG_UNSANITIZED})
  endif()
  gossamer_add_binary(${name} "${ARG_LABELS}" ${command})
endfunction()

# A binary takes all cores. The cost puts binaries first, so that scripts run beside them if ctest has a further job.
function(gossamer_add_binary name labels)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 7200 PROCESSORS ${GOSSAMER_CORES} COST 10000
    ENVIRONMENT "GOSSAMER_TEST_REPORT=${PROJECT_BINARY_DIR}/results/${name};${ARG_ENVIRONMENT}")
  gossamer_start_quickly(${name})
endfunction()

# gossamer_mpi_test(NAME SOURCES ... LINKS ... RANKS numbers... [TORCH])
# One binary with a main() of its own, whose tests all run at each number of ranks. Open MPI's run-time keeps memory in
# libraries that it unloads, where a leak cannot be told from ours nor suppressed by name.
function(gossamer_mpi_test name)
  cmake_parse_arguments(ARG "TORCH" "" "SOURCES;LINKS;RANKS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE test_flags ${ARG_LINKS} GTest::gmock GTest::gtest)
  gossamer_compile_as_test(${name} ${ARG_TORCH})
  gossamer_compile_in_groups(${name})
  foreach(ranks IN LISTS ARG_RANKS)
    add_test(NAME ${name}.${ranks}_ranks
      COMMAND ${MPIEXEC_EXECUTABLE} --oversubscribe -n ${ranks} $<TARGET_FILE:${name}>)
    set_tests_properties(${name}.${ranks}_ranks PROPERTIES LABELS mpi TIMEOUT 180 RUN_SERIAL ON
      ENVIRONMENT "OMPI_ALLOW_RUN_AS_ROOT=1;OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1;ASAN_OPTIONS=detect_leaks=0")
    gossamer_start_quickly(${name}.${ranks}_ranks)
  endforeach()
endfunction()

# gossamer_fuzzer(NAME SOURCES ... LINKS ...): a libFuzzer target for scripts/fuzz.sh, built by the target `fuzzers`.
function(gossamer_fuzzer name)
  if(NOT GOSSAMER_BUILD_FUZZERS)
    return()
  endif()
  cmake_parse_arguments(ARG "" "" "SOURCES;LINKS" ${ARGN})
  add_executable(${name} EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE test_flags ${ARG_LINKS} -fsanitize=fuzzer)
  target_compile_options(${name} PRIVATE -fsanitize=fuzzer-no-link)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/fuzz)
  if(NOT TARGET fuzzers)
    add_custom_target(fuzzers)
  endif()
  add_dependencies(fuzzers ${name})
endfunction()
