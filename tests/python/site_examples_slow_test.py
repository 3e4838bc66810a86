"""The systemd unit and the Kubernetes manifests, against their schemas."""

import importlib.util
import pathlib
import shutil
import subprocess
import unittest

FOLDER = pathlib.Path(__file__).parents[2] / "examples/site"


class Schemas(unittest.TestCase):
    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd is not installed")
    def test_the_unit(self):
        done = subprocess.run(["systemd-analyze", "verify", FOLDER / "gossamer-site.service"], capture_output=True)
        self.assertEqual((done.returncode, done.stdout + done.stderr), (0, b""))

    @unittest.skipUnless(importlib.util.find_spec("kubernetes_validate"), "kubernetes-validate is not installed")
    def test_the_manifests(self):
        import kubernetes_validate
        import yaml
        resources = [one for file in FOLDER.glob("*.yaml") for one in yaml.safe_load_all(file.read_text())]
        self.assertEqual(len(resources), 5)
        version = kubernetes_validate.utils.latest_version()
        for resource in resources:
            kubernetes_validate.validate(resource, version, strict=True)
            self.assertRaises(kubernetes_validate.ValidationError, kubernetes_validate.validate,
                              resource | {"specs": {}}, version, strict=True)


if __name__ == "__main__":
    unittest.main()
