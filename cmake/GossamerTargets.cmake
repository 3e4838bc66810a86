# One library a folder (two where a part needs libtorch and a part does not), linked only downwards:
#
#   core <- compression, privacy, comms, datasets <- gpu <- models <- client, server <- peers <- simulation
#        <- pipeline <- engine <- cli
#
# The table says what each may link; anything else ends the configuration.
set(GOSSAMER_MAY_LINK_gossamer_core "")
set(GOSSAMER_MAY_LINK_gossamer_compression gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_gpu_descriptions gossamer_core gossamer_compression)
set(GOSSAMER_MAY_LINK_gossamer_cuda gossamer_gpu_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_gpu gossamer_gpu_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_compression_bench gossamer_core gossamer_compression gossamer_cuda)
set(GOSSAMER_MAY_LINK_gossamer_privacy gossamer_core gossamer_secure_sum)
set(GOSSAMER_MAY_LINK_gossamer_secure_sum gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_web gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_comms gossamer_core gossamer_web)
set(GOSSAMER_MAY_LINK_gossamer_dataset_descriptions gossamer_core)
set(GOSSAMER_MAY_LINK_gossamer_datasets gossamer_core gossamer_dataset_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_model_descriptions gossamer_core gossamer_dataset_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_export gossamer_core gossamer_datasets gossamer_model_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_models ${GOSSAMER_MAY_LINK_gossamer_export} gossamer_compression gossamer_gpu)
set(GOSSAMER_MAY_LINK_gossamer_descriptions
    gossamer_core gossamer_compression gossamer_gpu_descriptions gossamer_comms gossamer_model_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_session
    gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions)
set(GOSSAMER_MAY_LINK_gossamer_client
    ${GOSSAMER_MAY_LINK_gossamer_session} gossamer_session gossamer_models gossamer_datasets)
set(GOSSAMER_MAY_LINK_gossamer_server gossamer_core gossamer_compression gossamer_privacy gossamer_comms)
set(GOSSAMER_MAY_LINK_gossamer_peers ${GOSSAMER_MAY_LINK_gossamer_server} gossamer_descriptions gossamer_server)
set(GOSSAMER_MAY_LINK_gossamer_peer_process
    ${GOSSAMER_MAY_LINK_gossamer_client} gossamer_client gossamer_server gossamer_peers)
set(GOSSAMER_MAY_LINK_gossamer_virtual_time ${GOSSAMER_MAY_LINK_gossamer_peers} gossamer_descriptions
    gossamer_session gossamer_peers)
set(GOSSAMER_MAY_LINK_gossamer_simulation
    ${GOSSAMER_MAY_LINK_gossamer_peer_process} gossamer_peer_process gossamer_virtual_time)
set(GOSSAMER_MAY_LINK_gossamer_pipeline ${GOSSAMER_MAY_LINK_gossamer_virtual_time} gossamer_virtual_time)
set(GOSSAMER_MAY_LINK_gossamer_split ${GOSSAMER_MAY_LINK_gossamer_pipeline} gossamer_pipeline)
set(GOSSAMER_MAY_LINK_gossamer_engine ${GOSSAMER_MAY_LINK_gossamer_pipeline} gossamer_pipeline)
set(GOSSAMER_MAY_LINK_gossamer_data_defaults gossamer_datasets)
set(GOSSAMER_MAY_LINK_gossamer_c gossamer_engine)
set(GOSSAMER_MAY_LINK_gossamer_bench
    gossamer_simulation gossamer_engine gossamer_compression_bench gossamer_secure_sum)
set(GOSSAMER_MAY_LINK_gossamer_cli ${GOSSAMER_MAY_LINK_gossamer_simulation} gossamer_export gossamer_split
    gossamer_peer_process gossamer_simulation gossamer_engine gossamer_data_defaults gossamer_bench)
set(GOSSAMER_TORCH_TARGETS
    gossamer_gpu gossamer_models gossamer_client gossamer_peer_process gossamer_simulation gossamer_bench gossamer_cli)

# Nearly every group reads these. Not with clang, whose precompiled headers name their clone.
if(GOSSAMER_BUILD_ONCE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_library(gossamer_standard_headers OBJECT EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/cli/empty.cpp)
  target_link_libraries(gossamer_standard_headers PRIVATE gossamer_flags Threads::Threads)
  target_precompile_headers(gossamer_standard_headers PRIVATE <algorithm> <chrono> <cmath> <deque> <filesystem> <functional>
                            <map> <memory> <mutex> <numeric> <optional> <set> <span> <variant> <vector>)
endif()

# gossamer_library(NAME [SHARED] [SETUP] SOURCES ... [LINKS our targets ...] [PACKAGES imported targets ...])
# SETUP: it sets runs up and computes little, so it is optimised less.
function(gossamer_library name)
  cmake_parse_arguments(ARG "SHARED;SETUP" "" "SOURCES;LINKS;PACKAGES" ${ARGN})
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
  if(ARG_SETUP)
    target_compile_options(${name} PRIVATE ${GOSSAMER_OPTIMISE_SETUP})
  else()
    target_compile_options(${name} PRIVATE ${GOSSAMER_OPTIMISE})
  endif()
  if(GOSSAMER_BUILD_FUZZERS)
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer-no-link)
  endif()
  gossamer_compile_in_groups(${name})
  if(name IN_LIST GOSSAMER_TORCH_TARGETS)
    target_link_libraries(${name} ${scope} gossamer_torch)
    gossamer_precompile_torch(${name})
  else()
    # So that libgossamer.so, which small devices load, has only the functions that it calls.
    target_compile_options(${name} PRIVATE -ffunction-sections)
    if(TARGET gossamer_standard_headers)
      target_precompile_headers(${name} REUSE_FROM gossamer_standard_headers)
    endif()
  endif()
endfunction()

# Most of a file's time goes into headers and their inline code: the files of a target are compiled eight at a time, or
# 32 with GOSSAMER_BUILD_ONCE. So two files of one target must not use one name for different things, not even in
# anonymous namespaces. At the end of the folder, when it has said which files are compiled alone.
function(gossamer_compile_in_groups name)
  cmake_language(EVAL CODE "cmake_language(DEFER CALL gossamer_write_groups ${name})")
endfunction()

# Not with CMake's UNITY_BUILD: its files name their parts by absolute paths, so that ccache would know none of them in
# another clone. In a library, kernels have groups of their own, and so have files that include libtorch's large headers.
function(gossamer_write_groups name)
  get_target_property(sources ${name} SOURCES)
  get_target_property(type ${name} TYPE)
  set(most 8)
  set(most_in_last 8)
  if(GOSSAMER_BUILD_ONCE)
    set(most 32)
    set(most_in_last 40)  # a few more files cost less than another group
  endif()
  set(compiled "")
  set(number 0)
  set(kinds plain torch kernel highway)
  foreach(kind IN LISTS kinds)
    set(${kind}_files "")
  endforeach()
  foreach(source IN LISTS sources)
    set(kind plain)
    get_filename_component(path ${source} REALPATH BASE_DIR ${CMAKE_CURRENT_SOURCE_DIR})
    if(NOT type STREQUAL "EXECUTABLE" AND source MATCHES "\\.cpp$")
      file(STRINGS ${path} marks REGEX "^#include <(torch/|hwy/foreach_target)|GOSSAMER_MULTIVERSION")
      if(marks MATCHES "<hwy/")
        set(kind highway)
      elseif(marks MATCHES "<torch/")
        set(kind torch)
      elseif(marks)
        set(kind kernel)
      endif()
    endif()
    get_source_file_property(alone ${source} SKIP_UNITY_BUILD_INCLUSION)
    if(alone OR NOT source MATCHES "\\.cpp$")
      gossamer_compile_as(${kind} ${source})
    else()
      file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${path})
      list(APPEND ${kind}_files "#include \"${path}\"\n")
    endif()
  endforeach()
  foreach(kind IN LISTS kinds)
    while(${kind}_files)
      list(LENGTH ${kind}_files left)
      set(size ${most})
      if(left LESS_EQUAL most_in_last)
        set(size ${left})
      endif()
      set(content "")
      foreach(unused RANGE 1 ${size})
        list(POP_FRONT ${kind}_files line)
        string(APPEND content "${line}")
      endforeach()
      set(file ${CMAKE_CURRENT_BINARY_DIR}/${name}_${number}.cpp)
      if(kind STREQUAL "highway")
        # Highway includes the file that this macro names once per CPU target, and each part names itself.
        set(group "#undef HWY_TARGET_INCLUDE\n#define HWY_TARGET_INCLUDE \"${name}_${number}.cpp\"\n")
        set(content "${group}#include <hwy/foreach_target.h>\n${content}${group}")
        set_property(SOURCE ${file} PROPERTY INCLUDE_DIRECTORIES ${CMAKE_CURRENT_BINARY_DIR})
      endif()
      file(CONFIGURE OUTPUT ${file} CONTENT "${content}" @ONLY)
      gossamer_compile_as(${kind} ${file})
      math(EXPR number "${number} + 1")
    endwhile()
  endforeach()
  set_target_properties(${name} PROPERTIES SOURCES "${compiled}")
endfunction()

macro(gossamer_compile_as kind file)
  list(APPEND compiled ${file})
  if("${kind}" STREQUAL "kernel")
    set_property(SOURCE ${file} APPEND PROPERTY COMPILE_OPTIONS ${GOSSAMER_OPTIMISE_KERNELS})
  elseif("${kind}" STREQUAL "highway")
    set_property(SOURCE ${file} APPEND PROPERTY COMPILE_OPTIONS ${GOSSAMER_HWY_OPTIONS})
    set_property(SOURCE ${file} APPEND PROPERTY COMPILE_DEFINITIONS ${GOSSAMER_HWY_TARGETS})
    set_property(SOURCE ${file} PROPERTY SKIP_PRECOMPILE_HEADERS ON)  # they may have another -march
  elseif("${kind}" STREQUAL "torch" AND GOSSAMER_SANITIZE MATCHES "undefined")
    # This check needs the type information of classes in libtorch's inline code, and c10::DynamicType's is not exported.
    set_property(SOURCE ${file} APPEND PROPERTY COMPILE_OPTIONS -fno-sanitize=vptr)
  endif()
  # Reading the precompiled torch header takes longer than compiling most groups without it.
  if(name IN_LIST GOSSAMER_TORCH_TARGETS AND NOT "${kind}" STREQUAL "torch")
    set_source_files_properties(${file} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  endif()
endmacro()

# A torch header costs ten seconds per file. The libraries that need one share one precompiled header. Writing that takes
# longer than reading the header for the few groups of a build that is made once.
function(gossamer_precompile_torch name)
  if(GOSSAMER_BUILD_ONCE OR name STREQUAL "gossamer_gpu")
    return()
  endif()
  if(name STREQUAL "gossamer_models")
    target_precompile_headers(${name} PRIVATE <torch/torch.h>)
  else()
    target_precompile_headers(${name} REUSE_FROM gossamer_models)
  endif()
endfunction()

# gossamer_search_path(TARGET FOLDER...): where an installed target finds its libraries, besides the folders outside the
# project that it was linked from. The build has the same path: CMake would pad another one with empty entries, which
# stand for the current folder.
function(gossamer_search_path name)
  set_property(TARGET ${name} APPEND PROPERTY INSTALL_RPATH ${ARGN})
  if(GOSSAMER_CONDA AND NOT GOSSAMER_WHEEL)
    set_property(TARGET ${name} APPEND PROPERTY INSTALL_RPATH ${GOSSAMER_CONDA}/lib)
  endif()
  if(NOT CMAKE_CROSSCOMPILING)
    set_target_properties(${name} PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON)
  endif()
endfunction()
