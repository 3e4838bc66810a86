#pragma once

#include <mutex>
#include <string>

#include "datasets/pictures/formats/raster.h"

namespace gossamer {

// Counts the pictures that were changed on reading, for one line of the log per kind. Thread-safe.
class PictureConversionLog {
 public:
  void note(const Raster& raster, const std::string& file);
  // Logs each kind of change that is new since the last call. `channels` is the data set's channel count.
  void log_new_changes(int channels);

 private:
  struct Tally {
    std::size_t count = 0;
    std::string first;
    bool is_told = false;
  };
  std::mutex mutex_;
  Tally turned_, transparent_, vanished_, with_frames_, grey_, coloured_;
};

}  // namespace gossamer
