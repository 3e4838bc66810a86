# Debian links libtorch_cpu to OpenCV and FFmpeg, of which it calls nothing. They bring three quarters of the libraries
# that a start loads, and half of its memory. The program `gossamer` finds an empty library under their names first; other
# programs, which may have a use for them, do not.
execute_process(COMMAND ${CMAKE_READELF} --dynamic ${GOSSAMER_TORCH_LOCATION} OUTPUT_VARIABLE needed ERROR_QUIET)
execute_process(COMMAND ${CMAKE_NM} --dynamic --undefined-only ${GOSSAMER_TORCH_LOCATION} OUTPUT_VARIABLE called ERROR_QUIET)
string(REGEX MATCHALL "lib(opencv_|av|sw(scale|resample))[a-z0-9_]*\\.so[.0-9]*" unused "${needed}")
if(NOT unused OR called MATCHES " (_ZNK?2cv|av_|avcodec_|avformat_|swr_|sws_)")
  return()
endif()

set(folder ${PROJECT_BINARY_DIR}/empty)
add_library(gossamer_empty SHARED empty.cpp)
set_target_properties(gossamer_empty PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${folder})
target_link_options(gossamer_empty PRIVATE -nostdlib)
foreach(name IN LISTS unused)
  add_custom_command(TARGET gossamer_empty POST_BUILD
    COMMAND ${CMAKE_COMMAND} -E create_symlink libgossamer_empty.so ${folder}/${name} VERBATIM)
endforeach()
add_dependencies(gossamer gossamer_empty)
install(DIRECTORY ${folder}/ DESTINATION lib/gossamer USE_SOURCE_PERMISSIONS)

# As DT_RPATH, which holds for the libraries of libraries, too.
target_link_options(gossamer PRIVATE -Wl,--disable-new-dtags)
set_property(TARGET gossamer APPEND PROPERTY INSTALL_RPATH "$ORIGIN/empty")
