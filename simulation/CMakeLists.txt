if(GOSSAMER_WITH_TORCH)
  gossamer_library(gossamer_simulation
    SOURCES device_model.cpp event_loop.cpp peer_simulation.cpp peer_wires.cpp pool_evaluator.cpp shared_line.cpp simulation.cpp
            trainer_pool.cpp energy_meter.cpp energy_profile.cpp
    LINKS gossamer_core gossamer_model gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets
          gossamer_client gossamer_server gossamer_peers)
endif()
