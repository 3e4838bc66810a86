# A run without libtorch, models or data: its configuration with all rules, and its roles.
gossamer_library(gossamer_engine
  SOURCES check_aggregator.cpp check_attack.cpp check_compression.cpp check_energy.cpp check_privacy.cpp check_sync.cpp
          check_topology.cpp combinations.cpp combinations_page.cpp compression_notices.cpp configuration.cpp
          foreign_loop.cpp method_notices.cpp privacy_notices.cpp schema.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions gossamer_session
        gossamer_server gossamer_peers gossamer_virtual_time)
