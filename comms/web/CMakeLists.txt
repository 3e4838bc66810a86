# A library of its own, so that Beast's headers are compiled once.
gossamer_library(gossamer_web
  SOURCES address.cpp dialer.cpp relay.cpp tls_stream.cpp tunnel.cpp
  LINKS gossamer_core
  PACKAGES PkgConfig::OPENSSL)
target_include_directories(gossamer_web SYSTEM PRIVATE ${BEAST_INCLUDE})
# Boost 1.74's coroutines do not compile with current compilers.
target_compile_definitions(gossamer_web PRIVATE BOOST_ASIO_DISABLE_CO_AWAIT)
if(GOSSAMER_SANITIZE MATCHES thread)  # it has no fences, and Asio's handlers pass through a mutex anyway
  target_compile_definitions(gossamer_web PRIVATE BOOST_ASIO_DISABLE_FENCED_BLOCK)
endif()
