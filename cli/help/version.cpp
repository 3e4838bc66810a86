#include <torch/version.h>

#include "cli/drawing/report_page.h"
#include "cli/help/help.h"
#include "datasets/pictures/formats/stb.h"

#ifdef GOSSAMER_HAVE_MPI
#include <mpi.h>
#endif

namespace gossamer {
namespace {

std::string build_feature_line(const std::string& name, bool is_built_in) {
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
  return "gossamer " GOSSAMER_VERSION "\n" + build_feature_line("libtorch " TORCH_VERSION, true) +
         build_feature_line(mpi_name(), GOSSAMER_BUILT_MPI) +
         build_feature_line("ZeroMQ", GOSSAMER_BUILT_ZMQ) +
         build_feature_line("CUDA kernels", GOSSAMER_BUILT_CUDA) +
         build_feature_line("ONNX", GOSSAMER_BUILT_ONNX) + build_feature_line("stb", has_stb()) +
         build_feature_line("Chart.js", can_write_pages()) +
         build_feature_line("benchmarks", GOSSAMER_BUILT_BENCHMARKS);
}

}  // namespace gossamer
