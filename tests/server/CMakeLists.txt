gossamer_test(server_tests LABELS unit short TIMEOUT 600
  SOURCES adaptive_tau_test.cpp admission_test.cpp aggregator_test.cpp chaos_test.cpp claims_test.cpp cohort_test.cpp coordinator_test.cpp edge_aggregator_test.cpp evaluation_phase_test.cpp filter_test.cpp
          flow_coordinator_test.cpp journal_test.cpp killed_server_test.cpp lap_counts_test.cpp members_test.cpp method_choice_test.cpp model_stream_test.cpp optimizer_test.cpp outlier_guard_test.cpp parent_link_test.cpp phase_test.cpp private_compression_test.cpp run_keeper_test.cpp scaling_phase_test.cpp shard_process_test.cpp shard_test.cpp
          transport_driver_test.cpp tree_coordinator_test.cpp roll_call_test.cpp ${PROJECT_SOURCE_DIR}/tests/support/crashing_files.cpp
          effective_steps_test.cpp round_outcome_test.cpp value_staleness_test.cpp site_wait_test.cpp stale_statistics_test.cpp
  LINKS gossamer_engine SLOW Ssp.TheBoundHoldsUnderEverySchedule)
gossamer_test(driver_parts_tests IN server_tests LABELS unit
  SOURCES client_traffic_test.cpp connections_test.cpp journaled_run_test.cpp shard_registry_test.cpp shard_relay_test.cpp
          update_store_test.cpp stall_watch_test.cpp extra_checkpoints_test.cpp time_book_test.cpp
  LINKS gossamer_server)
if(GOSSAMER_HAVE_ZMQ)
  gossamer_test(farewell_tests THREADS LABELS zmq SOURCES farewell_test.cpp LINKS gossamer_server
    ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp"
                "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
endif()
gossamer_test(phases_tests IN server_tests LABELS unit
  SOURCES line_search_test.cpp named_metrics_rounds_test.cpp phases_test.cpp search_directions_test.cpp
  LINKS gossamer_server)
gossamer_test(summed_tests LABELS unit TIMEOUT 600
  SOURCES round_sum_test.cpp summed_chaos_test.cpp summed_fleet.cpp summed_phases_test.cpp summed_restart_test.cpp summed_rounds_test.cpp
  LINKS gossamer_engine)
gossamer_test(pruning_tests IN summed_tests LABELS unit SOURCES pruned_rounds_test.cpp pruning_masks_test.cpp LINKS gossamer_engine)
gossamer_test(copies_tests IN summed_tests LABELS unit TIMEOUT 600
  SOURCES copies_fleet.cpp copies_network.cpp copies_test.cpp
  LINKS gossamer_engine)
