// A site's record as an audit reads it, a line of enrolment, and the addresses of a server and a proxy.
#include <cstdint>
#include <fstream>
#include <string>

#include "comms/web/address.h"
#include "engine/settings/configuration.h"
#include "engine/site/commands.h"
#include "tests/fuzz/fuzz_folder.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace g = gossamer;
  static const g::Options options(g::full_schema());
  const std::string text(reinterpret_cast<const char*>(data), size), file = g::fuzz_folder() / "record.jsonl";
  const auto refused_or = [](const auto& read) {
    try {
      read();
    } catch (const g::Error&) {
      return;
    }
  };
  const auto print = [](const std::string& line) { g::require(line.find('\n') == line.npos); };
  std::ofstream(file, std::ios::binary) << text;
  refused_or([&] { g::audit_command({{file, file}, options, print}); });
  refused_or([&] {
    g::PrivacySpending spent;
    g::read_record(file, false,
                   [&](const g::RecordLine& line, const std::string&) { spent.add_record_line(line); });
    static_cast<void>(spent.epsilon(1e-5));
  });
  refused_or([&] { g::admit_command({{file, text}, options, print}); });
  refused_or([&] { g::require(g::parse_web_address("", "ws://" + text).text().find('\n') == text.npos); });
  refused_or([&] { g::proxy_for({"wss", "10.0.0.1", "443", "/"}, text, text); });
  return 0;
}
