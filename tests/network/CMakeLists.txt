# Several hosts on one machine; skipped where the kernel does not permit that, or without Slurm.
if(GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ AND NOT GOSSAMER_SANITIZE)
  foreach(script hosts kills slow_line slurm dead_rank)
    add_test(NAME network.${script} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}_test.sh)
    set_tests_properties(network.${script} PROPERTIES LABELS "integration;slow" TIMEOUT 1200 SKIP_RETURN_CODE 77
                         RUN_SERIAL ON ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
  endforeach()
  foreach(crowd idle flood endless)
    add_test(NAME network.${crowd} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/crowd_test.py ${crowd})
    set_tests_properties(network.${crowd} PROPERTIES LABELS integration TIMEOUT 600 SKIP_RETURN_CODE 77
                         RUN_SERIAL ON ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
  endforeach()
  set_tests_properties(network.idle PROPERTIES LABELS "integration;slow")
  add_test(NAME network.mortal_ring COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mortal_ring_test.py)
  set_tests_properties(network.mortal_ring PROPERTIES LABELS "integration;slow" TIMEOUT 1200 SKIP_RETURN_CODE 77
                       RUN_SERIAL ON ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
  add_test(NAME network.disturbed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/disturbed_test.py)
  set_tests_properties(network.disturbed PROPERTIES LABELS "integration;slow" TIMEOUT 1800 SKIP_RETURN_CODE 77
                       RUN_SERIAL ON ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
  add_test(NAME network.ingress COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ingress_test.py)
  set_tests_properties(network.ingress PROPERTIES LABELS "integration;slow" TIMEOUT 1800 SKIP_RETURN_CODE 77 RUN_SERIAL ON
    ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c>;PYTHONPATH=${PROJECT_SOURCE_DIR}/python")
  add_test(NAME network.status_page COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/status_page_test.py)
  set_tests_properties(network.status_page PROPERTIES LABELS "integration;slow" TIMEOUT 600 SKIP_RETURN_CODE 77
                       ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
endif()
if(TARGET gossamer_c AND GOSSAMER_HAVE_ZMQ AND NOT GOSSAMER_SANITIZE)
  add_test(NAME network.mortal_ddp COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mortal_ddp_test.py)
  add_test(NAME network.slurm_ddp COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/slurm_ddp_test.sh)
  set_tests_properties(network.mortal_ddp network.slurm_ddp PROPERTIES LABELS "integration;slow" TIMEOUT 1200
    SKIP_RETURN_CODE 77 RUN_SERIAL ON ENVIRONMENT
    "PYTHONPATH=${PROJECT_SOURCE_DIR}/python;PYTHONDONTWRITEBYTECODE=1;GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c>")
endif()
