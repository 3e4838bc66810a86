#!/usr/bin/env bash
# Installs GCC 16 and CMake 4.4 in a running container, with this machine's micromamba and certificate authorities.
#   give_toolchain.sh CONTAINER
set -euo pipefail
micromamba=$(command -v micromamba) || {
  echo "give_toolchain.sh: skipped: needs micromamba"
  exit 77
}
docker cp "$(dirname "$0")/../../scripts" "$1:/toolchain"
docker cp --follow-link "$micromamba" "$1:/toolchain/micromamba"
docker cp --follow-link "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "$1:/toolchain/authorities.crt"
docker exec --env MAMBA_EXE=/toolchain/micromamba --env MAMBA_SSL_VERIFY=/toolchain/authorities.crt "$1" \
  /toolchain/install_toolchain.sh
