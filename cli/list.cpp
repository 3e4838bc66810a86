#include "cli/list.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <iostream>
#include <sstream>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/key_hint.h"
#include "core/settings/key_scope.h"
#include "core/text/text.h"
#include "engine/rules/feature_pairs.h"
#include "engine/settings/given_settings.h"

namespace gossamer {
namespace {

constexpr std::string_view kBegin = "<!-- keys -->\n";
constexpr std::string_view kEnd = "<!-- end of keys -->\n";

// The groups of one kind as one: what chooses between them, and each method once.
struct Kind {
  std::string name;
  std::string help;
  std::vector<std::string> choosers;
  std::vector<std::string> defaults;
  std::vector<MethodInfo> methods;
};

std::vector<Kind> kinds_of(const std::vector<MethodGroup>& groups) {
  std::vector<Kind> kinds;
  for (const MethodGroup& group : groups) {
    auto kind = std::ranges::find(kinds, group.kind, &Kind::name);
    if (kind == kinds.end()) kind = kinds.insert(kinds.end(), {group.kind, group.help, {}, {}, {}});
    kind->choosers.push_back(group.chooser);
    kind->defaults.push_back(group.default_name);
    for (const MethodInfo& method : group.methods) {
      if (std::ranges::find(kind->methods, method.name, &MethodInfo::name) == kind->methods.end()) {
        kind->methods.push_back(method);
      }
    }
  }
  return kinds;
}

std::string accepted(const OptionSpec& spec) {
  if (spec.kind == OptionKind::flag)
    return "true, false" + (spec.choices.empty() ? "" : ", " + joined(spec.choices));
  if (!spec.choices.empty()) return joined(spec.choices);
  std::string range;
  if (std::isfinite(spec.minimum)) range = (spec.minimum_excluded ? "> " : ">= ") + shortest(spec.minimum);
  if (std::isfinite(spec.maximum)) range += (range.empty() ? "<= " : ", <= ") + shortest(spec.maximum);
  switch (spec.kind) {
    case OptionKind::text:
      return "text";
    case OptionKind::flag:
      break;
    case OptionKind::integer:
      return "integer" + (range.empty() ? "" : " " + range);
    case OptionKind::real:
      return "number" + (range.empty() ? "" : " " + range);
  }
  return {};
}

// A cell of a Markdown table: a bar would end it.
std::string cell(const std::string& text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '|') escaped += '\\';
    escaped += c;
  }
  return escaped;
}

std::string code(const std::string& text) { return text.empty() ? std::string() : '`' + cell(text) + '`'; }

std::string row(const std::vector<std::string>& cells) { return "| " + joined(cells, " | ") + " |\n"; }

std::string section_of(const OptionSpec& spec) { return spec.key.substr(0, spec.key.find('.')); }

bool of_one_method(const OptionSpec& one, const OptionSpec& other) {
  return one.method == other.method && one.choosers == other.choosers;
}

// The keys of a section in their order: first those that always count, then each method's together.
std::vector<const OptionSpec*> grouped(const OptionSchema& schema, const std::string& section) {
  std::vector<const OptionSpec*> keys;
  for (const OptionSpec& spec : schema.specs()) {
    if (section_of(spec) == section && spec.method.empty()) keys.push_back(&spec);
  }
  for (const OptionSpec& spec : schema.specs()) {
    if (section_of(spec) != section || spec.method.empty()) continue;
    auto place = keys.end();
    while (place != keys.begin() && !of_one_method(**(place - 1), spec)) --place;
    keys.insert(place == keys.begin() ? keys.end() : place, &spec);
  }
  return keys;
}

std::vector<std::string> sections_of(const OptionSchema& schema) {
  std::vector<std::string> sections;
  for (const OptionSpec& spec : schema.specs()) {
    if (std::ranges::find(sections, section_of(spec)) == sections.end()) sections.push_back(section_of(spec));
  }
  return sections;
}

std::string key_tables(const OptionSchema& schema) {
  std::string text;
  for (const std::string& section : sections_of(schema)) {
    text += "### [" + section + "]\n\n" + row({"setting", "default", "accepted", "meaning"}) +
            "| --- | --- | --- | --- |\n";
    const OptionSpec* before = nullptr;
    for (const OptionSpec* spec : grouped(schema, section)) {
      if (!spec->method.empty() && (before == nullptr || !of_one_method(*spec, *before)))
        text +=
            row({"*with " + code(joined(spec->choosers, "` or `") + " = " + spec->method) + "*", "", "", ""});
      text += row({code(spec->key), code(spec->default_value), cell(accepted(*spec)), cell(spec->help)});
      before = spec;
    }
    text += '\n';
  }
  return text;
}

// One line per section.
std::string keys_that(const OptionSchema& schema, bool (*applies)(const OptionSpec&)) {
  std::string text;
  for (const std::string& section : sections_of(schema)) {
    std::vector<std::string> keys;
    for (const OptionSpec* spec : grouped(schema, section)) {
      if (applies(*spec)) keys.push_back(code(spec->key));
    }
    if (!keys.empty()) text += "- " + joined(keys) + '\n';
  }
  return text + '\n';
}

std::string key_scopes(const OptionSchema& schema) {
  return "### Scopes\n\nA client adopts its server's settings, and is refused if it gives another value. It "
         "may override these:\n\n" +
         keys_that(schema, [](const OptionSpec& spec) { return scope_of(spec) == Scope::by_default; }) +
         "Each process has its own values of these, which are never sent:\n\n" +
         keys_that(schema, [](const OptionSpec& spec) { return scope_of(spec) == Scope::site; }) +
         "### Local settings\n\nThese may change when a run is resumed. Of the others, only those of its "
         "[course](resuming.md#change-the-course) may.\n\n" +
         keys_that(schema, [](const OptionSpec& spec) { return !is_in_digest(spec); });
}

std::string method_tables(const std::vector<MethodGroup>& groups) {
  std::string text;
  for (const Kind& kind : kinds_of(groups)) {
    std::string title = kind.name;
    if (!title.empty())
      title.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(title.front())));
    text += "### " + title + "\n\nChosen by ";
    for (std::size_t i = 0; i < kind.choosers.size(); ++i) {
      text += (i == 0 ? "" : " and ") + code(kind.choosers[i]) + " (default " + code(kind.defaults[i]) + ")";
    }
    text += ".\n\n" + row({"name", "description", "paper"}) + "| --- | --- | --- |\n";
    for (const MethodInfo& method : kind.methods) {
      text += row({code(method.name), cell(method.help), cell(method.paper)});
    }
    text += '\n';
  }
  return text;
}

// `head`, and beside it the words in lines of at most 80 columns.
std::string wrapped(const std::string& head, const std::string& words) {
  constexpr std::size_t kColumns = 80;
  std::string text, line = head;
  std::istringstream in(words);
  for (std::string word; in >> word;) {
    if (line.size() > head.size() && line.size() + word.size() > kColumns) {
      line.back() = '\n';
      text += std::exchange(line, padded("", head.size()));
    }
    line += word + ' ';
  }
  return text + line.erase(line.find_last_not_of(' ') + 1) + '\n';
}

}  // namespace

std::string list_methods(const std::vector<MethodGroup>& groups, std::string_view kind) {
  const std::vector<Kind> kinds = kinds_of(groups);
  std::vector<std::string> names;
  std::size_t name_width = 0;
  for (const Kind& k : kinds) {
    names.push_back(k.name);
    for (const MethodInfo& method : k.methods) {
      name_width = std::max(name_width, method.name.size());
    }
  }
  if (!kind.empty() && std::ranges::find(names, kind) == names.end()) {
    throw ConfigError("list " + std::string(kind) + ": no such kind; the nearest is " +
                      nearest_word(kind, names) + " (kinds: " + joined(names) + ")");
  }
  std::string text;
  for (const Kind& k : kinds) {
    if (!kind.empty() && k.name != kind) continue;
    text += (text.empty() ? "" : "\n") + k.name + " (" + joined(k.choosers) + ")\n";
    for (const MethodInfo& method : k.methods) {
      text += wrapped(padded("  " + method.name, name_width + 4), method.help);
      if (!method.paper.empty()) text += wrapped(padded("", name_width + 4), '(' + method.paper + ')');
    }
  }
  return text;
}

std::string reference_keys(const OptionSchema& schema, const std::vector<MethodGroup>& groups) {
  return "## Settings\n\n" + key_tables(schema) + key_scopes(schema) + "## Methods\n\n" +
         method_tables(groups);
}

std::string update_reference(std::string_view page, const OptionSchema& schema,
                             const std::vector<MethodGroup>& groups) {
  const std::size_t begin = page.find(kBegin);
  const std::size_t end = begin == std::string_view::npos ? begin : page.find(kEnd, begin + kBegin.size());
  if (end == std::string_view::npos) {
    throw FileError(
        "the page has no lines <!-- keys --> and <!-- end of keys --> to write the tables between");
  }
  std::string updated(page.substr(0, begin + kBegin.size()));
  updated += '\n' + reference_keys(schema, groups);
  updated += page.substr(end);
  return updated;
}

int list_command(const CommandLine& line, const std::vector<MethodGroup>& groups) {
  if (const auto page = line.extra.find("reference"); page != line.extra.end()) {
    write_atomically(page->second, update_reference(read_text(page->second), line.options.schema(), groups));
    return 0;
  }
  if (const auto file = line.extra.find("inputs"); file != line.extra.end()) {
    Options options = line.options;
    read_settings(options, file->second, {}, ConfigUse::model);
    for (const OptionSpec& spec : options.schema().specs()) {
      const std::string& value = options.raw(spec.key);
      const FileUse use = file_use_of(spec, value);
      if (!value.empty() && (use == FileUse::input || use == FileUse::model)) std::cout << spec.key << '=' << value << '\n';
    }
    return 0;
  }
  if (line.extra.contains("json")) {
    if (!line.positional.empty())
      throw ConfigError("list " + line.positional.front() + ": --json prints all kinds; leave the kind out");
    std::cout << list_with_features(line.options.schema(), groups);
    return 0;
  }
  std::cout << list_methods(groups, line.positional.empty() ? std::string() : line.positional.front());
  return 0;
}

}  // namespace gossamer
