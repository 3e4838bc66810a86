#!/usr/bin/env bash
# No library is looked for in the current folder, which may hold other people's data.
#   search_path_test.sh BUILD_DIR
set -euo pipefail
for file in gossamer libgossamer_cli.so libgossamer.so; do
  tried=$(LD_LIBRARY_PATH='' LD_DEBUG=libs ldd "$1/$file" 2>&1 | grep 'trying file=')
  if grep -v 'file=/' <<<"$tried"; then
    echo "search_path_test.sh: $file looks for libraries in the current folder" >&2
    exit 1
  fi
done
