# The Python package, from python/ and with this build's library. Each file NAME_test.py runs with Debian's packages, and
# among the slow tests once more with the current ones. A file NAME_slow_test.py is slow with both.
if(GOSSAMER_SANITIZE OR NOT TARGET gossamer_c)  # Python cannot load a library that needs a sanitizer
  return()
endif()

set(current ${GOSSAMER_CURRENT_PYTHON})
add_test(NAME python.current_packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/current_packages.sh ${current})
set_tests_properties(python.current_packages PROPERTIES LABELS slow TIMEOUT 3600 FIXTURES_SETUP current_python)

set(environment PYTHONPATH=${PROJECT_SOURCE_DIR}/python PYTHONDONTWRITEBYTECODE=1 GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c>
    GOSSAMER=$<TARGET_FILE:gossamer> GOSSAMER_C_CLIENT=$<TARGET_FILE:c_client>
    OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 FLWR_TELEMETRY_ENABLED=0)
function(gossamer_package_test name python file)
  add_test(NAME ${name} COMMAND ${python} ${PROJECT_SOURCE_DIR}/tests/support/runner.py ${CMAKE_CURRENT_SOURCE_DIR}/${file})
  set(sessions OMPI_MCA_orte_tmpdir_base=${PROJECT_BINARY_DIR}/mpi/${name})  # as in tests/support/process.cpp
  set_tests_properties(${name} PROPERTIES LABELS "integration;zmq" TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment};${sessions};GOSSAMER_TEST_REPORT=${PROJECT_BINARY_DIR}/results/${name}")
  if(ARGN OR file MATCHES "_slow_test")
    set_tests_properties(${name} PROPERTIES LABELS "integration;zmq;slow" TIMEOUT 3600 ${ARGN})
  endif()
endfunction()

file(GLOB files RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *_test.py)
foreach(file IN LISTS files)
  string(REPLACE _test.py "" name ${file})
  gossamer_package_test(python.${name} /usr/bin/python3 ${file})
  gossamer_package_test(python.current.${name} ${current}/bin/python ${file} FIXTURES_REQUIRED current_python)
endforeach()

# The package as a user installs it.
foreach(way wheel git clone)
  add_test(NAME python.installed_from_${way}
    COMMAND ${PROJECT_SOURCE_DIR}/tests/scripts/wheel_test.sh ${way} ${current}/bin/python)
  set_tests_properties(python.installed_from_${way} PROPERTIES LABELS "integration;slow" TIMEOUT 3600 RUN_SERIAL ON
    FIXTURES_REQUIRED current_python)
endforeach()
