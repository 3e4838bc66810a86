# Files with kernels that Highway compiles once for each kind of processor.
set(kernels bounded_error.cpp eden.cpp esgd.cpp half.cpp int8.cpp large_values.cpp momentum_correction.cpp one_bit.cpp powersgd.cpp qsgd.cpp
            rotation.cpp sketched.cpp terngrad.cpp wangni.cpp whole_numbers.cpp)
gossamer_library(gossamer_compression
  SOURCES adacomp.cpp choice.cpp density.cpp dgc.cpp error_feedback.cpp low_rank.cpp matrix_profile.cpp model_codec.cpp none.cpp pieces.cpp random_k.cpp registry.cpp scaled.cpp shrunk.cpp
          sparse_floats.cpp sparse_indices.cpp summed_form.cpp tensor_ways.cpp threshold.cpp top_k.cpp travelling_part.cpp ${kernels}
          pruning/mask_code.cpp pruning/packing.cpp pruning/prunable.cpp structured_updates.cpp narrow_models.cpp
          nearest_ternary.cpp one_bit_matrix.cpp sparse_signs.cpp partial_update.cpp qsgd_schedule.cpp state_migration.cpp
          replaced_residual.cpp
  LINKS gossamer_core PACKAGES PkgConfig::HWY)

set(bench_links gossamer_compression)
if(GOSSAMER_HAVE_CUDA)
  list(APPEND bench_links gossamer_cuda)
endif()

gossamer_library(gossamer_compression_bench
  SOURCES bench.cpp LINKS ${bench_links} PACKAGES nlohmann_json::nlohmann_json)
if(GOSSAMER_HAVE_CUDA)
  target_compile_definitions(gossamer_compression_bench PRIVATE GOSSAMER_HAVE_CUDA)
endif()
add_executable(gossamer-bench-compression bench_main.cpp)
target_link_libraries(gossamer-bench-compression PRIVATE gossamer_compression_bench)
set_target_properties(gossamer-bench-compression PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
