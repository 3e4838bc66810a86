# The virtual clock, devices and links, whoever trains.
gossamer_library(gossamer_virtual_time
  SOURCES device_model.cpp energy_meter.cpp energy_profile.cpp event_loop.cpp event_loop_transfers.cpp peer_loop.cpp peer_wires.cpp
          shared_line.cpp simulated_clients.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions gossamer_session
        gossamer_server gossamer_peers)

if(GOSSAMER_WITH_TORCH)
  gossamer_library(gossamer_simulation
    SOURCES pool_evaluator.cpp pooled_clients.cpp pooled_peers.cpp trainer_pool.cpp
    LINKS gossamer_core gossamer_models gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets
          gossamer_client gossamer_server gossamer_peers gossamer_peer_process gossamer_virtual_time)
endif()
