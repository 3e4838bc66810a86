gossamer_library(gossamer_server
  SOURCES
    admission.cpp
    aggregators/centered_clipping.cpp aggregators/distances.cpp aggregators/geometric_median.cpp aggregators/krum.cpp
    aggregators/mean.cpp aggregators/median.cpp aggregators/neighbour_mixing.cpp aggregators/registry.cpp
    aggregators/sorted_values.cpp aggregators/trimmed_mean.cpp aggregators/whole_rounds.cpp
    driver/claims.cpp cohort/listening_sampler.cpp cohort/poisson.cpp cohort/power_of_choice.cpp cohort/registry.cpp
    cohort/uniform.cpp cohort/utility.cpp
    tree/edge_aggregator.cpp events.cpp
    filters/gaia.cpp filters/none.cpp filters/registry.cpp filters/sparse.cpp
    flow_coordinator.cpp journal/journal.cpp driver/lobby.cpp lockstep_coordinator.cpp members.cpp model_stream.cpp
    optimizers/adagrad.cpp optimizers/adam.cpp optimizers/momentum.cpp optimizers/registry.cpp optimizers/sgd.cpp
    optimizers/yogi.cpp
    guards/outlier_guard.cpp tree/parent_link.cpp phases/phase.cpp
    journal/replay.cpp keeper/run_keeper.cpp run_privacy.cpp server.cpp server_coordinator.cpp server_options.cpp shards/shard.cpp shards/shard_gate.cpp shards/shard_process.cpp
    shards/sharded_coordinator.cpp shards/remote_shards.cpp
    staleness/constant.cpp staleness/delay_compensation.cpp staleness/hinge.cpp staleness/mixing.cpp
    staleness/polynomial.cpp staleness/registry.cpp
    sync/async.cpp sync/bsp.cpp sync/buffered.cpp sync/registry.cpp sync/ssp.cpp
    terms/adaptive_tau.cpp terms/clip_norm.cpp terms/compression_method.cpp terms/local_steps.cpp terms/method_choice.cpp
    terms/registry.cpp terms/companion_weights.cpp terms/equal_steps.cpp optimizers/client_steps.cpp
    staleness/example_weights.cpp
    driver/status_board.cpp tree/tree_coordinator.cpp coordinator.cpp
    keeper/privacy_limits.cpp staleness/value_staleness.cpp terms/effective_steps.cpp
    keeper/time_book.cpp keeper/straggler_watch.cpp keeper/run_checkpoints.cpp
    keeper/best_files.cpp keeper/best_round.cpp keeper/changed_keys.cpp driver/site_wait.cpp staleness/stale_statistics.cpp
    driver/client_actions.cpp driver/client_events.cpp driver/connections.cpp driver/journaled_run.cpp
    driver/local_queue.cpp driver/remote_states.cpp driver/farewell.cpp shards/shard_relay.cpp driver/transport_driver.cpp
    optimizers/search_directions.cpp optimizers/step_search.cpp optimizers/line_search.cpp
    phases/answer_bundle.cpp phases/briefing.cpp phases/evaluation.cpp phases/line_search.cpp phases/phase_runner.cpp
    phases/question_relay.cpp phases/registry.cpp phases/scaling.cpp phases/column_units.cpp
    sums/plain_sum.cpp sums/second_server_turn.cpp sums/secure_sums.cpp sums/sum_exchange.cpp sums/sum_series.cpp
    sums/summed_phase.cpp sums/used_digests.cpp phases/calibration.cpp
    pruning/filters.cpp pruning/magnitude.cpp pruning/mask_choice.cpp pruning/pruner.cpp
    shards/shard_role.cpp copies/copy_gate.cpp copies/held_range.cpp copies/holder_process.cpp copies/order_log.cpp
    copies/replicated_holders.cpp copies/replicated_shards.cpp shards/shard_registry.cpp
    aggregators/ranged_rounds.cpp driver/update_store.cpp strategy/round_plan.cpp strategy/strategy_records.cpp cohort/turns.cpp driver/stall_watch.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms)
