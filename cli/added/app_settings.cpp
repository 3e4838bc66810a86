#include "cli/added/app_settings.h"

#include <torch/torch.h>

#include <mutex>
#include <set>

#include "cli/added/adapters.h"
#include "cli/added/chosen_additions.h"
#include "core/logging.h"
#include "core/settings/key_hint.h"

namespace gossamer {
namespace {

struct AppSettingUsage {
  std::mutex mutex;
  std::set<std::string> asked, named;
};

AppSettingUsage& app_setting_usage() {
  static AppSettingUsage settings;
  return settings;
}

}  // namespace

const std::string* detail::find_app_setting(const Options& options, const std::string& key) {
  const std::scoped_lock lock(app_setting_usage().mutex);
  app_setting_usage().asked.insert(key);
  const auto given = options.app().find(key);
  return given == options.app().end() ? nullptr : &given->second;
}

void warn_of_unread_settings(const Options& options) {
  if (chosen_additions(options).empty()) return;
  auto& [mutex, asked, named] = app_setting_usage();
  const std::scoped_lock lock(mutex);
  for (const auto& [key, value] : options.app()) {
    if (asked.contains(key) || !named.insert(key).second) continue;
    std::string line = key;
    line.append(" = ").append(value).append(": the program has not read it by app_setting()");
    if (!asked.empty())
      line += "; the nearest that it reads is " + nearest_word(key, {asked.begin(), asked.end()});
    log_warning(line);
  }
}

}  // namespace gossamer
