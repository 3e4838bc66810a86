"""Enrolment, a site's policy, a site that stays, its record, and gossamer audit."""

import json
import shutil
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, add_one, small_model
from studies import PROGRAM, Studies

NOISE = {"privacy": {"placement": "client", "mechanism": "gaussian", "clip_norm": 1, "noise_multiplier": 4}}
STAYING = """
    import logging
    logging.basicConfig(level=logging.INFO)
    for work in gossamer.join(None, examples=1, config=[file, {"site.stay": True}],
                              finished=lambda model: print("finished", flush=True)):
        work.submit(work.arrays())
    """


def lines_of(file):
    return [json.loads(line) for line in (file.parent / "record.jsonl").read_text().splitlines()]


class Sites(Studies):
    def setUp(self):
        super().setUp()
        self.reserve_address()

    def study(self, files, config=None, clients=None, rounds=2, model=None, body=add_one, **named):
        server = self.serve_at(self.address, model or small_model(), config, clients or len(files), rounds, **named)
        for site in [self.site(body, config=file, examples=1) for file in files]:
            site.result(LIMIT_S)
        return server.result(LIMIT_S)


class Enrolment(Sites):
    def test_only_a_public_line_leaves_a_site(self):
        self.enrol(0)
        flags = ("--server.connect", self.address, "--security.server_key", self.keys / "server.pub")
        line = self.command("enrol", "new", "--client.id", 0, *flags).splitlines()[-1]
        self.assertEqual(sorted(path.name for path in self.keys.glob("secret/[!.]*")), ["server.key"])
        self.assertEqual(self.command("enrol", "new", "--site.stay").splitlines()[-1], line)
        self.assertRegex((self.top / "new/site.ini").read_text(), "(?s)site.stay = true.*server.connect = tcp")
        self.assertIn("in a new folder", self.command("enrol", "new", "--client.id", 1, code=2))
        self.assertIn("a secret key", self.command("enrol", "new", flags[2], self.keys / "secret/server.key", code=2))
        self.assertIn("revoke it first", self.command("admit", self.keys, line, code=2))
        self.assertIn("not a whole line", self.command("admit", self.keys, line.replace(":0:", ":1:"), code=2))
        self.command("revoke", self.keys, 0)
        self.assertIn("admitted: 0", self.command("admit", self.keys, f" {line[:70]}\r\n{line[70:]}"))
        self.assertEqual((self.keys / "roster.txt").read_text(), f"0 {line.split(':')[3]}\n")

    def test_a_permitted_key_does_not_follow_a_second_enrolment(self):
        file = self.enrol(0)
        policy = file.parent / "policy.ini"
        suggested = policy.read_text().replace("# servers", "servers")
        policy.write_text(suggested)
        self.join(config=file).close()
        self.command("admit", "other")
        policy.write_text("servers = server.pub")
        again = ("enrol", "site0", "--security.server_key", "other/server.pub")
        self.assertIn("first write servers =", self.command(*again, code=2))
        policy.write_text(suggested)
        self.command(*again)
        self.refused(gossamer.ConfigError, "rule servers", self.join, config=file)

    def test_a_sites_target_becomes_its_limit_with_either_accountant(self):
        for accountant in "rdp", "pld":
            file = self.enrol(0, "--privacy.placement=client", "--privacy.target_epsilon=3")
            config = {"run.overwrite": True, "privacy": {"placement": "client", "mechanism": "gaussian", "clip_norm": 1,
                                                         "target_epsilon": 3, "accountant": accountant}}
            spent = self.study([file], config).summary["epsilon"]
            self.assertAlmostEqual(max(line.get("epsilon", 0) for line in lines_of(file)), spent)
            server = self.serve_at(self.address, small_model(), config)
            self.refused(gossamer.ConfigError, "it would raise epsilon from 3 to", list, self.join(config=file))
            without_policy = self.join(config=[file, {"site.policy": ""}])
            self.refused(gossamer.ConfigError, "would raise the site's epsilon from 3 to", list, without_policy)
            self.site(config=[file, {"site.policy": "", "privacy.target_epsilon": "inf"}]).result(LIMIT_S)
            server.result(LIMIT_S)
            self.command("revoke", self.keys, 0)
            shutil.rmtree(file.parent)

    def test_a_resumed_study_gains_and_loses_sites_which_keep_their_states(self):
        def count(work):
            work.state["calls"] = work.state.get("calls", 0) + 1
            work.submit({"w": work.arrays()["w"] + np.float32(work.state["calls"] * np.eye(3)[work.client])})
        files, resume = [self.enrol(client) for client in range(3)], {"run.resume": True}
        model = {"w": np.zeros(3, np.float32)}
        self.study(files[:2], model=model, body=count)
        self.study(files, resume, rounds=3, model=model, body=count)
        self.command("revoke", self.keys, 1)
        self.study(files[::2], resume, 3, 4, model, count)
        run = self.study(files[:1], resume, 1, 5, model, count)
        np.testing.assert_allclose(run.model["w"], [3 / 2 + 1 + 2 + 5, 3 / 2 + 1, 1 / 3 + 1], 1e-6)
        self.assertIn("is the final model", self.command("audit", self.folder, *self.top.glob("site?/record.jsonl")))

    def test_an_epsilon_that_rests_on_the_number_of_sites_keeps_it(self):
        central = {"privacy": NOISE["privacy"] | {"placement": "central"}}
        self.study([self.enrol(0)], central)
        self.refused(gossamer.ConfigError, "privacy.placement = central rests on that number", self.serve_at,
                     self.address, small_model(), [central, {"run.resume": True}], 2, 4)

    def test_a_run_waits_for_a_lost_site_until_it_is_revoked(self):
        files = [self.enrol(client) for client in range(2)]
        server = self.serve_at(self.address, small_model(), {"server.client_timeout_s": 4}, 2)
        self.script("for work in gossamer.join(None, config=file): os._exit(0)", file=str(files[1]))
        site = self.site(config=files[0])
        self.wait_until(lambda: "waiting up to 600 s for client 1" in self.log.text)
        self.assertEqual(self.records(), [])
        self.command("revoke", self.keys, 1)
        site.result(LIMIT_S)
        self.assertEqual(server.result(LIMIT_S).summary["rounds"], 2)


class Policies(Sites):
    def test_the_server_is_told_the_rule_and_nothing_else(self):
        file = self.enrol(0)
        server = self.serve_at(self.address, small_model())
        for rule in ("least_cohort = 2", "secure_sums = yes", "epsilon = 1e6"):
            (file.parent / "policy.ini").write_bytes(f"\ufeff[policy]\r\n{rule}\r\n".encode())
            name = rule.split()[0]
            self.refused(gossamer.ConfigError, f"by its rule {name}:", list, self.join(config=file))
            self.wait_until(lambda: f"client 0 refuses this run by its policy: {name}\n" in self.log.text)
        self.assertEqual({line["kind"] for line in lines_of(file)}, {"refusal"})
        for rule, message in (("servers = tcp://other:1", "rule servers"), ("epsilom = 1", "unknown rule")):
            (file.parent / "policy.ini").write_text(rule)
            self.refused(gossamer.ConfigError, message, self.join, config=file)
        (file.parent / "policy.ini").write_text("servers = server.pub\ncolumns = name, age\nleast_cohort = 1")
        self.site(config=file).result(LIMIT_S)
        server.result(LIMIT_S)

    def test_a_server_that_may_go_on_with_fewer_sites_is_refused(self):
        files = [self.enrol(client, policy="least_cohort = 2") for client in range(2)]
        server = self.serve_at(self.address, small_model(), {"server.start_clients": 1}, 2)
        self.refused(gossamer.ConfigError, "cohort.min_size = 2", list, self.join(config=files[0]))
        self.site(config=[files[0], {"site.policy": ""}]).result(LIMIT_S)
        server.result(LIMIT_S)
        self.study(files, {"cohort.min_size": 2, "run.overwrite": True})

    def test_questions(self):
        file = self.enrol(0, policy="questions = count")
        self.in_thread(gossamer.answer, None, {"count": lambda _: 7, "rows": lambda _: [1, 2]}, config=file)
        with gossamer.sites(self.address, [self.keyed, {"data.clients": 1}]) as sites:
            self.assertEqual(sites.ask("count"), {0: 7})
            self.refused(gossamer.RunError, "it refuses by its policy: questions", sites.ask, "rows")
        self.logged()
        self.assertEqual([line["kind"] for line in lines_of(file)], ["join", "hello", "answer", "no answer"])
        self.assertRegex(self.command("audit", file.parent / "record.jsonl"),
                         '1 x answer "count".*1 x no answer "rows"')

    def test_the_least_cohort_binds_questions_and_evaluations(self):
        files = [self.enrol(client, policy="least_cohort = 2") for client in range(2)]
        for file in files:
            self.in_thread(gossamer.answer, None, {"echo": lambda text: text}, config=file)
        with gossamer.sites(self.address, [self.keyed, {"data.clients": 2, "cohort.min_size": 2}]) as sites:
            self.refused(gossamer.RunError, "it refuses by its policy: least_cohort", sites.ask, "echo", clients=[1])
            self.assertEqual(sites.ask_each("echo", {0: "a", 1: "b"}), {0: "a", 1: "b"})
        self.logged()
        self.serve_apart({"data.clients": 2, "cohort.min_size": 2, "server.evaluate": "clients",
                          "server.evaluate_fraction": 0.5})
        self.refused(gossamer.ConfigError, "an evaluation asks only 1", list,
                     self.join(config=files[0], evaluate_client=dict))

    def test_a_site_serves_three_runs_is_killed_between_two_and_refuses_the_fourth(self):
        def epsilon(updates):
            return gossamer.account(sampling_rate=1, noise_multiplier=4, steps=updates, delta=1e-5).epsilon
        file = self.enrol(0, policy=f"epsilon = {epsilon(7)}\nprotects = client")
        site = self.script(STAYING, file=str(file))
        for number in range(3):
            self.serve_at(self.address, small_model(), [NOISE, {"run.overwrite": True}]).result(LIMIT_S)
            self.assertEqual(site.stdout.readline(), "finished\n")
            if number == 1:
                site.kill()
                site.wait()
                with (file.parent / "record.jsonl").open("a") as record:
                    record.write('{"time":"20')
                site = self.script(STAYING, file=str(file))
        spent = [line["epsilon"] for line in lines_of(file) if "epsilon" in line]
        np.testing.assert_allclose(spent, [epsilon(updates) for updates in range(1, 7)])
        fourth = self.serve_at(self.address, small_model(), [NOISE, {"run.overwrite": True}])
        self.wait_until(lambda: "client 0 refuses this run by its policy: epsilon" in self.log.text)
        self.assertIn("it would raise epsilon", next(line for line in site.stderr if "ERROR" in line))
        self.assertIsNone(site.poll())
        self.assertRegex(self.command("audit", file.parent / "record.jsonl"), "by the rule epsilon\nNOT CHECKED")
        self.site(config=[file, {"site.policy": "", "site.record": ""}]).result(LIMIT_S)
        fourth.result(LIMIT_S)

    def test_the_limit_holds_if_the_server_asks_for_more_than_it_has_planned(self):
        limit = gossamer.account(sampling_rate=1, noise_multiplier=4, steps=3, delta=1e-5).epsilon + 0.01
        file = self.enrol(0, "--run.rounds", 2, policy=f"epsilon = {limit}\nprotects = client")
        server = self.serve_at(self.address, small_model(), NOISE, rounds=9)
        self.refused(gossamer.ConfigError, "the next update would pass", self.site(config=file).result, LIMIT_S)
        self.refused(gossamer.RunError, "by its policy: epsilon", server.result, LIMIT_S)
        self.assertEqual([line["round"] for line in lines_of(file) if line["kind"] == "update"], [1, 2, 3])

    def test_no_limit_holds_after_an_update_without_noise(self):
        file = self.enrol(0)
        self.study([file])
        (file.parent / "policy.ini").write_text("epsilon = 100\nprotects = client")
        server = self.serve_at(self.address, small_model(), [NOISE, {"run.overwrite": True}])
        self.refused(gossamer.ConfigError, "the record has updates without", list, self.join(config=file))
        self.site(config=[file, {"site.record": self.top / "new.jsonl"}]).result(LIMIT_S)
        server.result(LIMIT_S)

    @unittest.skipUnless(PROGRAM[0], "GOSSAMER is not set")
    def test_the_program_stays_keeps_to_its_columns_and_counts_dp_sgd(self):
        rows = "".join(f"\n{k / 99},{k % 3 % 2},{k % 2}" for k in range(99))
        (self.top / "rows.csv").write_text("age,hiv,ill" + rows)
        file = self.enrol(0, "--data.path", "rows.csv", "--site.stay", policy="columns = age, ill\nepsilon = 9",
                          by=PROGRAM)
        site = self.start(*PROGRAM, "client", file)
        common = {**self.server_keys(), **self.keyed, "server.listen": self.address, "data.own": True,
                  "data.dataset": "csv", "data.classes": 2, "model.name": "logistic", "server.evaluate": "never",
                  "privacy.placement": "example", "privacy.mechanism": "gaussian", "privacy.clip_norm": 1,
                  "privacy.sampling_rate": 0.2, "privacy.lot_size": 16, "privacy.target_epsilon": 4,
                  "run.overwrite": True, "data.columns": "age", "data.label": "ill"}

        def serve(**changes):
            return self.start(*PROGRAM, "server", *(f"--{key}={value}" for key, value in (common | changes).items()))
        stopped = serve(**{"data.clients": 2})
        next(line for line in site.stderr if "taking part" in line)
        stopped.terminate()
        self.end_of(stopped)
        for changes in ({"data.columns": "age,hiv2"}, {"data.label": 2}, {}, {"data.label": 3}):
            server = serve(**changes)
            if changes in ({}, {"data.label": 3}):
                self.end_of(server)
                continue
            self.assertIn("policy: columns", next(line for line in server.stderr if "refuses" in line))
            self.assertIn("the run reads hiv", next(line for line in site.stderr if "refuses" in line))
            server.terminate()
            server.wait()
        spent = [line["epsilon"] for line in lines_of(file) if "epsilon" in line]
        self.assertAlmostEqual(spent[1], json.loads((self.folder / "summary.json").read_text())["epsilon"], 6)
        self.assertTrue(4 < spent[3] < 8, spent)
        self.assertIn("is the final model", self.command("audit", self.folder, "site0/record.jsonl", by=PROGRAM))
        site.terminate()
        self.end_of(site)


class Audits(Sites):
    def setUp(self):
        super().setUp()
        self.files = [self.enrol(client) for client in range(2)]
        self.both = [file.parent / "record.jsonl" for file in self.files]

    def test_changed_removed_and_cut_off_lines(self):
        self.study(self.files, rounds=3)
        said = self.command("audit", self.folder, *self.both)
        self.assertRegex(said, r"(?s)1 x hello \(124 bytes\), 3 x update \(468 bytes\).*no bound.*no fault found\n$")
        lines = self.both[0].read_text().splitlines(True)
        for changed, expected in [
            ([*lines[:3], lines[3].replace('"bytes":156', '"bytes":155'), *lines[4:]], "line 4 was changed"),
            (lines[:3] + lines[4:], "line 4: lines before it were removed"),
            (lines[1:], "line 1: lines before it were removed"),
            (lines[:-1], "its end is cut off"),
        ]:
            self.both[0].write_text("".join(changed))
            said = self.command("audit", self.folder, *self.both, code=4)
            self.assertEqual(said.count("FOUND"), 1, said)
            self.assertIn(f"site0/record.jsonl: {expected}", said)
            if "cut" not in expected:
                self.refused(gossamer.FileError, "restore the record", self.join, config=self.files[0])
        self.both[0].write_text("")
        self.assertIn("is empty", self.command("audit", self.folder, *self.both, code=4).splitlines()[-1])
        self.both[0].write_bytes(b"\xef\xbb\xbf" + "".join(lines).replace("\n", "\r\n").rstrip().encode())
        self.command("audit", self.folder, *self.both)
        self.study(self.files, {"run.resume": True}, rounds=4)
        self.command("audit", self.folder, *self.both)
        (self.folder / "signatures.jsonl").write_text("")
        self.assertIn("no signature of site 1", self.command("audit", self.folder, *self.both, code=4))

    def test_a_site_that_was_sent_another_model(self):
        """The server shows each site a run of its own under one id, and keeps the folder of the first."""
        self.study(self.files[:1], {"server.start_clients": 1}, 2)
        (other := self.top / "other").mkdir()
        shutil.copy(self.folder / "sent_models.jsonl", other)
        self.study(self.files[1:], {"server.start_clients": 1, "run.out": other, "run.resume": True}, 2,
                   model={name: array + 1 for name, array in small_model().items()})
        self.assertIn("in round 1 it has trained another model than", self.command("audit", *self.both, code=4))
        self.assertIn("site1/record.jsonl: in round 1 it was sent another model than the run records",
                      self.command("audit", self.folder, self.both[1], code=4))

    def test_a_swapped_final_model(self):
        published = self.top / "published.safetensors"
        self.study(self.files, {"run.out": self.top / "earlier"}, rounds=1)
        self.study(self.files)
        shutil.copy(self.folder / "model.safetensors", published)
        shutil.copy(self.top / "earlier/model.safetensors", self.folder)
        self.assertIn("run/model.safetensors: is not the final model",
                      self.command("audit", self.folder, *self.both, code=4))
        self.assertIn("is the final model of run", self.command("audit", published, *self.both))

    def test_honest_runs_pass(self):
        class Planning(gossamer.Strategy):
            def plan(self, round, clients):
                return {client: {"own": client} for client in clients}

        def train(work):
            work.submit({name: array + array.dtype.type(work.client + 1) for name, array in work.arrays().items()})
        mixed = {"half": np.linspace(0, 1, 70_000).astype(np.float16), "count": np.zeros(2, np.int64), **small_model()}
        for number, (config, named) in enumerate([
            ({}, {"model": mixed}), ({"compression.down": "int8", "compression.up": "one_bit"}, {"model": mixed}),
            ({}, {"strategy": Planning()}), ({"sync.mode": "async"}, {}), (NOISE, {}),
            ({"pruning.method": "magnitude"}, {}), ({}, {"roles": {"b": "frozen"}}),
        ]):
            folder = self.top / f"run{number}"
            self.study(self.files, [config, {"run.out": folder}], rounds=6, body=train, **named)
            self.assertIn("is the final model", self.command("audit", folder, *self.both), config)

    def test_nothing_leaves_once_the_record_is_replaced_or_moved(self):
        def replace(record):
            shutil.copy(record, self.top / "copy").replace(record)
        self.serve_apart()
        for change, message in (replace, "was replaced"), (lambda record: record.unlink(), "was moved or deleted"):
            site = self.site(lambda work: (change(self.both[0]), add_one(work)), config=self.files[0])
            self.refused(gossamer.Error, message, site.result, LIMIT_S)
            self.assertEqual(self.records(), [])

    def test_what_a_record_cannot_cover_is_refused(self):
        with self.join(config=self.files[0]):
            self.refused(gossamer.ConfigError, "another process writes", self.join, config=self.files[0])
        self.refused(gossamer.ConfigError, "gossamer enrol makes them", self.join, config={"site.record": self.both[0]})
        self.refused(gossamer.ConfigError, "site.policy = x: only a client", gossamer.simulate, add_one, small_model(),
                     examples=[1], workers=0, config={"site.policy": "x", "run.out": self.folder})


if __name__ == "__main__":
    unittest.main()
