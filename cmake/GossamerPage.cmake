# The library gossamer_page_files (cli/drawing/page_files.h): style and script of the HTML page, and Chart.js with its licence
# from the distribution's package. Without that package the program refuses to write pages.
find_file(GOSSAMER_CHART_JS chart.min.js PATH_SUFFIXES share/javascript/chart.js NO_CMAKE_FIND_ROOT_PATH
          DOC "chart.min.js of Chart.js 3")
find_file(GOSSAMER_CHART_JS_LICENCE copyright PATHS /usr/share/doc/libjs-chart.js NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH
          DOC "the licence of Chart.js")

# Appends to `page_code` a function that returns the bytes of `file`, or none if `file` is "".
function(gossamer_embed name file)
  set(bytes "")
  if(file)
    file(READ ${file} bytes HEX)
    string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  endif()
  set(page_code "${page_code}
std::string_view gossamer::page_files::${name}() {
  static const unsigned char bytes[] = {${bytes}0};
  return {reinterpret_cast<const char*>(bytes), sizeof bytes - 1};
}
" PARENT_SCOPE)
endfunction()

set(page_code "#include \"cli/drawing/page_files.h\"\n")
gossamer_embed(style ${PROJECT_SOURCE_DIR}/cli/drawing/report.css)
gossamer_embed(script ${PROJECT_SOURCE_DIR}/cli/drawing/report.js)
if(GOSSAMER_CHART_JS AND GOSSAMER_CHART_JS_LICENCE)
  gossamer_embed(chart_library ${GOSSAMER_CHART_JS})
  gossamer_embed(chart_licence ${GOSSAMER_CHART_JS_LICENCE})
else()
  gossamer_lacking("Chart.js" libjs-chart.js "write no HTML pages")
  gossamer_embed(chart_library "")
  gossamer_embed(chart_licence "")
endif()
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/page_files.cpp CONTENT "${page_code}" @ONLY)
unset(page_code)
add_library(gossamer_page_files STATIC ${PROJECT_BINARY_DIR}/page_files.cpp)
target_link_libraries(gossamer_page_files PRIVATE gossamer_flags)
