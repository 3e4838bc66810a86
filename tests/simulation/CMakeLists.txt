gossamer_test(simulation_tests TORCH LABELS unit short TIMEOUT 600
  SOURCES client_states_test.cpp compression_test.cpp device_test.cpp elastic_test.cpp emulation_test.cpp events_test.cpp flow_test.cpp peer_sync_test.cpp peers_test.cpp personal_layers_test.cpp privacy_test.cpp received_models_test.cpp robust_test.cpp shards_test.cpp simulation_test.cpp tree_simulation_test.cpp
          ${PROJECT_SOURCE_DIR}/tests/client/trainers/support.cpp
          ${PROJECT_SOURCE_DIR}/tests/support/synced_files.cpp
  LINKS gossamer_engine gossamer_data_defaults gossamer_simulation SLOW BackupWorkers.ARoundTakesAsLongAsTheOrderStatisticSays)
gossamer_test(combinations_tests IN simulation_tests TORCH LABELS unit short TIMEOUT 300 SOURCES combinations_test.cpp)
gossamer_test(descriptions_tests IN simulation_tests TORCH LABELS unit SOURCES ../engine/descriptions_test.cpp)
gossamer_test(peer_process_tests IN simulation_tests TORCH LABELS unit
  SOURCES ../peers/peer_process_test.cpp LINKS gossamer_peer_process)
