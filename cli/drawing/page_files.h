#pragma once

#include <string_view>

// Files that cmake/GossamerPage.cmake compiles into the program.
namespace gossamer::page_files {

std::string_view style();          // cli/drawing/report.css
std::string_view script();         // cli/drawing/report.js
std::string_view chart_library();  // Chart.js; empty if the build did not find it
std::string_view chart_licence();

}  // namespace gossamer::page_files
