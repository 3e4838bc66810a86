# Every package that the build needs. A missing one ends the configuration with one line that says which
# package of the distribution brings it.

# The blank at the start keeps CMake from wrapping the line.
function(gossamer_missing what package)
  if(GOSSAMER_WHEEL)
    set(package ${GOSSAMER_WHEEL_PACKAGES})
  endif()
  message(FATAL_ERROR " ${what} was not found. Install it with: apt-get install ${package}")
endfunction()

find_package(Threads REQUIRED)
find_package(PkgConfig)
if(NOT PKG_CONFIG_FOUND)
  gossamer_missing("pkg-config" pkg-config)
endif()

# Leaves of a package's flags only where its own headers lie. Those that packages behind it need (libzmq's: -isystem
# ...) CMake reads otherwise from its cache than from pkg-config, so that a second configuration would make everything
# anew.
function(gossamer_own_headers name)
  set_target_properties(PkgConfig::${name} PROPERTIES
    INTERFACE_COMPILE_OPTIONS "" INTERFACE_INCLUDE_DIRECTORIES "${${name}_INCLUDEDIR}")
endfunction()

function(gossamer_pkg name module package)
  pkg_check_modules(${name} QUIET IMPORTED_TARGET GLOBAL ${module})
  if(NOT ${name}_FOUND)
    gossamer_missing("${module}" ${package})
  endif()
  gossamer_own_headers(${name})
endfunction()

gossamer_pkg(SODIUM libsodium libsodium-dev)
gossamer_pkg(XXHASH libxxhash libxxhash-dev)
if(NOT GOSSAMER_WHEEL)
  gossamer_pkg(ZLIB zlib zlib1g-dev)
  gossamer_pkg(STB stb libstb-dev)
  gossamer_pkg(PNG libpng libpng-dev)
  gossamer_pkg(JPEG libjpeg libjpeg-dev)
  gossamer_pkg(TIFF libtiff-4>=4.5 libtiff-dev)
  gossamer_pkg(WEBP libwebp libwebp-dev)
endif()
gossamer_pkg(HWY libhwy libhwy-dev)

find_package(spdlog QUIET)
if(NOT spdlog_FOUND)
  gossamer_missing("spdlog" libspdlog-dev)
endif()
find_package(nlohmann_json QUIET)
if(NOT nlohmann_json_FOUND)
  gossamer_missing("nlohmann-json" nlohmann-json3-dev)
endif()
find_package(cereal QUIET)
if(NOT cereal_FOUND)
  gossamer_missing("cereal" libcereal-dev)
endif()

if(GOSSAMER_WITH_TORCH)
  # By Boost's own files: CMake's old search module takes a Boost without this part for a whole one.
  find_package(Boost QUIET CONFIG COMPONENTS program_options)
  if(NOT TARGET Boost::program_options)
    gossamer_missing("Boost.Program_options" libboost-program-options-dev)
  endif()
  include(GossamerTorch)
endif()

# MPI and ZeroMQ are transports: each is optional, and what was found is what `gossamer --version` names.
set(GOSSAMER_HAVE_MPI OFF)
if(NOT GOSSAMER_WITH_MPI STREQUAL "OFF")
  find_package(MPI QUIET COMPONENTS C)
  if(MPI_C_FOUND)
    set(GOSSAMER_HAVE_MPI ON)
  elseif(GOSSAMER_WITH_MPI STREQUAL "ON")
    gossamer_missing("Open MPI" "libopenmpi-dev openmpi-bin")
  endif()
endif()

set(GOSSAMER_HAVE_ZMQ OFF)
if(NOT GOSSAMER_WITH_ZMQ STREQUAL "OFF")
  pkg_check_modules(LIBZMQ QUIET IMPORTED_TARGET GLOBAL libzmq)
  if(LIBZMQ_FOUND)
    gossamer_own_headers(LIBZMQ)
  endif()
  find_path(CPPZMQ_INCLUDE zmq.hpp)
  if(LIBZMQ_FOUND AND CPPZMQ_INCLUDE)
    set(GOSSAMER_HAVE_ZMQ ON)
  elseif(GOSSAMER_WITH_ZMQ STREQUAL "ON")
    gossamer_missing("ZeroMQ" "libzmq3-dev cppzmq-dev")
  endif()
endif()

# What `gossamer bench allreduce` compares with, under mpirun.
set(GOSSAMER_HAVE_GLOO OFF)
if(GOSSAMER_HAVE_MPI AND GOSSAMER_WITH_TORCH AND NOT GOSSAMER_WITH_GLOO STREQUAL "OFF")
  find_package(Gloo QUIET)
  if(Gloo_FOUND)
    set(GOSSAMER_HAVE_GLOO ON)
  elseif(GOSSAMER_WITH_GLOO STREQUAL "ON")
    gossamer_missing("Gloo" libgloo-dev)
  endif()
endif()

# Only ONNX's messages, and not by its CMake files: these declare targets that some builds of libtorch have too. PyTorch's
# own builds hide their copies of ONNX and Protocol Buffers, so the distribution's work beside them.
set(GOSSAMER_HAVE_ONNX OFF)
if(GOSSAMER_WITH_TORCH AND NOT GOSSAMER_WITH_ONNX STREQUAL "OFF")
  find_path(GOSSAMER_ONNX_INCLUDE onnx/onnx-ml.pb.h)
  find_library(GOSSAMER_ONNX_LIBRARY libonnx_proto.so)  # libtorch's archives have a static one, in another namespace
  pkg_check_modules(PROTOBUF_FOR_ONNX QUIET IMPORTED_TARGET GLOBAL protobuf)
  if(GOSSAMER_ONNX_INCLUDE AND GOSSAMER_ONNX_LIBRARY AND PROTOBUF_FOR_ONNX_FOUND)
    set(GOSSAMER_HAVE_ONNX ON)
    gossamer_own_headers(PROTOBUF_FOR_ONNX)
    add_library(gossamer_onnx INTERFACE)
    target_include_directories(gossamer_onnx SYSTEM INTERFACE ${GOSSAMER_ONNX_INCLUDE})
    target_compile_definitions(gossamer_onnx INTERFACE ONNX_ML=1 ONNX_NAMESPACE=onnx)
    target_link_libraries(gossamer_onnx INTERFACE ${GOSSAMER_ONNX_LIBRARY} PkgConfig::PROTOBUF_FOR_ONNX)
  elseif(GOSSAMER_WITH_ONNX STREQUAL "ON")
    gossamer_missing("ONNX" "libonnx-dev libprotobuf-dev")
  endif()
endif()

include(GossamerCuda)

if(GOSSAMER_BUILD_TESTS)
  find_package(GTest QUIET)
  if(NOT GTest_FOUND)
    gossamer_missing("GoogleTest" "libgtest-dev libgmock-dev")
  endif()
endif()
