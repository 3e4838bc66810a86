# The Python package, from python/ and with this build's library. Each file NAME_test.py runs with Debian's packages, and
# among the slow tests once more with the current ones. A file NAME_slow_test.py is slow with both.
if(GOSSAMER_SANITIZE OR NOT TARGET gossamer_c)  # Python cannot load a library that needs a sanitizer
  return()
endif()

set(current ${GOSSAMER_CURRENT_PYTHON})
add_test(NAME python.current_packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/current_packages.sh ${current})
set_tests_properties(python.current_packages PROPERTIES LABELS slow TIMEOUT 3600 FIXTURES_SETUP current_python)

# Without bytecode, each of hundreds of processes would compile the package.
set(environment PYTHONPATH=${PROJECT_SOURCE_DIR}/python PYTHONDONTWRITEBYTECODE= GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c>
    GOSSAMER=$<TARGET_FILE:gossamer> GOSSAMER_C_CLIENT=$<TARGET_FILE:c_client>
    OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 FLWR_TELEMETRY_ENABLED=0)
set(runner ${PROJECT_SOURCE_DIR}/tests/support/runner.py)
set(here ${CMAKE_CURRENT_SOURCE_DIR})

# gossamer_package_test(NAME LABEL TIMEOUT command...)
function(gossamer_package_test name label timeout)
  add_test(NAME ${name} COMMAND ${ARGN})
  set(sessions OMPI_MCA_orte_tmpdir_base=${PROJECT_BINARY_DIR}/mpi/${name})  # as in tests/support/process.cpp
  set_tests_properties(${name} PROPERTIES LABELS "integration;zmq;${label}" TIMEOUT ${timeout} SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment};${sessions};GOSSAMER_TEST_REPORT=${PROJECT_BINARY_DIR}/results/${name}")
endfunction()

file(GLOB files RELATIVE ${here} CONFIGURE_DEPENDS *_test.py)
foreach(file IN LISTS files)
  string(REPLACE _test.py "" name ${file})
  if(name MATCHES "_slow$")
    gossamer_package_test(python.${name} slow 3600 ${GOSSAMER_TEST_PYTHON} ${runner} ${here}/${file})
  else()
    gossamer_package_test(python.${name} "" 900 preloaded ${GOSSAMER_TEST_PYTHON} ${runner} ${here}/${file})
    gossamer_start_quickly(python.${name})
  endif()
  gossamer_package_test(python.current.${name} slow 3600 ${current}/bin/python ${runner} ${here}/${file})
  set_tests_properties(python.current.${name} PROPERTIES FIXTURES_REQUIRED current_python)
endforeach()
set_property(TEST python.federation python.pytorch python.readme python.simulate APPEND PROPERTY LABELS short)

# Short cases for the frameworks that Debian lacks, with the versions of pinned.txt. A skipped one counts as a failure.
add_test(NAME python.pinned_packages COMMAND ${here}/pinned_packages.sh ${GOSSAMER_PINNED_PYTHON})
set_tests_properties(python.pinned_packages PROPERTIES LABELS pinned TIMEOUT 3600 RUN_SERIAL ON COST 20000
                                                       FIXTURES_SETUP pinned_python)
function(gossamer_pinned_test name)
  gossamer_package_test(${name} pinned 900 preloaded ${GOSSAMER_PINNED_PYTHON}/bin/python ${ARGN})
  set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED pinned_python FAIL_REGULAR_EXPRESSION " is skipped \\(")
  set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT CUDA_VISIBLE_DEVICES= HF_HUB_OFFLINE=1)
endfunction()
foreach(name dp_sgd_steps flower jax saving trainers)
  gossamer_pinned_test(python.pinned.${name} ${runner} ${here}/${name}_test.py)
endforeach()
gossamer_pinned_test(python.pinned.flower_project ${runner} ${here}/flower_project_test.py -k test_a_strategy -k test_the_engine)
gossamer_pinned_test(python.pinned.released ${runner} ${here}/released_test.py -k flower)
gossamer_pinned_test(python.pinned.machines ${runner} ${here}/machines_test.py -k Fsdp2Inside.test_accumulation)
gossamer_pinned_test(python.pinned.pytorch ${runner} ${here}/pytorch_test.py -k compiled)
gossamer_pinned_test(python.pinned.export ${runner} ${here}/export_test.py -k onnx_runtime -k recipe_of_the_manual)
gossamer_pinned_test(oracles.pinned.clipping ${PROJECT_SOURCE_DIR}/tests/oracles/neighbours/loops.py 1 26)
foreach(name flax keras-jax)
  gossamer_pinned_test(oracles.pinned.${name} ${PROJECT_SOURCE_DIR}/tests/oracles/frameworks/oracle.py ${name} 2)
endforeach()

# The package as a user installs it.
foreach(way wheel git clone)
  add_test(NAME python.installed_from_${way}
    COMMAND ${PROJECT_SOURCE_DIR}/tests/scripts/wheel_test.sh ${way} ${current}/bin/python)
  set_tests_properties(python.installed_from_${way} PROPERTIES LABELS "integration;slow" TIMEOUT 3600 RUN_SERIAL ON
    FIXTURES_REQUIRED current_python)
endforeach()
