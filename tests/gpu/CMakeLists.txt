# The GPU code on stand-ins. tests/integration/gpu_test.py runs the program on the first of them.
if(GOSSAMER_SANITIZE)
  return()
endif()

# gossamer_stand_in(NAME LIBRARY SOURCE): when it is preloaded, it takes the place of that library of libtorch.
function(gossamer_stand_in name library source)
  add_library(${name} SHARED ${source})
  target_link_libraries(${name} PRIVATE test_flags)
  set_target_properties(${name} PROPERTIES OUTPUT_NAME ${library})
  add_dependencies(test_programs ${name})
endfunction()
gossamer_stand_in(torch_stand_in torch_cuda stand_ins/torch_device.cpp)
gossamer_stand_in(c10_stand_in c10_cuda ${PROJECT_SOURCE_DIR}/cli/empty.cpp)
target_include_directories(torch_stand_in SYSTEM PRIVATE ${TORCH_INCLUDE_DIRS})
target_compile_options(torch_stand_in PRIVATE ${GOSSAMER_TORCH_FLAGS} ${GOSSAMER_OPTIMISE_TESTS})
target_link_libraries(torch_stand_in PRIVATE torch_cpu c10)

# With kernels it needs a real GPU, on which scripts/gpu_test.sh runs it.
if(GOSSAMER_HAVE_CUDA)
  gossamer_test(gpu_tests TORCH LABELS unit slow SOURCES formulas_test.cpp libtorch_test.cpp LINKS gossamer_gpu)
else()
  gossamer_test(gpu_tests TORCH LABELS unit SOURCES formulas_test.cpp libtorch_test.cpp LINKS gossamer_gpu
    ENVIRONMENT LD_PRELOAD=${GOSSAMER_STAND_IN})
  add_dependencies(gpu_tests torch_stand_in c10_stand_in)
endif()

find_package(Boost QUIET CONFIG COMPONENTS context)
if(GOSSAMER_HAVE_CUDA OR NOT TARGET Boost::context)
  return()
endif()

# The kernels as C++, line by line.
set(cuda ${PROJECT_SOURCE_DIR}/gpu/cuda)
foreach(name kernels formula_kernels)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${cuda}/${name}.cu)
  file(READ ${cuda}/${name}.cu kernels)
  string(REGEX REPLACE "([a-z_]+)<<<([^\n]*)>>>([^\n]*);" "fibres::launch_on_fibres(\\2, [=] { \\1\\3; });" kernels "${kernels}")
  file(CONFIGURE OUTPUT ${name}.cpp CONTENT "#include \"tests/gpu/stand_ins/kernel_language.h\"\n#line 1\n${kernels}" @ONLY)
endforeach()

add_library(cuda_on_fibres STATIC EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/formula_kernels.cpp stand_ins/fibres.cpp ${cuda}/device.cpp ${cuda}/device_method.cpp ${cuda}/encoder.cpp)
target_include_directories(cuda_on_fibres PUBLIC stand_ins)
target_compile_options(cuda_on_fibres PRIVATE -O1 -fno-strict-aliasing)
target_link_libraries(cuda_on_fibres PUBLIC gossamer_flags gossamer_gpu_descriptions Boost::context)

gossamer_test(kernels_on_fibres_tests LABELS unit slow TIMEOUT 600
  SOURCES fibres_test.cpp ../compression/cuda_encoder_test.cpp ../compression/cuda_test.cpp LINKS cuda_on_fibres)

gossamer_test(trainer_on_fibres_tests TORCH LABELS unit slow TIMEOUT 600
  SOURCES formulas_test.cpp trainer_and_kernels_test.cpp ${PROJECT_SOURCE_DIR}/gpu/kernels.cpp
  LINKS gossamer_engine gossamer_data_defaults gossamer_simulation cuda_on_fibres
  ENVIRONMENT LD_PRELOAD=${GOSSAMER_STAND_IN} STAND_IN_OPEN=1)
set_source_files_properties(${PROJECT_SOURCE_DIR}/gpu/kernels.cpp PROPERTIES
  COMPILE_DEFINITIONS GOSSAMER_HAVE_CUDA SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
add_dependencies(trainer_on_fibres_tests torch_stand_in c10_stand_in)
set_target_properties(kernels_on_fibres_tests trainer_on_fibres_tests PROPERTIES EXCLUDE_FROM_ALL ON)
