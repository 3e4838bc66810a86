#include "datasets/pictures/scaling.h"

#include <string>

#include "core/error.h"
#include "core/resumed_folder.h"
#include "datasets/pictures/fast_scaler.h"
#include "datasets/pictures/formats/stb.h"

namespace gossamer {
namespace {

constexpr const char* kScalerKey = "data.pictures.scaler";

}  // namespace

Scaler chosen_scaler(const Options& options) {
  return options.text(kScalerKey) == "stb" ? Scaler::stb : Scaler::fast;
}

void settle_scaler(Options& options) {
  if (options.text("data.dataset") != "pictures" || options.integer("data.pictures.size") == 0) return;
  std::string name = options.text(kScalerKey);
  const auto stored = stored_setting(options, kScalerKey, "stb");
  if (name == "auto") name = stored.value_or("fast");
  // A stored `auto` means that the run scaled nothing; a changed size is refused elsewhere.
  if (stored && stored != name && stored != "auto")
    throw ConfigError("data.pictures.scaler = " + name + ": the run was begun with " + *stored +
                      ", whose pixels differ; leave it out, or begin a new run");
  if (name == "stb")
    options.set_default(kScalerKey, name);  // keeps it out of the digest, so stored runs still match
  options.set(kScalerKey, name);
}

Raster resize_raster(const Raster& raster, int width, int height, Scaler scaler) {
  Raster scaled = blank_raster(width, height, raster.channels, raster.is_deep);
  scaler == Scaler::stb ? scale_with_stb(raster, scaled) : scale_fast(raster, scaled);
  return scaled;
}

}  // namespace gossamer
