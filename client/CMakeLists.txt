if(NOT GOSSAMER_WHEEL)
  add_subdirectory(datasets)
endif()

# Keys and rules of the clients' methods, and the code that these call. Neither libtorch nor a reader of data sets.
gossamer_library(gossamer_descriptions
  SOURCES attacks/descriptions.cpp models/descriptions.cpp
          datasets/data_keys.cpp datasets/descriptions.cpp datasets/preparation/scale_text.cpp
          datasets/tables/table_text.cpp
          datasets/partition.cpp datasets/partition_dirichlet.cpp datasets/partition_iid.cpp
          datasets/partition_natural.cpp datasets/partition_quantity_skew.cpp datasets/partition_shards.cpp
          optimizers/adagrad.cpp optimizers/adam.cpp optimizers/adamw.cpp optimizers/registry.cpp
          optimizers/rmsprop.cpp optimizers/sgd.cpp optimizers/adadelta.cpp optimizers/adamax.cpp
          optimizers/amsgrad.cpp optimizers/nadam.cpp device_choice.cpp
          trainers/rules/client_options.cpp trainers/rules/descriptions.cpp
          trainers/rules/elastic_rules.cpp trainers/rules/learning_rate.cpp trainers/rules/line_search_rules.cpp trainers/rules/presets.cpp
          trainers/rules/training_checks.cpp trainers/vectors.cpp optimizers/selective_decay.cpp
          models/char_lstm.cpp models/cnn.cpp models/dp_cnn.cpp models/easgd_cnn.cpp models/lenet.cpp
          models/logistic.cpp models/mlp.cpp models/resnet18.cpp
          models/networks/network.cpp models/networks/network_builder.cpp models/networks/networks.cpp models/stages/cuts.cpp
          models/stages/gathered_weights.cpp
  LINKS gossamer_core gossamer_compression gossamer_comms)
# Each has its own type Rates.
set_source_files_properties(optimizers/adam.cpp optimizers/rmsprop.cpp optimizers/sgd.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# A client without its training loop, and without libtorch.
gossamer_library(gossamer_session
  SOURCES
    session/answer_book.cpp session/client_host.cpp session/client_session.cpp state/client_states.cpp updates/journey.cpp session/mailbox.cpp updates/received_models.cpp
    state/saved_states.cpp state/state_folder.cpp state/state_keeper.cpp state/state_spill.cpp state/loop_state.cpp
    sums/site_sums.cpp sums/sum_folder.cpp updates/update_encoder.cpp updates/model_decoder.cpp session/copy_routes.cpp
    attacks/alie.cpp attacks/forgery.cpp attacks/gaussian.cpp attacks/ipm.cpp attacks/sign_flip.cpp
    session/turn_guard.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions)

if(GOSSAMER_WITH_TORCH)
  add_subdirectory(export)
  gossamer_library(gossamer_client
    SOURCES
      attacks/attacked_trainer.cpp
      attacks/label_flip.cpp
      attacks/registry.cpp
      client.cpp
      confusion_matrix.cpp
      device.cpp
      evaluator.cpp
      gathering.cpp
      models/kernels/convolution_kernels.cpp
      models/kernels/depthwise_kernels.cpp
      models/files/described_model.cpp
      models/kernels/attention_kernels.cpp
      models/kernels/fused_attention.cpp
      models/kernels/group_norm.cpp
      models/kernels/matrix_product.cpp
      models/kernels/product_kernels.cpp
      models/torchscript/script_dropout.cpp
      models/kernels/tap_convolution.cpp
      models/kernels/tap_kernels.cpp
      models/kernels/channels_last.cpp
      models/layers.cpp
      models/losses.cpp
      models/kernels/lstm_kernels.cpp
      models/files/model_description.cpp
      models/model_file.cpp
      models/model_options.cpp
      models/torchscript/module_checksum.cpp
      models/kernels/narrow_kernels.cpp
      models/native_model.cpp
      models/networks/network_model.cpp
      models/kernels/norm_kernels.cpp
      models/kernels/pooled_convolution.cpp
      models/kernels/pooled_kernels.cpp
      models/registry.cpp
      models/torchscript/script_comparison.cpp
      models/torchscript/script_graph.cpp
      models/torchscript/script_input_choice.cpp
      models/torchscript/script_inputs.cpp
      models/torchscript/script_loss.cpp
      models/script_model.cpp
      models/trial/users_module.cpp
      models/torchscript/script_outputs.cpp
      models/torchscript/script_modes.cpp
      models/torchscript/script_operators.cpp
      models/torchscript/script_rewrite.cpp
      models/torchscript/script_state.cpp
      models/kernels/separable_convolution.cpp
      models/state_dict.cpp
      models/files/state_dict_reader.cpp
      models/kernels/attention.cpp
      models/torchscript/newer_operators.cpp
      models/torchscript/script_file.cpp
      models/torchscript/script_weights.cpp
      models/files/weight_files.cpp
      models/files/weight_names.cpp
      models/batching/batched_layers.cpp
      models/batching/batched_pass.cpp
      models/batching/batched_values.cpp
      models/batching/batching_rules.cpp
      models/kernels/lstm_layer.cpp
      models/torch_reason.cpp
      machine_fault.cpp
      participant.cpp
      phase_handlers.cpp
      principal_components.cpp
      replica.cpp
      trainers/algorithms/adaptive_tau.cpp
      trainers/batches/augmentation.cpp
      trainers/gradients/autograd_gradients.cpp
      trainers/batches/batch_room.cpp
      trainers/objective/class_weights.cpp
      trainers/batches/client_batches.cpp
      trainers/client_training.cpp
      trainers/clipping/clipped_gradients.cpp
      trainers/clipping/clipped_lot.cpp
      trainers/algorithms/codistillation.cpp
      trainers/algorithms/downpour.cpp trainers/algorithms/eamsgd.cpp
      trainers/device_trainer.cpp
      trainers/algorithms/dp_sgd.cpp
      trainers/algorithms/easgd.cpp
      trainers/algorithms/elastic.cpp
      trainers/clipping/example_kernels.cpp
      trainers/clipping/factor_rule.cpp
      trainers/algorithms/fedavg.cpp
      trainers/federated_model.cpp
      trainers/algorithms/feddyn.cpp
      trainers/algorithms/fednova.cpp
      trainers/algorithms/fedprox.cpp
      trainers/full_gradient.cpp
      trainers/exchange/gradient_compression.cpp
      trainers/exchange/gradient_exchange.cpp
      trainers/clipping/layer_products.cpp
      trainers/clipping/layer_tracer.cpp
      trainers/trials/layer_trial.cpp
      trainers/local_work.cpp
      trainers/local_work_common_steps.cpp
      trainers/batches/minibatches.cpp
      trainers/clipping/one_by_one_gradients.cpp
      trainers/personal_layers.cpp
      trainers/batches/poisson_lots.cpp
      trainers/clipping/private_steps.cpp
      trainers/registry.cpp
      trainers/algorithms/scaffold.cpp
      trainers/gradients/stack_gradients.cpp
      trainers/gradients/stack_kernels.cpp
      trainers/gradients/stack_pass.cpp
      trainers/algorithms/sync_sgd.cpp
      models/networks/calibration.cpp trainers/objective/objective.cpp trainers/objective/teacher.cpp
      models/stages/lazy_module.cpp models/stages/model_stage.cpp
      models/stages/part_weights.cpp models/stages/script_sequence.cpp models/stages/script_source.cpp
      models/stages/stage_models.cpp
      models/on_device.cpp models/torchscript/script_devices.cpp trainers/gradients/device_gradients.cpp trainers/trials/trial_step.cpp
      models/exported/exported_archive.cpp models/exported/exported_graph.cpp models/exported/exported_module.cpp
      models/exported/exported_passes.cpp models/exported/exported_program.cpp models/exported/exported_guards.cpp
      models/torchscript/script_guards.cpp trainers/gradients/early_gradients.cpp
    LINKS gossamer_core gossamer_model gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets gossamer_session
    PACKAGES PkgConfig::HWY)
  if(GOSSAMER_HAVE_CUDA)
    target_link_libraries(gossamer_client PRIVATE gossamer_compression_cuda)
    set_source_files_properties(device.cpp PROPERTIES COMPILE_DEFINITIONS GOSSAMER_HAVE_CUDA)
  endif()
  # Alone, since it depends on CUDA. Tests link their own build of it.
  set_source_files_properties(device.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  # The words of the pickle format are too common to share a group with other files.
  set_source_files_properties(models/state_dict.cpp models/files/state_dict_reader.cpp
    PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endif()
