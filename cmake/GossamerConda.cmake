# A compiler from conda has a C library of its own, which the system's headers do not fit. With it, all packages come from
# its environment, GOSSAMER_CONDA, which need not be activated.
get_filename_component(GOSSAMER_CONDA ${CMAKE_CXX_COMPILER}/../.. ABSOLUTE)
if(NOT EXISTS ${GOSSAMER_CONDA}/conda-meta OR CMAKE_CROSSCOMPILING)
  set(GOSSAMER_CONDA "")
  return()
endif()
list(APPEND CMAKE_PREFIX_PATH ${GOSSAMER_CONDA})
list(APPEND CMAKE_IGNORE_PREFIX_PATH / /usr /usr/local)
# A cluster's own Open MPI needs libraries of the system, which the linker does not see.
foreach(kind EXE SHARED)
  string(APPEND CMAKE_${kind}_LINKER_FLAGS " -Wl,--allow-shlib-undefined")
endforeach()
