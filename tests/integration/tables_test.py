#!/usr/bin/python3
"""Tables of several sites: one configuration as a simulation and as a fleet, and runs whose data changes."""

import json
import random
import unicodedata
import unittest

import fleets

SITES = ("east.dat", "north.txt", "south.csv", "west.data")


class Tables(fleets.Runs):
    def start(self, command, keys, launcher=()):
        words = [*launcher, fleets.PROGRAM, command, *keys.split(), "--run.threads", "1"]
        started = fleets.Started(words, self.new_path())
        self.addCleanup(started.kill)
        return started

    def write_sites(self, label):
        """Sites on different levels. East never measures the dose, north lacks that column, west has one ward."""
        rng = random.Random(5)
        folder = self.top / "sites"
        folder.mkdir()
        (folder / "README.md").write_text("# Four wards\n\nOne file, one site.\n")
        for site, name in enumerate(SITES):
            columns = [c for c in ("age", "dose", "ward", "outcome") if (site, c) != (1, "dose")]
            lines = [",".join(columns)]
            for _ in range(50 + 20 * site):
                age, dose = rng.gauss(50 + 4 * site, 10), rng.gauss(300, 40)
                row = {"age": "?" if rng.random() < 0.05 else f"{age:.1f}", "dose": f"{dose:.0f}" if site else "",
                       "ward": "c" if site == 3 else rng.choice("ab"), "outcome": label(site, age)}
                lines.append(",".join(row[column] for column in columns))
            (folder / name).write_text("\n".join(lines) + "\n")
        return folder

    def configure(self, folder, more):
        file = self.top / "sites.ini"
        file.write_text(f"[data]\ndataset = csv\npath = {folder}\nown = true\nclients = 4\nsplit = site\n"
                        f"missing = mean\ncolumns = age,dose,ward=a|b|c\n{more}\n[server]\nevaluate = clients\n"
                        "[cohort]\nfraction = 1\n[model]\nname = logistic\n[run]\nrounds = 6\n")
        return file

    def start_fleet(self, keys, folder, out):
        address = fleets.address_of(self.free_port())
        server = self.start("server", f"{keys} --data.path absent --server.listen {address} --run.out {out}")
        return [server] + [self.start("client", f"{keys} --client.id {site} --data.path {folder / name} "
                                                f"--server.connect {address}") for site, name in enumerate(SITES)]

    def both_ways(self, folder, more):
        """Returns the simulation's summary, which the fleet has repeated."""
        file = self.configure(folder, more)
        self.finish(self.start("simulate", f"{file} --run.out {self.top}/one"),
                    *self.start_fleet(str(file), folder, self.top / "fleet"))
        one, fleet = (json.loads((self.top / run / "summary.json").read_text()) for run in ("one", "fleet"))
        self.assertEqual(list(one["sites"]), ["east", "north", "south", "west"])
        for field in ("model_sha256", "sites", "final_test_accuracy"):
            self.assertEqual(one[field], fleet[field], field)
        return one

    def test_merged_classes_with_agreed_means(self):
        folder = self.write_sites(lambda site, age: "0" if age < 55 and site < 3 else str(1 + int(age) % 3))
        summary = self.both_ways(folder, "standardize = shared\nclasses = 4\nmerge_classes = well=0,ill=1+2+3")
        self.assertGreater(summary["final_test_accuracy"], 0.85)

    def test_a_large_number_on_an_agreed_scale(self):
        folder = self.write_sites(lambda site, age: f"{9000 * age + 100000:.0f}")
        summary = self.both_ways(folder, "standardize = shared\ntarget = number\nstandardize_target = true")
        self.assertGreater(summary["final_test_accuracy"], 0.8)

    def test_a_run_is_not_resumed_with_other_rows(self):
        file = self.top / "rows.csv"
        rows = [f"{row / 50},{row % 7 / 7},{row % 2}\n" for row in range(60)]
        file.write_text("".join(rows))
        keys = f"--data.path {file} --data.clients 2 --cohort.fraction 1 --model.name logistic"
        mpirun = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "2")

        def start_both(more):
            return (self.start("train", f"{keys} {more} --run.out {self.top}/position", mpirun),
                    self.start("simulate", f"{keys} {more} --data.split site --run.out {self.top}/site"))

        self.finish(*start_both("--run.rounds 2"))
        file.write_text("".join(rows[1:] + rows[:1]))
        for started in start_both("--run.rounds 3 --run.resume"):
            self.assertIn(f"data.path = {file}: the examples have changed", self.finish(started, code=2))
        by_position, by_site = start_both("--run.rounds 3 --run.resume --data.checksum new")
        self.assertIn("the examples have changed", self.finish(by_position, code=2))
        self.assertIn("goes on with the new ones", self.finish(by_site))

    def test_names_from_macos_match_and_a_run_that_stored_them_goes_on(self):
        cities, kinds = ("Αθήνα", "서울", "ながさき"), ("건강", "がん")
        rows = "city,kind\n" + "".join(f"{cities[row % 3]},{kinds[row % 3 == 1]}\n" for row in range(90))
        models = []
        for of_table, of_names in ("NFC", "NFC"), ("NFD", "NFC"), ("NFC", "NFD"):
            file, out = self.top / f"{of_table}.csv", self.new_path()
            file.write_text(unicodedata.normalize(of_table, rows), encoding="utf-8")
            names = f"--data.columns city={'|'.join(cities)} --data.classes {','.join(kinds)}"
            keys = f"--data.dataset csv --data.path {file} --data.clients 2 --model.name logistic"
            first = f"{unicodedata.normalize(of_names, names)} --run.out {out} --run.rounds 2"
            self.finish(self.start("simulate", f"{keys} {first}"))
            # The last run stands for one that found its names in a table, and stored them in parts.
            given = "" if of_names == "NFD" else names
            self.finish(self.start("simulate", f"{keys} {given} --run.resume --run.out {out} --run.rounds 3"))
            self.finish(self.start("simulate", f"{out}/config.ini --run.resume --run.rounds 30"))
            summary = json.loads((out / "summary.json").read_text())
            self.assertEqual((summary["rounds"], summary["best_test_accuracy"]), (30, 1))
            models.append(summary["model_sha256"])
            said = self.finish(self.start("evaluate", f"--model {out}/model.safetensors --input {file}"))
            self.assertNotIn("warning", said)
        self.assertEqual(models, [models[0]] * 3)

    def test_a_server_with_personal_layers_reads_a_file_only_if_it_is_given_one(self):
        file = self.top / "rows.csv"
        file.write_text("".join(f"{row / 50},{row % 2}\n" for row in range(40)))
        keys = "--data.dataset csv --data.own true --data.clients 2 --model.name mlp --model.personal fc3 --dry-run"
        self.finish(self.start("server", f"{keys} --data.path {file}"),
                    self.start("server", f"{keys} --data.classes 2 --data.features 1"))

    def test_a_site_does_not_come_back_with_other_rows(self):
        file = self.top / "site.csv"
        file.write_text("".join(f"{row / 50},{row % 2}\n" for row in range(40)))
        address = fleets.address_of(self.free_port())
        keys = ("--data.dataset csv --data.own true --data.clients 1 --data.classes 2 --data.features 1 "
                "--server.evaluate clients --model.name logistic")
        server = f"{keys} --server.listen {address} --run.out {self.top}/run"
        client = f"{keys} --server.connect {address} --data.path {file} --client.state_dir {self.top}/state"
        self.finish(self.start("server", f"{server} --run.rounds 2"), self.start("client", client))
        with file.open("a") as rows:
            rows.write("0.5,1\n")
        self.start("server", f"{server} --run.rounds 3 --run.resume")
        self.assertIn("have changed since this client joined", self.finish(self.start("client", client), code=2))


if __name__ == "__main__":
    unittest.main()
