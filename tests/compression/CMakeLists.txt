gossamer_test(compression_tests LABELS unit short
  SOURCES adacomp_test.cpp bounded_error_test.cpp choice_test.cpp conformance_test.cpp gpu_encoder_test.cpp dgc_test.cpp eden_test.cpp esgd_test.cpp low_rank_test.cpp
          messages.cpp methods_test.cpp model_codec_test.cpp none_test.cpp powersgd_test.cpp sketched_test.cpp summed_form_test.cpp wangni_test.cpp whole_numbers_test.cpp travelling_part_test.cpp
          cut_tensors_test.cpp qsgd_schedule_test.cpp signs_test.cpp
  LINKS gossamer_gpu_descriptions
  UNSANITIZED *.IsUnbiasedWhereItSaysSo/* TernGrad.HasTheVarianceOfThePaper
  SLOW Wangni.DrawsProbabilitiesFinerThanItsFirstBits)
gossamer_test(cuda_jobs_tests OPTIMISED LABELS unit SOURCES cuda_jobs_test.cpp messages.cpp LINKS gossamer_gpu_descriptions
  SLOW */*_density_*)
gossamer_test(add_compressor_tests LABELS unit SOURCES add_compressor_test.cpp messages.cpp LINKS gossamer_compression)

if(GOSSAMER_HAVE_CUDA)
  gossamer_test(compression_cuda_tests LABELS unit SOURCES cuda_encoder_test.cpp cuda_test.cpp LINKS gossamer_cuda)
  add_dependencies(compression_tests compression_cuda_tests)  # what builds the one alone means both
endif()
