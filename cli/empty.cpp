// The source of the empty stand-in libraries of cmake/GossamerEmptyLibraries.cmake.
