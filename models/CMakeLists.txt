# The settings of models, and the built-in networks as plain data. No libtorch.
gossamer_library(gossamer_model_descriptions
  SOURCES
    descriptions.cpp networks/char_lstm.cpp networks/cnn.cpp networks/dp_cnn.cpp networks/easgd_cnn.cpp
    networks/lenet.cpp networks/logistic.cpp networks/mlp.cpp networks/network.cpp networks/network_builder.cpp
    networks/networks.cpp networks/resnet18.cpp stages/cuts.cpp stages/gathered_weights.cpp
  LINKS gossamer_core gossamer_dataset_descriptions)
if(NOT GOSSAMER_WITH_TORCH)
  return()
endif()

add_subdirectory(export)
gossamer_library(gossamer_models
  SOURCES
    layers.cpp losses.cpp machine_fault.cpp model.cpp native_model.cpp registry.cpp
    torch_reason.cpp batching/batched_layers.cpp batching/batched_pass.cpp batching/batched_values.cpp
    batching/batching_rules.cpp exported/exported_archive.cpp exported/exported_graph.cpp exported/exported_guards.cpp
    exported/exported_module.cpp exported/exported_passes.cpp exported/exported_program.cpp files/described_model.cpp
    files/model_description.cpp files/model_file.cpp files/state_dict.cpp files/state_dict_reader.cpp
    files/weight_files.cpp files/weight_names.cpp kernels/attention.cpp kernels/attention_kernels.cpp
    kernels/channels_last.cpp kernels/convolution_kernels.cpp kernels/depthwise_kernels.cpp kernels/fused_attention.cpp
    kernels/group_norm.cpp kernels/lstm_kernels.cpp kernels/lstm_layer.cpp kernels/matrix_product.cpp
    kernels/narrow_kernels.cpp kernels/norm_kernels.cpp kernels/pooled_convolution.cpp kernels/pooled_kernels.cpp
    kernels/product_kernels.cpp kernels/separable_convolution.cpp kernels/tap_convolution.cpp kernels/tap_kernels.cpp
    networks/network_model.cpp stages/lazy_module.cpp stages/model_stage.cpp stages/part_weights.cpp
    stages/script_sequence.cpp stages/script_source.cpp stages/stage_models.cpp torchscript/module_checksum.cpp
    torchscript/newer_operators.cpp torchscript/script_comparison.cpp torchscript/script_devices.cpp
    torchscript/script_dropout.cpp torchscript/script_file.cpp torchscript/script_graph.cpp
    torchscript/script_guards.cpp torchscript/script_input_choice.cpp torchscript/script_inputs.cpp
    torchscript/script_loss.cpp torchscript/script_model.cpp torchscript/script_modes.cpp
    torchscript/script_operators.cpp torchscript/script_outputs.cpp torchscript/script_rewrite.cpp
    torchscript/script_state.cpp torchscript/script_weights.cpp trial/users_module.cpp
  LINKS gossamer_core gossamer_compression gossamer_datasets gossamer_gpu gossamer_model_descriptions
  PACKAGES PkgConfig::HWY)
# The words of the pickle format are too common to share a group with other files.
set_source_files_properties(files/state_dict.cpp files/state_dict_reader.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
