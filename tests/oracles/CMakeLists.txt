# Seeded searches for faults where features meet (CONTRIBUTING.md): a few cases always, many with the slow tests.
if(GOSSAMER_SANITIZE OR NOT GOSSAMER_HAVE_MPI OR NOT GOSSAMER_HAVE_ZMQ)
  return()
endif()

# gossamer_oracle(NAME SCRIPT FEW arguments... MANY arguments...), with the Python that has Debian's torch.
function(gossamer_oracle name script)
  cmake_parse_arguments(ARG "" "" "FEW;MANY" ${ARGN})
  set(command ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}/${script} $<TARGET_FILE:gossamer>)
  add_test(NAME oracles.${name} COMMAND ${command} ${ARG_FEW})
  add_test(NAME oracles.${name}_long COMMAND ${command} ${ARG_MANY})
  set_tests_properties(oracles.${name} PROPERTIES LABELS "integration;mpi;zmq" TIMEOUT 900)
  set_tests_properties(oracles.${name}_long PROPERTIES LABELS "integration;mpi;zmq;slow" TIMEOUT 5400)
endfunction()

gossamer_oracle(combinations oracle.py FEW mended,1-15 MANY 16-900)
foreach(kept pipelines peers on-demand)
  add_test(NAME oracles.${kept}
    COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/combinations/oracle.py $<TARGET_FILE:gossamer> 1-150 --${kept})
  set_tests_properties(oracles.${kept} PROPERTIES LABELS "integration;mpi;zmq;slow" TIMEOUT 1800)
endforeach()
add_test(NAME oracles.added
  COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/combinations/oracle.py $<TARGET_FILE:test_own_module> 1-150 --added)
set_tests_properties(oracles.added PROPERTIES LABELS "integration;mpi;zmq;slow" TIMEOUT 3600)
if(NOT GOSSAMER_SANITIZE)
  add_test(NAME oracles.gpu_stand_in
    COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/combinations/oracle.py $<TARGET_FILE:gossamer> 1-90
            --gpu ${GOSSAMER_STAND_IN})
  set_tests_properties(oracles.gpu_stand_in PROPERTIES LABELS "integration;mpi;zmq;slow" TIMEOUT 1800 PROCESSORS 2)
endif()
set(reused_settings ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/combinations/reused_settings.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.reused_settings COMMAND ${reused_settings} 1-20)
add_test(NAME oracles.reused_settings_long COMMAND ${reused_settings} 21-1000)
set_tests_properties(oracles.reused_settings PROPERTIES LABELS integration TIMEOUT 300 PROCESSORS 2)
set_tests_properties(oracles.reused_settings_long PROPERTIES LABELS "integration;slow" TIMEOUT 3600 PROCESSORS 2)
gossamer_oracle(learning oracle.py FEW 1-12 MANY 3001-3300)
set_tests_properties(oracles.learning oracles.learning_long PROPERTIES PROCESSORS 2)
gossamer_oracle(neighbours neighbours.py FEW --pairs 15 MANY --pairs 630 --seed 1000)
gossamer_oracle(pytorch oracle.py FEW --modules 12 MANY --first 13 --modules 1038)
add_test(NAME oracles.optimizers
  COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/optimizers.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.arrays
  COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/arrays.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.small_models
  COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/small_models.py $<TARGET_FILE:gossamer>)
set_tests_properties(oracles.arrays oracles.optimizers oracles.small_models PROPERTIES LABELS integration TIMEOUT 300)

add_test(NAME oracles.split_learning
  COMMAND ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/combinations/split_learning.py $<TARGET_FILE:gossamer>)
set_tests_properties(oracles.split_learning PROPERTIES LABELS "integration;zmq" TIMEOUT 900)

set(private_steps ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/private_steps.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.private_steps COMMAND ${private_steps})
add_test(NAME oracles.private_steps_long COMMAND ${private_steps} --first 13 --modules 500)
set_tests_properties(oracles.private_steps PROPERTIES LABELS integration TIMEOUT 300)
set_tests_properties(oracles.private_steps_long PROPERTIES LABELS "integration;slow" TIMEOUT 3600)

# Files of the current PyTorch, from the environment that tests/python/ makes.
set(current_python ${GOSSAMER_CURRENT_PYTHON}/bin/python -B)
add_test(NAME oracles.pytorch_current
  COMMAND ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/oracle.py $<TARGET_FILE:gossamer> --layers --modules 100)
add_test(NAME oracles.pretrained
  COMMAND ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/pretrained.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.families
  COMMAND ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/python
          ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/families.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.arrays_current
  COMMAND ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/arrays.py $<TARGET_FILE:gossamer>)
add_test(NAME oracles.exported_long
  COMMAND ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/oracle.py $<TARGET_FILE:gossamer> --exported --layers
          --modules 150)
add_test(NAME oracles.exported_private_long
  COMMAND ${current_python} ${CMAKE_CURRENT_SOURCE_DIR}/pytorch/private_steps.py $<TARGET_FILE:gossamer> --exported
          --modules 60)
set_tests_properties(oracles.pytorch_current oracles.arrays_current oracles.pretrained oracles.exported_long
                     oracles.exported_private_long oracles.families
  PROPERTIES LABELS "integration;slow" TIMEOUT 3600 FIXTURES_REQUIRED current_python)
set_tests_properties(oracles.combinations oracles.combinations_long PROPERTIES PROCESSORS 2)

if(TARGET gossamer_c)
  set(pairs ${GOSSAMER_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/combinations/pairs.py $<TARGET_FILE:gossamer>)
  add_test(NAME oracles.pairs COMMAND ${pairs} --every 7)
  add_test(NAME oracles.pairs_long COMMAND ${pairs})
  set_tests_properties(oracles.pairs PROPERTIES LABELS "integration;zmq" TIMEOUT 900 PROCESSORS 2)
  set_tests_properties(oracles.pairs_long PROPERTIES LABELS "integration;zmq;slow" TIMEOUT 1800 PROCESSORS 2)
endif()

# The Python package with other people's frameworks. Debian has only PyTorch.
if(TARGET gossamer_c)
  set(frameworks ${CMAKE_CURRENT_SOURCE_DIR}/frameworks/oracle.py)
  set(package PYTHONPATH=${PROJECT_SOURCE_DIR}/python GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c>)
  add_test(NAME oracles.frameworks COMMAND ${GOSSAMER_TEST_PYTHON} -B ${frameworks} pytorch 2-7)
  set_tests_properties(oracles.frameworks PROPERTIES LABELS "integration;zmq" TIMEOUT 300 ENVIRONMENT "${package}")
  set(loops ${CMAKE_CURRENT_SOURCE_DIR}/neighbours/loops.py)
  add_test(NAME oracles.neighbours_of_loops COMMAND ${GOSSAMER_TEST_PYTHON} -B ${loops} 1 13)
  add_test(NAME oracles.neighbours_of_loops_long COMMAND ${current_python} ${loops} 1 600)
  set_tests_properties(oracles.neighbours_of_loops PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT "${package}")
  gossamer_start_quickly(oracles.frameworks oracles.neighbours_of_loops)
  set_tests_properties(oracles.neighbours_of_loops_long PROPERTIES LABELS "integration;slow" TIMEOUT 1800
    ENVIRONMENT "${package}" FIXTURES_REQUIRED current_python)
  foreach(name pytorch pytorch-device lightning lightning-device opacus opacus-device transformers keras-torch keras-jax
               keras-tensorflow flax scikit-learn)
    add_test(NAME oracles.frameworks_current.${name} COMMAND ${current_python} ${frameworks} ${name} 1-30)
    set_tests_properties(oracles.frameworks_current.${name} PROPERTIES LABELS "integration;zmq;slow" TIMEOUT 1800
      ENVIRONMENT "${package}" FIXTURES_REQUIRED current_python)
  endforeach()
endif()
