#pragma once

#include <gossamer/compression/add_compressor.h>

// Returns the method's entry: its text in `gossamer list`, its setting, and how to make it.
gossamer::CompressorEntry powers_of_two();
