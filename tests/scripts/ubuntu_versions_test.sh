#!/usr/bin/env bash
# The README's two commands on an imitation of Ubuntu 24.04, in a copy of the checkout: conda-forge's packages in its
# versions, its compiler's hardening, and an apt without libtorch. Ends with 77 (skipped) without conda.
#   ubuntu_versions_test.sh ENVIRONMENT     a folder that keeps those packages
set -euo pipefail
source=$(cd "$(dirname "$0")/../.." && pwd)
source "$source/scripts/conda.sh"
conda_tool >/dev/null || {
  echo "ubuntu_versions_test.sh: skipped: needs micromamba, mamba or conda"
  exit 77
}
mapfile -t packages < <(listed_packages <"$source/tests/scripts/ubuntu_versions.yml")
create_environment "$1" "${packages[@]}"
enter_environment "$1"
export CXXFLAGS='-D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection -fcf-protection'

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin"
for tool in apt-cache apt-get dpkg-query; do ln -s /bin/true "$work/bin/$tool"; done
PATH=$work/bin:$PATH
"$source/tests/scripts/commit_copy.sh" "$source" "$work/project"
cd "$work/project"
python3 -m venv --system-site-packages .pytorch  # in place of Ubuntu's /usr/bin/python3

scripts/quickstart.sh
ldd build/release/libgossamer_cli.so | grep -F "$PWD/.pytorch" | grep -F libtorch_cpu.so
scripts/test.sh
cmake --build --preset release -j "$(scripts/jobs.sh)" --target torch_stand_in {kernels,trainer}_on_fibres_tests
