// gossamer account: what a run will have cost, or how much noise or how many steps a budget asks for.
#include "privacy/accountants/account.h"

#include <cstdio>

#include "cli/commands.h"

namespace gossamer {

int account_command(const CommandLine& line) {
  const AccountAnswer answer = account(line.extra, /*as_flags=*/true);
  for (const std::string& text : answer.explanation) std::printf("%s\n", text.c_str());
  std::printf("%s\n", answer.answer.c_str());
  return 0;
}

}  // namespace gossamer
