#pragma once

#include <string_view>

namespace gossamer {

// Ends the reason of a server's `disconnected` if the client has ended its session, and not its link.
inline constexpr std::string_view kClosedByClient = ", since the client has closed it";

}  // namespace gossamer
