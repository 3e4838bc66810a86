"""Copies the licences of the conda packages whose code is in an unpacked wheel. Run it with their environment's Python.

    python scripts/conda_licences.py WHEEL_FOLDER LICENCES_FOLDER
"""

import json
import re
import shutil
import sys
from pathlib import Path

COMPILED_IN = {"cereal", "cppzmq", "fmt", "libboost-headers", "libhwy", "libstdcxx", "nlohmann_json", "spdlog"}
HEADING = """This wheel contains code of these packages of conda-forge, whose licences are in the folders here.
The libraries in gossamer.libs/ differ from conda-forge's only in their names and search paths, and can be replaced.
"""


def main(wheel: Path, licences: Path) -> None:
    # Strip the hash that auditwheel adds to each library's name.
    bundled = {"lib/" + re.sub(r"-[0-9a-f]{8}\.", ".", file.name) for file in (wheel / "gossamer.libs").iterdir()}
    lines = [HEADING]
    for record in sorted(Path(sys.prefix, "conda-meta").glob("*.json")):
        package = json.loads(record.read_text())
        if package["name"] not in COMPILED_IN and bundled.isdisjoint(package["files"]):
            continue
        bundled -= set(package["files"])
        folder = Path(package["extracted_package_dir"])
        texts = folder / "info/licenses" if (folder / "info/licenses").exists() else folder / "share/licenses"
        shutil.copytree(texts, licences / package["name"])
        lines.append("{name} {version} ({license}): {fn}".format_map(package))
    if bundled:
        sys.exit(f"conda_licences.py: not from the environment: {', '.join(sorted(bundled))}")
    (licences / "README").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
