#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "core/options.h"
#include "datasets/pictures/picture_table.h"

// Lists a data set of pictures in any layout: folders of classes, folders of sites, or a table.
namespace gossamer {

// Lists the pictures at `place`, which the setting `key` names. Opens no picture, and logs nothing. Throws
// FileError and ConfigError.
PictureSet find_picture_set(const std::filesystem::path& place, const std::string& key,
                            const PictureLayout& layout);

// Returns what the settings say about the layout.
PictureLayout picture_layout(const Options& options);

// Returns whether data.path has a folder or a table per site.
bool pictures_have_sites(const Options& options);

}  // namespace gossamer
