set(sources
  means/compressed_mean.cpp gossip/gaia_centre.cpp coordinator/meeting_point.cpp means/payload_mean.cpp coordinator/peer_coordinator.cpp
  coordinator/peer_checkpoints.cpp coordinator/synchronous_rounds.cpp coordinator/asynchronous_rounds.cpp gossip/peer_gossip.cpp peer_model.cpp
  peer_protocol.cpp coordinator/peer_recorder.cpp peer_registration.cpp gossip/public_copies.cpp means/shared_scaler_mean.cpp
  coordinator/gossip_links.cpp coordinator/evaluation_budget.cpp
  gossip/edge_references.cpp gossip/update_scales.cpp stale_rounds.cpp peer_search.cpp peer_state.cpp changed_peers.cpp
  flat_states.cpp
  means/gathered_residuals.cpp means/gradient_buckets.cpp means/stripes.cpp means/summed_mean.cpp
  elastic/earlier_rounds.cpp elastic/elastic_all_reduce.cpp elastic/leader.cpp
  elastic/member.cpp elastic/membership.cpp elastic/membership_host.cpp elastic/quorum.cpp
  elastic/repeatable_mean.cpp
  data_parallel/loop_buckets.cpp data_parallel/loop_meeting.cpp data_parallel/loop_replica.cpp)
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND sources data_parallel/helper_threads.cpp data_parallel/meeting_thread.cpp data_parallel/peer_sums.cpp data_parallel/peer_thread.cpp)
endif()
gossamer_library(gossamer_peers SOURCES ${sources}
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions gossamer_server)
if(GOSSAMER_WITH_TORCH)
  gossamer_library(gossamer_peer_process
    SOURCES process/peer_process.cpp process/peer_process_exchange.cpp process/peer_process_members.cpp
    LINKS gossamer_core gossamer_models gossamer_compression gossamer_privacy gossamer_comms gossamer_datasets
          gossamer_client gossamer_server gossamer_peers)
endif()
