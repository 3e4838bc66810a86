#pragma once

#include <string_view>

// Files that cmake/GossamerPage.cmake compiles into the program.
namespace gossamer::page_files {

std::string_view style();          // cli/page/report.css
std::string_view script();         // cli/page/report.js
std::string_view chart_library();  // Chart.js; empty if the build did not find it
std::string_view chart_licence();

}  // namespace gossamer::page_files
