# The course of a run, its roles over ZeroMQ, and models as named tensors.
set(engine_sources coordinators.cpp emulated_network.cpp limits.cpp plan.cpp run.cpp tensor_file.cpp tensor_server.cpp)
if(GOSSAMER_HAVE_ZMQ)
  list(APPEND engine_sources security.cpp serve.cpp)
endif()
list(TRANSFORM engine_sources PREPEND ${PROJECT_SOURCE_DIR}/engine/)
target_sources(gossamer_engine PRIVATE ${engine_sources})
target_link_libraries(gossamer_engine PRIVATE nlohmann_json::nlohmann_json)
if(GOSSAMER_BUILD_TESTS AND GOSSAMER_HAVE_ZMQ)
  gossamer_test(serve_tests THREADS LABELS zmq
    SOURCES tests/engine/serve_test.cpp tests/engine/tensor_file_test.cpp
    LINKS gossamer_engine gossamer_session)
  if(GOSSAMER_WITH_TORCH AND GOSSAMER_HAVE_MPI)
    gossamer_python_test(tensor_server tests/integration/tensor_server)
  endif()
endif()
