# Keys and rules of the clients' methods, and the code that these call. No libtorch.
gossamer_library(gossamer_descriptions
  SOURCES
    attacks/descriptions.cpp trainers/rules/client_options.cpp trainers/rules/descriptions.cpp
    trainers/rules/elastic_rules.cpp trainers/rules/line_search_rules.cpp trainers/rules/training_checks.cpp
  LINKS gossamer_core gossamer_compression gossamer_gpu_descriptions gossamer_comms gossamer_model_descriptions)

# A client without its training loop, and without libtorch.
gossamer_library(gossamer_session
  SOURCES
    session/answer_book.cpp session/client_host.cpp session/client_session.cpp state/client_states.cpp updates/journey.cpp session/mailbox.cpp updates/received_models.cpp
    state/saved_states.cpp state/state_folder.cpp state/state_keeper.cpp state/state_spill.cpp state/loop_state.cpp
    state/numbered_states.cpp
    sums/site_sums.cpp sums/sum_folder.cpp updates/update_encoder.cpp updates/model_decoder.cpp session/copy_routes.cpp
    attacks/alie.cpp attacks/forgery.cpp attacks/gaussian.cpp attacks/ipm.cpp attacks/sign_flip.cpp
    session/turn_guard.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions)

if(GOSSAMER_WITH_TORCH)
  gossamer_library(gossamer_client
    SOURCES
      calibration.cpp client.cpp confusion_matrix.cpp evaluator.cpp gathering.cpp participant.cpp
      phase_handlers.cpp principal_components.cpp replica.cpp attacks/attacked_trainer.cpp attacks/label_flip.cpp
      attacks/registry.cpp trainers/algorithms/adaptive_tau.cpp trainers/algorithms/codistillation.cpp
      trainers/algorithms/downpour.cpp trainers/algorithms/dp_sgd.cpp trainers/algorithms/eamsgd.cpp
      trainers/algorithms/easgd.cpp trainers/algorithms/elastic.cpp trainers/algorithms/fedavg.cpp
      trainers/algorithms/feddyn.cpp trainers/algorithms/fednova.cpp trainers/algorithms/fedprox.cpp
      trainers/algorithms/scaffold.cpp trainers/algorithms/sync_sgd.cpp trainers/batches/augmentation.cpp
      trainers/batches/batch_room.cpp trainers/batches/client_batches.cpp trainers/batches/minibatches.cpp
      trainers/batches/poisson_lots.cpp trainers/client_training.cpp trainers/clipping/clipped_gradients.cpp
      trainers/clipping/clipped_lot.cpp trainers/clipping/example_kernels.cpp trainers/clipping/factor_rule.cpp
      trainers/clipping/layer_products.cpp trainers/clipping/layer_tracer.cpp trainers/clipping/one_by_one_gradients.cpp
      trainers/clipping/private_steps.cpp trainers/workspace.cpp
      trainers/exchange/gradient_exchange.cpp trainers/exchange/summed_steps.cpp
      trainers/federated_model.cpp trainers/full_gradient.cpp
      trainers/gradients/autograd_gradients.cpp trainers/gradients/gpu_gradients.cpp
      trainers/gradients/gradient_downloads.cpp trainers/gradients/loss_value.cpp
      trainers/gradients/early_gradients.cpp trainers/gradients/stack_gradients.cpp trainers/gradients/stack_kernels.cpp
      trainers/gradients/stack_pass.cpp trainers/local_work.cpp trainers/local_work_common_steps.cpp
      trainers/objective/class_weights.cpp trainers/objective/objective.cpp trainers/objective/teacher.cpp
      trainers/personal_layers.cpp trainers/registry.cpp trainers/trials/layer_trial.cpp trainers/trials/trial_step.cpp
    LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets gossamer_models gossamer_session
    PACKAGES PkgConfig::HWY)
endif()
