name: Toolchain
description: Makes GCC 16 and CMake 4.4 the defaults
runs:
  using: composite
  steps:
    - if: job.container.id != ''
      shell: bash
      run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates
    - uses: mamba-org/setup-micromamba@v3
    - shell: bash
      run: $(command -v sudo) env PATH="$PATH" scripts/install_toolchain.sh
