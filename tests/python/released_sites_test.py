"""Sites that released versions have enrolled go on with their keys, policies, records and personal tensors."""

import json
import pathlib
import shutil
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, small_model
from studies import PROGRAM, Studies

STORED = pathlib.Path(__file__).resolve().parents[1] / "released" / "ba1adabc"
# The sample `enrolled` is one site after two such rounds. Its policy allows the epsilon of four.
NOISE = {"privacy": {"placement": "client", "mechanism": "gaussian", "clip_norm": 1, "noise_multiplier": 4}}
ROLES = {"b": "personal"}


def train(work):
    work.submit({name: array + np.float32(1) for name, array in work.arrays().items()})


class Enrolled(Studies):
    def setUp(self):
        super().setUp()
        shutil.copytree(STORED / "enrolled", self.top, dirs_exist_ok=True)
        for secret in [*self.top.rglob("*.key"), *self.top.rglob("*.sign")]:
            secret.chmod(0o600)  # git keeps no such mode
        self.file, self.record = self.top / "site0/site.ini", self.top / "site0/record.jsonl"
        self.file.write_text(self.file.read_text().replace("/srv/study", str(self.top)))
        self.reserve_address()

    def test_its_line_admits_the_same_keys(self):
        self.command("admit", "other")
        self.command("admit", "other", (self.top / "line.txt").read_text())
        for name in ("roster.txt", "clients/0.pub"):
            self.assertEqual((self.top / "other" / name).read_text(), (self.keys / name).read_text())

    def test_it_goes_on_with_its_personal_tensors_and_its_spent_epsilon(self):
        server = self.serve_at(self.address, small_model(), [NOISE, {"run.resume": True}], rounds=4, roles=ROLES)
        model = self.site(train, small_model(), self.file, examples=1, roles=ROLES).result(LIMIT_S)
        server.result(LIMIT_S)
        self.assertEqual(model["b"].tolist(), [4, 4])
        lines = map(json.loads, self.record.read_text().splitlines())
        np.testing.assert_allclose(
            [line["epsilon"] for line in lines if "epsilon" in line],
            [gossamer.account(sampling_rate=1, noise_multiplier=4, steps=k, delta=1e-5).epsilon for k in range(1, 5)])
        self.assertIn("no fault found", self.command("audit", self.folder, self.record))

    def test_its_policy_counts_the_stored_updates_against_a_new_run(self):
        server = self.serve_at(self.address, small_model(), [NOISE, {"run.overwrite": True}], rounds=3)
        self.refused(gossamer.ConfigError, "it would raise epsilon", list, self.join(config=self.file))
        self.site(config=[self.file, {"site.record": self.top / "new.jsonl"}]).result(LIMIT_S)
        server.result(LIMIT_S)


class Study(Studies):
    stored = STORED / "study"

    def test_the_programs_record_passes_the_audit(self):
        said = self.command("audit", self.stored / "run", self.stored / "site/record.jsonl")
        self.assertRegex(said, "(?s)2 x update.*with the records of sites: 0.*no fault found")

    @unittest.skipUnless(PROGRAM[0], "GOSSAMER is not set")
    def test_its_policy_still_limits_the_columns(self):
        self.reserve_address()
        (self.top / "rows.csv").write_text("age,name,label" + "".join(f"\n{k},{k % 3},{k % 2}" for k in range(20)))
        file = self.enrol(0, "--data.path", "rows.csv", by=PROGRAM)
        shutil.copy(self.stored / "site/policy.ini", file.parent)
        keys = {**self.server_keys(), **self.keyed, "server.listen": self.address, "data.own": True,
                "data.dataset": "csv", "data.classes": 2, "model.name": "logistic", "server.evaluate": "never",
                "data.columns": "age,name", "data.label": "label"}
        self.start(*PROGRAM, "server", *(f"--{key}={value}" for key, value in keys.items()))
        self.assertIn("the run reads name", self.command("client", file, code=2, by=PROGRAM))


class StudyOfDf956d1b(Study):
    stored = STORED.with_name("df956d1b") / "study"


class StudyOf5cf4e0fb(Study):
    stored = STORED.with_name("5cf4e0fb") / "study"


if __name__ == "__main__":
    unittest.main()
