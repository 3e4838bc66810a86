#!/usr/bin/python3
"""gossamer init --private, and the commands of docs/privacy_guarantees.md on invented files."""

import json
import pathlib
import re
import unittest

import numpy
from PIL import Image

import hospitals_test
import init_test

FACTS = {"private": "4", "data.label": "outcome", "data.classes": "well,ill", "data.clients": "2", "rows": "300",
         "data.columns": "age=20..100,dose=-1..1,sex=F|M"}


def flags(changes=()):
    return [f"--{name}={value}" for name, value in (FACTS | dict(changes)).items() if value is not None]


class Facts(init_test.Init):
    def setUp(self):
        super().setUp()
        self.rows = [[self.draw.choice("FM"), round(self.draw.gauss(45 + 25 * (i % 2), 8), 2),
                      self.draw.choice(["", .5, -.2]), ("well", "ill")[i % 2]] for i in range(600)]
        self.write(self.rows)

    def write(self, rows, name="rows.csv"):
        init_test.write_table(name, [["sex", "age", "dose", "outcome"], *rows])

    def refusal(self, changes, path="rows.csv"):
        said = self.gossamer("init", path, *flags(changes), code=2)
        self.assertEqual(said.count("\n"), 1, said)
        self.assertEqual(list(self.top.glob("*.ini")), [])
        return said

    def test_neighbours_give_the_same_file_and_output(self):
        def written(rows):
            self.write(rows)
            self.init("rows.csv", *flags())
            return pathlib.Path("it.ini").read_bytes(), self.said

        first = written(self.rows)
        for added in ([["F", 1e9, 0, "ill"]], [["X", 50, 0, "ill"]], [["F", "old", 0, "dead"]], self.rows,
                      self.rows[:1] * 30000):
            self.assertEqual(written(self.rows + added), first)
        self.assertEqual(written([]), first)

    def test_the_settings_follow_from_the_facts(self):
        keys = self.init("rows.csv", *flags())
        self.assert_has(keys, {
            "data.columns": "age,dose,sex=F|M", "data.mean": "60,0,0.5,0.5", "data.fill": "60,0,0.5,0.5",
            "data.deviation": "20,0.5,1,1", "privacy.placement": "example", "privacy.lot_size": "48"})
        self.assertRegex(self.said, "protected +each row, with epsilon 4 .*\nfrom +the server, the other sites")
        scale = {key: keys[key] for key in ("data.columns", "data.mean", "data.deviation")}
        self.assertEqual(self.init("rows.csv", *flags(scale)), keys)
        stricter = self.init("rows.csv", *flags({"private": 1}))
        self.assertLess(float(stricter["guess.sgd.lr"]), float(keys["guess.sgd.lr"]) / 3)

    def test_public_test_rows_are_evaluated(self):
        self.write(self.rows[100:])
        self.write(self.rows[:100], "public.csv")
        self.init("rows.csv", *flags({"data.test_path": "public.csv"}))
        self.assertIn("with it.ini, public.csv, keys", self.said)
        summary = self.trained()
        self.assertEqual(list(summary["not_covered"]), ["records"])
        self.assertGreater(summary["final_test_auc"], .9)

    def test_one_message_lists_all_that_is_missing(self):
        needed = FACTS.keys() - {"private"}
        for missing in (needed, {"rows"}):
            said = self.refusal(dict.fromkeys(missing))
            self.assertEqual({name for name in needed if f"--{name} " in said}, missing)
        self.assertIn("categories of age, sex)", self.refusal({"data.columns": "age,dose=0..1,sex"}))

    def test_invalid_facts_and_weaker_guarantees_are_refused_by_name(self):
        columns = [("data.columns", text) for text in
                   ("age=9..1", "age=1-9", "age=0...5", "age=0..inf", "age=0..1,", "2=0..1,1=0..9")]
        for name, value in (*columns, ("private", "nan"), ("private", None), ("rows", 0), ("data.mean", 3),
                            ("privacy.placement", "central"), ("privacy.insecure_seed", 1), ("data.target", "number"),
                            ("privacy.sampling_rate", 0), ("data.standardize", "true"), ("data.categorical", "age"),
                            ("server.evaluate", "server")):
            self.assertIn(name, self.refusal({name: value}))

    def test_arrays_and_images_are_refused_by_name(self):
        numpy.savez("arrays.npz", x=numpy.eye(2), y=[0, 1])
        self.assertIn("npy: gossamer init --private", self.refusal({}, "arrays.npz"))
        pathlib.Path("photos/cat").mkdir(parents=True)
        Image.new("L", (4, 4)).save("photos/cat/1.png")
        self.assertIn("pictures: gossamer init --private", self.refusal({}, "photos"))


class Page(hospitals_test.PageTest):
    def commands(self):
        """Runs the page's init. Returns its simulations by name, and its evaluation."""
        page = self.page("docs/privacy_guarantees.md")
        page.command("gossamer simulate --model.name")  # guides_test.py runs it
        self.said = self.shell(page.command("gossamer init"))
        return ({name: page.command(f"gossamer simulate private.ini --run.name {name}")
                 for name in ("server", "ring", "gossip")}, page.command("gossamer evaluate"))

    def score(self, evaluate, metric="auc"):
        return float(re.search(rf"test_{metric} (\S+)", self.shell(evaluate))[1])

    def assert_private(self, folder):
        summary = json.loads((self.top / folder / "summary.json").read_text())
        self.assertTrue(3.9 < summary["epsilon"] <= 4, summary)
        self.assertEqual(list(summary["not_covered"]), ["records"])


class Hospitals(Page):
    def setUp(self):
        super().setUp()
        hospitals_test.write_hospitals(self.top / "heart")
        self.simulations, self.evaluate = self.commands()

    def assert_learned(self, name):
        self.assert_private(f"runs/{name}")
        self.assertGreater(self.score(self.evaluate.replace("runs/server", f"runs/{name}")), .8)

    def test_a_server_a_ring_and_gossip_learn(self):
        for name, simulate in self.simulations.items():
            self.assertNotIn("unlikely", self.shell(simulate))
            self.assert_learned(name)

    def test_the_model_alone_tells_its_guarantee(self):
        self.shell(self.simulations["server"])
        (self.top / "new.csv").write_text("66,1,4,150,270,0,2,105,1,2.6,2,?,?\n")
        (self.top / "runs/server/model.safetensors").rename(self.top / "given.safetensors")
        self.assertIn("given.safetensors states epsilon 4 at delta 1e-05 for each example\n",
                      self.shell("gossamer predict --model given.safetensors --input new.csv"))
        (self.top / "new.csv").write_text("66,1,4,high,270,0,2,105,1,2.6,2,?,?\n")
        self.assertIn("'high'; expected a finite number in column 4\nexit code 4",
                      self.shell("gossamer predict --model given.safetensors --input new.csv || echo exit code $?"))

    def test_the_printed_commands_train_real_sites(self):
        _, keygen, server, client = re.findall(r"(?m)^ +(gossamer .*)", self.said.replace("ADDRESS", "127.0.0.1"))
        self.shell(keygen)
        sites = (self.top / "heart").rename(self.top / "sites")  # the server has no data
        self.start(server)
        for k, file in enumerate(sorted(sites.iterdir())):
            self.start(client.replace("K", str(k)).replace("DATA", str(file)))
        self.finish()
        sites.rename(self.top / "heart")
        self.assert_learned("heart")


if __name__ == "__main__":
    unittest.main()
