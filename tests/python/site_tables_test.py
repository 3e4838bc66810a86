"""Each way in which a site's table differs from the run's: the pooled result, a refusal, or a warning."""

import json
import re
import unittest

import numpy as np

from studies import PROGRAM, Studies

STUDY = {"data.dataset": "csv", "data.own": True, "data.split": "site", "data.label": "outcome", "data.classes": 2,
         "data.columns": "weight,dose,sex=f|m", "data.missing": "mean", "data.standardize": "shared",
         "model.name": "logistic", "server.evaluate": "never", "run.overwrite": True}
PUBLIC_SCALE = {"data.standardize": False, "data.mean": "80,2,0,0", "data.deviation": "20,1,1,1", "data.fill": 0}
NOISE = {"privacy.mechanism": "gaussian", "privacy.placement": "client", "privacy.clip_norm": 1,
         "privacy.noise_multiplier": 1}


@unittest.skipUnless(PROGRAM[0], "GOSSAMER is not set")
class Tables(Studies):
    def setUp(self):
        super().setUp()
        self.reserve_address()
        (self.top / "tables").mkdir()
        self.files = [self.enrol(k, "--data.path", self.table(k)) for k in range(2)]

    def table(self, site, header="weight,dose,sex,outcome,smoker", order=range(5), sexes="fm", factor=1):
        draws, lines = np.random.default_rng(site), [header] if header else []
        for k in range(100):
            row = [factor * draws.normal(75, 12), draws.normal(2) if k % 4 else "", sexes[k % len(sexes)],
                   *draws.integers(2, size=2)]
            lines.append(",".join(str(row[column]) for column in order))
        (self.top / f"tables/{site}.csv").write_text("\n".join(lines))
        return f"tables/{site}.csv"

    def server(self, settings=None, *words):
        common = self.server_keys(2) | self.keyed | {"server.listen": self.address}
        server = self.program("server", *words, settings=common | STUDY | (settings or {}))
        self.wait_until(lambda: "listening" in server.said() or server.poll() is not None)
        return server

    def check(self, *flags, code):
        return self.command("check", self.files[1], *flags, code=code, by=PROGRAM)

    def model(self):
        return json.loads((self.folder / "summary.json").read_text())["model_sha256"]

    def train(self, server, *flags):
        """Returns the model's hash."""
        self.finish(self.program("client", self.files[0]), self.program("client", self.files[1], *flags), server)
        return self.model()

    def simulated(self, settings=None):
        self.finish(self.program("simulate", "--data.path=tables",
                                 settings=self.server_keys(2) | STUDY | (settings or {})))
        return self.model()


class Differences(Tables):
    def test_order_case_of_names_and_a_given_fill_give_the_pooled_result(self):
        expected = self.simulated({"data.fill": 0})
        self.assertNotEqual(self.simulated(), expected)
        self.table(1, "Smoker,Diagnosis,SEX,Dose,Weight", range(4, -1, -1))
        server = self.server({"data.fill": 0})
        self.assertEqual(self.train(server, "--data.label=diagnosis", "--data.fill=0,0,0,0.0"), expected)
        self.assertNotRegex(server.said(), "reports|units")

    def test_a_label_is_not_guessed(self):
        self.server()
        for header, order in ("weight,dose,sex,diagnosis,smoker", range(5)), ("weight,sex,dosed", (0, 2, 4)):
            self.table(1, header, order)
            self.assertRegex(self.check(code=2), "data: data.label = outcome: .*give this site's own data.label")
            self.finish(self.program("client", self.files[1]), code=2)

    def test_the_operator_learns_that_a_table_is_refused(self):
        self.table(1, "weight,dose,sex,secret_diagnosis,smoker")
        server = self.server()
        self.check(code=2)
        self.finish(self.program("client", self.files[1]), code=2)
        self.wait_until(lambda: "cannot take part" in server.said())
        self.assertEqual(re.findall("client 1 cannot.*", server.said()),
                         ["client 1 cannot take part: its settings, data or model do not fit the run (data.label); "
                          "its own log has the reason"])
        self.assertIn('"setting":"data.label"', (self.top / "site1/record.jsonl").read_text())

    def test_a_private_run_learns_nothing_of_a_refused_table(self):
        self.table(1, "weight,dose,sex,diagnosis,smoker")
        for settings in NOISE, {"privacy.secure_aggregation": "bonawitz", "data.clients": 3}:
            server = self.server(PUBLIC_SCALE | settings)
            self.finish(self.program("client", self.files[1]), code=2)
            site = self.program("client", self.files[0])
            self.wait_until(lambda: "gossamer check there says why" in server.said())
            self.assertNotIn("cannot take part", server.said())
            for process in site, server:
                process.kill()
                process.wait()
        self.assertNotIn("refusal", (self.top / "site1/record.jsonl").read_text())

    def test_the_operator_is_warned(self):
        for table, settings, flags, code, expected in [
            ({"header": "weight,dose,sex,diagnosis", "order": range(4)}, {}, [], 0, "data.label = outcome"),
            ({}, {"data.label": ""}, [], 0, "several columns could be the label"),
            ({"header": "", "order": (1, 0, 2, 3)}, {}, [], 0, "has no header"),
            ({"header": "mass,dose,sex,outcome,smoker"}, {}, [], 2, "no row has a usable value of weight "),
            ({"sexes": "FM"}, {}, [], 2, "no row has a usable value of sex "),
            ({"sexes": "fmM"}, {}, [], 0, "some categories of sex "),
            ({}, {"data.fill": 0}, ["--data.fill=1"], 0, "its own data.fill"),
            ({"factor": 2.2}, PUBLIC_SCALE, [], 0, "the values of weight do not fit"),
        ]:
            with self.subTest(expected):
                self.table(1, **table)
                server = self.server(settings)
                self.assertIn(expected, self.check(*flags, code=code).splitlines()[-1])
                self.assertNotIn("reports", server.said())
                self.train(server, *flags)
                self.assertRegex(server.said(), f"warning: client 1 reports: .*{expected}")
                self.assertIn(expected, self.command("audit", "site1/record.jsonl"))

    def test_the_server_compares_the_units_of_a_shared_scale(self):
        for factor, mean in (2.2, r"16\d"), (0, "0"):
            self.table(1, factor=factor)
            server = self.server()
            self.train(server)
            self.assertRegex(server.said(), rf"codes: weight is {mean}[^;]* client 1, and 7\d\.[^;]* client 0\n")

    def test_in_private_runs_and_secure_sums_check_fails_and_the_server_hears_nothing(self):
        self.table(1, sexes="fmM")
        third = self.enrol(2, "--data.path", self.table(2))
        for settings in NOISE, {"privacy.secure_aggregation": "bonawitz"}:
            server = self.server(PUBLIC_SCALE | settings | {"data.clients": 3})
            self.command("check", third, by=PROGRAM)
            self.assertIn("gossamer: table: some categories of sex", self.check(code=2))
            site = self.program("client", third)
            self.train(server)
            self.finish(site)
            self.assertNotIn("reports", server.said())
        self.assertNotIn("warning", (self.top / "site1/record.jsonl").read_text())

    def test_a_measured_fill_stays_at_the_server(self):
        def without_mark(file):
            file.write_text(re.sub("measured_fill.*", "", file.read_text()))
        own = {"data.standardize": True}
        expected, stored = self.simulated(own), self.top / "stored.ini"
        own |= {"data.path": "tables/0.csv", "server.evaluate": "server"}
        self.assertEqual(self.train(self.server(own)), expected)
        (self.folder / "config.ini").rename(stored)
        self.assertRegex(stored.read_text(), r"\nfill = 7\d")
        self.assertEqual(self.train(self.server(own, stored)), expected)
        without_mark(stored)
        self.assertEqual(self.train(self.server(own, stored)), expected)
        self.assertNotEqual(self.train(self.server(own | {"data.fill": 0}, stored)), expected)
        # A run of version 0.2.0 has not sent a given fill either.
        self.train(self.server(own | {"run.rounds": 1}))
        without_mark(self.folder / "config.ini")
        resumed = self.server(own | {"data.fill": 0, "run.overwrite": False, "run.resume": True})
        self.assertEqual(self.train(resumed), expected, resumed.said())

    def test_check_refuses_a_loop_as_joining_does(self):
        self.server()
        self.assertIn("data.standardize = shared", self.command("check", self.files[0], code=2))


if __name__ == "__main__":
    unittest.main()
