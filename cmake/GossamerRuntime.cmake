# A compiler that is not the distribution's has a newer C++ library than the machines that get an installation. So the
# installation has a copy in lib/gossamer. A build from conda's packages finds it in their environment.
if(GOSSAMER_CONDA OR GOSSAMER_WHEEL OR NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
foreach(name libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${name} OUTPUT_VARIABLE file
                  OUTPUT_STRIP_TRAILING_WHITESPACE)
  file(REAL_PATH ${file} file)
  if(EXISTS ${file} AND NOT file MATCHES "^(/usr)?/lib")
    execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded -o ${PROJECT_BINARY_DIR}/CMakeFiles/${name} ${file}
                    COMMAND_ERROR_IS_FATAL ANY)
    install(FILES ${PROJECT_BINARY_DIR}/CMakeFiles/${name} DESTINATION lib/gossamer COMPONENT c)
  endif()
endforeach()
