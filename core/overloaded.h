#pragma once

namespace gossamer {

// A visitor for std::visit with one lambda per alternative. A missing alternative does not compile.
template <class... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <class... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

}  // namespace gossamer
