# The scripts, a Slurm job's command, the checker of the documents, messages about missing packages, and where threads
# are started. Containers: scripts/test.sh --all.
foreach(script check_docs conda configure_errors entrypoint fleet gpu_test install_deps jobs lint no_threads nvcc sbatch summary)
  add_test(NAME scripts.${script} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}_test.sh ${PROJECT_SOURCE_DIR})
  set_tests_properties(scripts.${script} PROPERTIES LABELS unit TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
set_tests_properties(scripts.lint PROPERTIES LABELS linters)
set_tests_properties(scripts.configure_errors PROPERTIES LABELS "unit;slow")

add_test(NAME scripts.docs COMMAND ${PROJECT_SOURCE_DIR}/scripts/check_docs.py)
set_tests_properties(scripts.docs PROPERTIES LABELS unit TIMEOUT 60)

add_test(NAME scripts.needs_data
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/needs_data_test.sh ${PROJECT_SOURCE_DIR} $<TARGET_FILE:gossamer>)
set_tests_properties(scripts.needs_data PROPERTIES LABELS integration TIMEOUT 300)

if(GOSSAMER_SANITIZE)  # the rest installs the libraries for programs that have no sanitizer
  return()
endif()

# The example of a project that uses the library. The second builds Gossamer once more.
foreach(how installed fetched)
  add_test(NAME scripts.own_compressor.${how} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/own_compressor_test.sh ${how}
                                                      ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  set_tests_properties(scripts.own_compressor.${how} PROPERTIES LABELS integration TIMEOUT 300)
endforeach()
set_tests_properties(scripts.own_compressor.fetched PROPERTIES LABELS "integration;slow" TIMEOUT 3600)

add_test(NAME scripts.search_path COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/search_path_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(scripts.search_path PROPERTIES LABELS integration TIMEOUT 60)

add_test(NAME scripts.start COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/start_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(scripts.start PROPERTIES LABELS integration TIMEOUT 60 SKIP_RETURN_CODE 77)
# Both install, by way of the same files in the build.
set_tests_properties(scripts.start scripts.own_compressor.installed PROPERTIES RESOURCE_LOCK installation)
