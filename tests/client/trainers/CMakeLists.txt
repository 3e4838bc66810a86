gossamer_test(trainer_tests LABELS unit short TORCH
  SOURCES adaptive_tau_test.cpp algorithms_test.cpp augmentation_test.cpp client_training_test.cpp clipped_gradients_test.cpp codistillation_test.cpp downpour_test.cpp dp_sgd_test.cpp elastic_test.cpp gradient_compression_test.cpp gradients_test.cpp heterogeneity_test.cpp learning_rate_test.cpp local_work_test.cpp minibatches_test.cpp optimizers_test.cpp private_work_test.cpp scaffold_test.cpp support.cpp sync_sgd_test.cpp batched_script_test.cpp
          early_gradients_test.cpp
  LINKS gossamer_client gossamer_datasets gossamer_engine gossamer_peers SLOW *.TrainsBatchNormWithALastBatchOfOne/*)
gossamer_test(step_audit_tests IN trainer_tests LABELS slow TORCH
  SOURCES step_audit_test.cpp ${PROJECT_SOURCE_DIR}/tests/privacy/audit.cpp)
gossamer_test(client_tests IN trainer_tests TORCH LABELS unit
  SOURCES ../attacks_test.cpp ../client_states_test.cpp ../principal_components_test.cpp ../state_folder_test.cpp
          ../gathering_test.cpp)
if(GOSSAMER_HAVE_MPI)
  gossamer_mpi_test(sync_sgd_mpi_tests TORCH SOURCES sync_sgd_mpi_test.cpp support.cpp
    LINKS gossamer_client gossamer_datasets gossamer_engine RANKS 2 3)
endif()
