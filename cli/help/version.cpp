#include <torch/version.h>

#include "cli/drawing/report_page.h"
#include "cli/help/help.h"
#include "client/datasets/pictures/formats/stb.h"

#ifdef GOSSAMER_HAVE_MPI
#include <mpi.h>
#endif

namespace gossamer {
namespace {

std::string part_line(const std::string& name, bool is_built_in) {
  return (is_built_in ? "built with " : "built without ") + name + '\n';
}

// Returns the MPI library's name and release, which mpirun has to match.
std::string mpi_name() {
#ifdef OMPI_MAJOR_VERSION
  return "Open MPI " + std::to_string(OMPI_MAJOR_VERSION) + '.' + std::to_string(OMPI_MINOR_VERSION);
#else
  return "MPI";
#endif
}

}  // namespace

std::string version_text() {
  return "gossamer " GOSSAMER_VERSION "\n" + part_line("libtorch " TORCH_VERSION, true) +
         part_line(mpi_name(), GOSSAMER_BUILT_MPI) + part_line("ZeroMQ", GOSSAMER_BUILT_ZMQ) +
         part_line("CUDA kernels", GOSSAMER_BUILT_CUDA) + part_line("ONNX", GOSSAMER_BUILT_ONNX) +
         part_line("stb", has_stb()) + part_line("Chart.js", can_write_pages()) +
         part_line("benchmarks", GOSSAMER_BUILT_BENCHMARKS);
}

}  // namespace gossamer
