#pragma once

namespace gossamer {

// One lambda per alternative, for std::visit: an alternative without one does not compile.
template <class... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <class... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

}  // namespace gossamer
