# A run without libtorch, models or data: its configuration with all rules, its course, and its roles.
set(sources
  rules/check_aggregator.cpp rules/check_compression.cpp rules/check_pipeline.cpp rules/check_privacy.cpp
  rules/check_secure_sum.cpp rules/check_simulated.cpp rules/check_sync.cpp rules/check_topology.cpp
  rules/check_links.cpp rules/combinations.cpp rules/combinations_page.cpp rules/features.cpp rules/feature_pairs.cpp
  rules/table/added_methods.cpp rules/table/cut_models.cpp rules/table/feature_list.cpp rules/table/feature_table.cpp rules/table/own_loops.cpp
  rules/table/privacy.cpp rules/table/topologies.cpp rules/table/training.cpp rules/table/strategies.cpp
  rules/check_settings.cpp rules/compression_notices.cpp rules/method_notices.cpp rules/privacy_notices.cpp
  rules/sum_notices.cpp rules/forecast.cpp rules/forecast_advice.cpp rules/device_notices.cpp
  defaults/algorithms.cpp defaults/changed_sites.cpp defaults/compression.cpp defaults/evaluation.cpp defaults/guesses.cpp
  defaults/order.cpp defaults/privacy.cpp defaults/rounds.cpp defaults/shape.cpp defaults/training.cpp

  settings/given_settings.cpp settings/foreign_loop.cpp settings/schema.cpp fleet/second_link.cpp
  settings/adoption.cpp coordinators.cpp fleet/emulated_network.cpp settings/limits.cpp plan.cpp run.cpp simulate.cpp site/site_privacy.cpp
  finished_run.cpp changed_course.cpp defaults/changed_course.cpp settings/given_course.cpp
  tensors/tensor_file.cpp tensors/tensor_server.cpp stages/pipeline_run.cpp)
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND sources fleet/key_folder.cpp fleet/second_server.cpp fleet/security.cpp serve.cpp fleet/server_connection.cpp)
  list(APPEND sources stages/pipeline_fleet.cpp fleet/disk_space.cpp
    site/audit.cpp site/budget.cpp site/check.cpp site/commands.cpp site/enrolment.cpp site/hashes.cpp site/policy.cpp site/record.cpp
    site/loop_site.cpp site/recorded.cpp site/site.cpp site/spending.cpp site/notice_listener.cpp
    site/state_home.cpp)
endif()
gossamer_library(gossamer_engine SETUP
  SOURCES ${sources}
  LINKS gossamer_core gossamer_compression gossamer_privacy gossamer_comms gossamer_descriptions gossamer_session
        gossamer_server gossamer_peers gossamer_virtual_time gossamer_pipeline)

if(TARGET gossamer_datasets)
  gossamer_library(gossamer_data_defaults SETUP SOURCES defaults/data.cpp LINKS gossamer_datasets)
endif()

if(GOSSAMER_HAVE_ZMQ)
  add_subdirectory(c)
endif()
