#!/usr/bin/python3
"""gossamer partition, and runs from a file of indices."""

import json
import pathlib
import re
import shutil
import unittest
import xml.etree.ElementTree

import numpy

from fleets import address_of, lacks, model_in
from init_test import Init, write_table

RUN = "--model.name mlp --model.mlp.hidden 5 --cohort.fraction 1 --run.rounds 3 --run.threads 1"


class Partitions(Init):
    def setUp(self):
        super().setUp()
        self.rows = [[*row, self.draw.choice(["west", "north", "east"])] for row in self.measurements(150, "abc")]
        self.save()

    def save(self):
        write_table("t.csv", [["label", "u", "v", "w", "site"], *self.rows])
        write_table("test.csv", [["label", "u", "v", "w", "site"], *self.rows[:40]])

    def partition(self, words):
        self.said = self.gossamer("partition", *words.split(), "--out", "p.json")
        return json.loads(pathlib.Path("p.json").read_text())

    def outcome(self, words):
        self.said = self.gossamer("simulate", *f"{RUN} {words} --run.out out --run.overwrite".split())
        summary = json.loads(pathlib.Path("out/summary.json").read_text())
        return {key: value for key, value in summary.items() if key == "model_sha256" or key.startswith("final_")}

    def refusal(self, content, words="", code=4):
        pathlib.Path("p.json").write_text(content if isinstance(content, str) else json.dumps(content))
        return self.gossamer("simulate", *f"--data.path t.csv --data.partition_file p.json {words}".split(), code=code)

    def test_a_run_from_the_file_equals_the_run_that_it_came_from(self):
        self.rows[7][0] = self.rows[-1][0] = self.rows[30][2] = ""
        self.save()
        for words in ("--data.clients 5 --data.partition dirichlet",
                      "--data.clients 4 --data.partition shards --data.shards_per_client 3 --server.evaluate clients",
                      "--data.clients 4 --data.split site --data.standardize true --server.evaluate clients",
                      "--data.clients 4 --data.shared_fraction 0.1 --data.test_path test.csv",
                      "--data.client_column site --data.clients 2 --server.evaluate clients",
                      "--data.client_column site --data.split site --data.standardize true --server.evaluate clients",
                      "--data.client_column site --data.test_path test.csv --server.evaluate clients"):
            for missing in "mean", "drop":
                with self.subTest(words, missing=missing):
                    data = f"--data.path t.csv --data.missing {missing} {words}"
                    self.partition(data)
                    self.assertEqual(self.outcome(f"{data} --data.partition_file p.json"), self.outcome(data))

    def test_the_indices_count_the_rows_of_the_file(self):
        self.rows[3][0] = ""
        self.save()
        split = self.partition("--data.path t.csv --data.client_column site --data.missing drop")
        for site, trained in split["train"].items():
            own = [i for i, row in enumerate(self.rows) if row[4] == site and i != 3]
            self.assertEqual(sorted(trained + split["test"][site]), own)
            count = sum(self.rows[i][0] == "b" for i in trained)
            self.assertRegex(self.said, rf"\d = {site} +{len(trained)}  .*b \({count}\)")
        self.assertEqual(sorted(split["held_out"]), sorted(sum(split["test"].values(), [])))

    def test_files_of_other_tools_read_alike(self):
        lists = [list(range(k, 120, 3)) for k in range(3)]
        tests = [list(range(120 + k, 150, 3)) for k in range(3)]

        def outcome_of(content, encoding="utf-8", indent=None):
            pathlib.Path("p.json").write_text(json.dumps(content, indent=indent), encoding, newline="\r\n")
            return self.outcome("--data.path t.csv --data.partition_file p.json --server.evaluate clients")
        wanted = outcome_of(lists)
        self.assertIn("30 examples of the data are in no list", self.said)
        self.assertEqual(outcome_of(dict(enumerate(lists)), "utf-8-sig", 2), wanted)
        self.assertEqual(outcome_of({"seed": 3, "train": numpy.array(lists, float).tolist()}, "utf-16"), wanted)
        tested = outcome_of({"train": lists, "test": tests})
        self.assertNotEqual(tested, wanted)
        self.assertEqual(outcome_of({k: {"train": lists[k], "val": [], "test": tests[k]} for k in range(3)}), tested)
        outcome_of([*lists, []])
        self.assertIn("1 of 4 clients have no example", self.said)

    def test_a_wrong_file_is_refused(self):
        for content, reason in (([[0, 1], [2, 1]], 'index 1 of client "1" stands twice'),
                                ({"train": [[0, 1]], "test": [[1]]}, "index 1 of the test examples stands twice"),
                                ({"train": [[0]], "test": [[1]], "held_out": [2]}, "not in held_out"),
                                ({"train": {"a": [0]}, "test": {"b": [1]}}, "none in train"),
                                ([[0, 150]], "the data has 150 training examples"), ([[0, -1]], "-1 is not an index"),
                                ({"train": [0, 1], "test": [2]}, "is no client's"), ({"0": 1, "1": 0}, "no indices"),
                                ('{"a": [0], "a": [1]}', "stands twice"), ("{0: [1]}", "not JSON"), ("", "not JSON"),
                                ("[" * 100_000, "nested too deeply")):
            self.assertIn(reason, self.refusal(content).replace("'", '"').replace('client"s', "client's"))
        self.assertIn("p.json has 2 clients", self.refusal([[0, 1], [2, 3]], "--data.clients 3", 2))
        self.assertIn("replaces it", self.refusal([[0, 1], [2, 3]], "--data.partition iid", 2))
        self.assertIn("not in a private run", self.refusal([[0, 1]], "--privacy.mechanism gaussian", 2))

    def test_a_resumed_run_keeps_its_file(self):
        self.partition("--data.path t.csv --data.clients 3")
        data = "--data.path t.csv --data.clients 3 --data.partition_file p.json"
        wanted = self.outcome(data)["model_sha256"]
        first = f"simulate {RUN} {data} --run.out part"
        self.gossamer(*first.replace("rounds 3", "rounds 2").split())
        self.gossamer(*first.replace("--data.partition_file p.json", "").split(), "--run.resume", code=2)
        shutil.copy("p.json", "kept.json")
        self.partition("--data.path t.csv --data.clients 3 --run.seed 2")
        self.assertIn("the examples have changed", self.gossamer(*first.split(), "--run.resume", code=2))
        shutil.copy("kept.json", "p.json")
        self.gossamer(*first.split(), "--run.resume")
        self.assertEqual(model_in(pathlib.Path("part")), wanted)

    def test_the_clients_of_init_yield_to_the_file(self):
        self.partition("--data.path t.csv --data.clients 6")
        self.init("t.csv", "--data.client_column", "", "--run.rounds", "2")
        self.assertEqual(self.resolved("--data.partition_file", "p.json")["data.clients"], "6")
        self.assertEqual(self.init("t.csv", "--data.partition_file", "p.json")["data.clients"], "6")

    @unittest.skipIf(lacks("ZeroMQ"), "built without ZeroMQ")
    def test_each_client_of_a_fleet_needs_the_file(self):
        self.partition("--data.path t.csv --data.clients 2 --data.partition dirichlet")
        data, address = "--data.path t.csv --data.partition_file p.json", address_of(self.free_port())
        server = self.launch(f"server {RUN} {data} --server.listen {address} --run.out fleet")
        lacking = self.launch(f"client --data.path t.csv --server.connect {address} --client.id 0")
        self.assertIn("data.partition_file is not set", self.finish(lacking, code=2))
        self.finish(server, *(self.launch(f"client {data} --server.connect {address} --client.id {k}") for k in (0, 1)))
        self.assertEqual(model_in(pathlib.Path("fleet")), self.outcome(data)["model_sha256"])

    def test_a_private_configuration_warns_and_writes_for_the_owner(self):
        self.partition("--data.path t.csv --data.clients 3 --privacy.mechanism gaussian")
        self.assertIn("epsilon does not cover", self.said)
        self.assertEqual(pathlib.Path("p.json").stat().st_mode & 0o777, 0o600)

    @unittest.skipUnless(shutil.which("gnuplot"), "no gnuplot")
    def test_pictures_keep_names_as_text(self):
        for row in self.rows:
            row[4] = {"west": "50% <w>", "north": "`id`'s", "east": "a&b"}[row[4]]
        self.save()
        self.gossamer(*"partition --data.path t.csv --data.client_column site --out p.svg --out p.png".split())
        texts = "".join(xml.etree.ElementTree.parse("p.svg").getroot().itertext())
        for name in "50% <w>", "`id`'s", "a&b":
            self.assertIn(name, texts)
        self.assertEqual(pathlib.Path("p.png").read_bytes()[1:4], b"PNG")
        said = self.gossamer(*"partition --data.clients 300 --data.digits.samples_per_client 2 --out p.svg".split())
        self.assertEqual(len(re.findall(r"^\d+ +2  ", said, re.M)), 300)
        self.assertIn("200 of 300 are shown", pathlib.Path("p.svg").read_text())
        self.assertIn("there are no indices", self.gossamer("partition", "--out", "p.json", code=2))


if __name__ == "__main__":
    unittest.main()
