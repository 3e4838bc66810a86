set(comms_sources
  codec.cpp
  device_waits.cpp
  frame.cpp
  latency_transport.cpp
  payloads/long_payloads.cpp
  parcel.cpp
  peer_codec.cpp
  peer_network.cpp
  peer_pace.cpp
  shard_codec.cpp
  split_transport.cpp
  transport.cpp
  collectives/all_reduce.cpp
  collectives/in_process_link.cpp
  collectives/message_exchange.cpp
  collectives/message_pass.cpp
  collectives/paced_link.cpp
  collectives/segment_header.cpp
  collectives/shared_memory.cpp
  topologies/all_to_all.cpp
  topologies/gossip.cpp
  topologies/graph.cpp
  topologies/grouped_ring.cpp
  topologies/reduction_tree.cpp
  topologies/mpi_allreduce.cpp
  topologies/parameter_server.cpp
  topologies/registry.cpp
  topologies/ring.cpp
  topologies/routes.cpp topologies/route_checks.cpp
  topologies/topology.cpp
  topologies/tree.cpp
  security/flood_guard.cpp
  messages/final_model.cpp
  joining/describing.cpp
  joining/handshake.cpp
  joining/run_description.cpp
  copies/copy_codec.cpp
  payloads/payload_place.cpp)
set(comms_packages PkgConfig::XXHASH cereal::cereal)
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND comms_sources security/admitted_keys.cpp security/curve_keys.cpp liveness/tcp_watch.cpp zmq/zmq_hub.cpp zmq/zmq_peers.cpp zmq/zmq_socket.cpp security/zap_handler.cpp zmq/zmq_transport.cpp zmq/zmq_dealer.cpp zmq/zmq_frames.cpp zmq/zmq_outbox.cpp zmq/zmq_router.cpp collectives/zmq_link.cpp
       zmq/zmq_session.cpp zmq/zmq_session_wire.cpp zmq/zmq_greeting.cpp zmq/zmq_route.cpp joining/link_check.cpp collectives/zmq_link_source.cpp
       collectives/shared_lane.cpp collectives/zmq_channels.cpp)
  list(APPEND comms_packages PkgConfig::LIBZMQ)
  add_subdirectory(web)
  set(comms_links gossamer_web)
endif()
if(GOSSAMER_HAVE_MPI)
  list(APPEND comms_sources mpi/mpi_broadcast.cpp mpi/mpi_transport.cpp mpi/mpi_watch.cpp collectives/mpi_link.cpp)
  list(APPEND comms_packages MPI::MPI_C)
  # In a group they would bring libmpi to whatever needs another file of it, such as libgossamer.so.
  set_source_files_properties(mpi/mpi_broadcast.cpp mpi/mpi_transport.cpp mpi/mpi_watch.cpp collectives/mpi_link.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()

gossamer_library(gossamer_comms SOURCES ${comms_sources} LINKS gossamer_core ${comms_links} PACKAGES ${comms_packages})
target_link_libraries(gossamer_comms PRIVATE rt)  # shm_open(), before glibc 2.34
if(GOSSAMER_HAVE_ZMQ)
  target_compile_definitions(gossamer_comms PUBLIC GOSSAMER_HAVE_ZMQ)
endif()
if(GOSSAMER_HAVE_MPI)
  # mpi.h's own C++ bindings are long gone from the standard, and their library is not linked.
  target_compile_definitions(gossamer_comms PUBLIC GOSSAMER_HAVE_MPI OMPI_SKIP_MPICXX MPICH_SKIP_MPICXX)
endif()
