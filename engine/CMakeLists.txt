# A run without libtorch, models or data: its configuration with all rules, its course, and its roles.
set(sources
  rules/check_aggregator.cpp rules/check_compression.cpp rules/check_pipeline.cpp rules/check_privacy.cpp
  rules/check_secure_sum.cpp rules/check_simulated.cpp rules/check_sync.cpp rules/check_topology.cpp
  rules/check_links.cpp rules/combinations.cpp rules/combinations_page.cpp rules/features.cpp rules/feature_pairs.cpp
  rules/table/added_methods.cpp rules/table/cut_models.cpp rules/table/feature_list.cpp rules/table/feature_table.cpp rules/table/own_loops.cpp
  rules/table/privacy.cpp rules/table/topologies.cpp rules/table/training.cpp rules/table/strategies.cpp
  rules/compression_defaults.cpp rules/compression_notices.cpp rules/method_notices.cpp rules/privacy_notices.cpp
  rules/sum_notices.cpp rules/forecast.cpp rules/forecast_advice.cpp rules/device_notices.cpp rules/guesses.cpp

  configuration.cpp foreign_loop.cpp schema.cpp second_link.cpp
  adoption.cpp coordinators.cpp emulated_network.cpp limits.cpp plan.cpp run.cpp simulate.cpp site_privacy.cpp
  tensor_file.cpp tensor_server.cpp pipeline_run.cpp changed_sites.cpp rules/check_sites.cpp)
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND sources key_folder.cpp second_server.cpp security.cpp serve.cpp server_connection.cpp)
  list(APPEND sources pipeline_fleet.cpp disk_space.cpp
    site/audit.cpp site/check.cpp site/commands.cpp site/enrolment.cpp site/hashes.cpp site/policy.cpp site/record.cpp
    site/loop_site.cpp site/recorded.cpp site/site.cpp site/spending.cpp site/witness.cpp)
endif()
gossamer_library(gossamer_engine SETUP
  SOURCES ${sources}
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions gossamer_session
        gossamer_server gossamer_peers gossamer_virtual_time gossamer_pipeline)

if(GOSSAMER_HAVE_ZMQ)
  add_subdirectory(c)
endif()
