# The library as other projects see it, what `cmake --install` copies, and a Debian package of that (`cpack`).
include(CMakePackageConfigHelpers)

# Both from this build and from an installation: target_link_libraries(... Gossamer::gossamer), and headers named
# <gossamer/torch.h>.
set(headers ${PROJECT_BINARY_DIR}/include)
set(ours core compression gpu privacy comms datasets models client server peers simulation pipeline engine cli)
list(TRANSFORM ours REPLACE ".+" "${PROJECT_SOURCE_DIR}/\\0/*.h")
file(GLOB_RECURSE ours CONFIGURE_DEPENDS ${ours})
add_custom_command(OUTPUT ${headers}/written
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DTO=${headers} -P ${PROJECT_SOURCE_DIR}/cmake/WriteHeaders.cmake
  COMMAND ${CMAKE_COMMAND} -E touch ${headers}/written
  DEPENDS ${ours} ${PROJECT_SOURCE_DIR}/cmake/WriteHeaders.cmake VERBATIM)
add_custom_target(gossamer_headers DEPENDS ${headers}/written)
add_dependencies(gossamer_cli gossamer_headers)
target_include_directories(gossamer_cli SYSTEM INTERFACE $<BUILD_INTERFACE:${headers}>)
target_compile_features(gossamer_cli INTERFACE cxx_std_23)
# It brings libtorch as files, since another project does not see the imported targets.
set(torch_files stdc++)
set(torch_definitions "")
foreach(library torch_cpu c10 glog::glog)
  if(TARGET ${library})
    get_target_property(file ${library} LOCATION)
    get_property(definitions TARGET ${library} PROPERTY INTERFACE_COMPILE_DEFINITIONS)
    list(APPEND torch_files ${file})
    list(APPEND torch_definitions ${definitions})
  endif()
endforeach()
target_link_libraries(gossamer_cli INTERFACE "$<BUILD_INTERFACE:${torch_files}>")
target_include_directories(gossamer_cli SYSTEM INTERFACE "$<BUILD_INTERFACE:${TORCH_INCLUDE_DIRS}>")
target_compile_definitions(gossamer_cli INTERFACE "$<BUILD_INTERFACE:${torch_definitions}>")
set_target_properties(gossamer_cli PROPERTIES EXPORT_NAME gossamer)
add_library(Gossamer::gossamer ALIAS gossamer_cli)

install(TARGETS gossamer RUNTIME DESTINATION bin)
install(TARGETS gossamer_cli EXPORT GossamerTargets LIBRARY DESTINATION lib INCLUDES DESTINATION include)
install(DIRECTORY ${headers}/gossamer DESTINATION include)
install(EXPORT GossamerTargets NAMESPACE Gossamer:: DESTINATION lib/cmake/Gossamer)
configure_file(${PROJECT_SOURCE_DIR}/cmake/GossamerConfig.cmake.in ${PROJECT_BINARY_DIR}/package/GossamerConfig.cmake @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/package/GossamerConfig.cmake DESTINATION lib/cmake/Gossamer)
# What the manual shows is stable, so a project that asks for an earlier version gets this one.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/GossamerConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/GossamerConfigVersion.cmake DESTINATION lib/cmake/Gossamer)

# The program writes its manual page and its completion. A build for other processors cannot run it here.
if(NOT CMAKE_CROSSCOMPILING)
  set(pages ${PROJECT_BINARY_DIR}/pages)
  install(CODE "file(MAKE_DIRECTORY \"${pages}\")
    foreach(page man completion)
      execute_process(COMMAND \"$<TARGET_FILE:gossamer>\" list --\${page} \"${pages}/\${page}\" COMMAND_ERROR_IS_FATAL ANY)
    endforeach()")
  install(FILES ${pages}/man DESTINATION share/man/man1 RENAME gossamer.1)
  install(FILES ${pages}/completion DESTINATION share/bash-completion/completions RENAME gossamer)
endif()
file(GLOB configurations ${PROJECT_SOURCE_DIR}/experiments/*.ini)
install(FILES ${configurations} ${PROJECT_SOURCE_DIR}/docker/federation.ini DESTINATION share/gossamer)
# The program finds its experiments at the same place in a build folder and in an installation.
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/share/gossamer)
file(CREATE_LINK ${PROJECT_SOURCE_DIR}/experiments ${PROJECT_BINARY_DIR}/share/gossamer/experiments SYMBOLIC)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/experiments DESTINATION share/gossamer
        FILES_MATCHING PATTERN "*.experiment" PATTERN "*.csv" REGEX "/experiments/(bench|cluster|results)$" EXCLUDE)
install(PROGRAMS ${PROJECT_SOURCE_DIR}/scripts/get_data.sh DESTINATION share/gossamer)
install(FILES ${PROJECT_SOURCE_DIR}/scripts/cifar10_fifth.txt DESTINATION share/gossamer)

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME gossamer)
set(CPACK_PACKAGE_CONTACT "Gossamer")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION science)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# libtorch takes any BLAS, and trains 3 to 4 times slower with the reference one.
set(CPACK_DEBIAN_PACKAGE_DEPENDS libopenblas0-pthread)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "openmpi-bin, gnuplot-nox")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS libtorch-dev)
include(CPack)
