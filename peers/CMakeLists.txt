gossamer_library(gossamer_peers
  SOURCES compressed_mean.cpp gaia_centre.cpp meeting_point.cpp payload_mean.cpp peer_coordinator.cpp peer_gossip.cpp peer_model.cpp
          peer_protocol.cpp peer_recorder.cpp public_copies.cpp shared_scaler_mean.cpp
          meeting_members.cpp peer_registration.cpp data_parallel/loop_meeting.cpp
          elastic/earlier_rounds.cpp elastic/elastic_all_reduce.cpp elastic/leader.cpp elastic/member.cpp
          elastic/membership.cpp elastic/repeatable_mean.cpp
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_server)
if(GOSSAMER_WITH_TORCH)
  gossamer_library(gossamer_peer_process
    SOURCES peer_process.cpp peer_process_members.cpp
    LINKS gossamer_core gossamer_model gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets
          gossamer_client gossamer_server gossamer_peers)
endif()
