# From a trained network to an ONNX file, without libtorch.
gossamer_library(gossamer_export SETUP
  SOURCES dead_channels.cpp integer_network.cpp onnx_graph.cpp onnx_inputs.cpp onnx_layers.cpp onnx_model.cpp
          trained_network.cpp onnx_file.cpp
  LINKS gossamer_core gossamer_model_descriptions gossamer_datasets)
if(GOSSAMER_HAVE_ONNX)
  target_link_libraries(gossamer_export PRIVATE gossamer_onnx)
  set_source_files_properties(onnx_file.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
    COMPILE_DEFINITIONS "GOSSAMER_HAVE_ONNX;GOSSAMER_VERSION=\"${PROJECT_VERSION}\"")
endif()
