#include "datasets/pictures/picture_remarks.h"

#include <utility>

#include "core/logging.h"

namespace gossamer {

void PictureConversionLog::note(const Raster& raster, const std::string& file) {
  const std::scoped_lock lock(mutex_);
  const auto count_if = [&](bool applies, Tally& tally) {
    if (applies && tally.count++ == 0) tally.first = file;
  };
  count_if(raster.was_turned, turned_);
  count_if(raster.was_transparent, transparent_);
  count_if(raster.vanished_on_white, vanished_);
  count_if(raster.has_more_frames, with_frames_);
  count_if(raster.channels == 1, grey_);
  count_if(raster.channels == 3, coloured_);
}

void PictureConversionLog::log_new_changes(int channels) {
  const std::scoped_lock lock(mutex_);
  const auto tell_of = [](Tally& tally, void (*log)(const std::string&), const char* fact) {
    if (tally.count == 0 || std::exchange(tally.is_told, true)) return;
    log(tally.first + (tally.count > 1 ? " and " + std::to_string(tally.count - 1) + " more" : "") + ": " +
        fact);
  };
  tell_of(turned_, log_info, "turned upright, by the orientation in the file");
  tell_of(transparent_, log_info, "transparent pixels are laid on white");
  tell_of(vanished_, log_warning, "white on a transparent ground, so all white; save it with a dark ground");
  tell_of(with_frames_, log_warning, "several frames or pages; only the first is read");
  if (channels == 3) tell_of(grey_, log_info, "grey, read as colour");
  if (channels == 1) tell_of(coloured_, log_info, "colour, read as grey");
}

}  // namespace gossamer
