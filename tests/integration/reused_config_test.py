#!/usr/bin/python3
"""A run's config.ini and the file of gossamer init, reused with flags, edits and other data."""

import configparser
import contextlib
import pathlib
import random
import shutil
import unittest

from fleets import Runs, column_in, model_in, setting_in

PRIVATE = {"mechanism": "gaussian", "placement": "client", "clip_norm": "1", "target_epsilon": "8"}
PRIVATE_FLAGS = " ".join(f"--privacy.{key} {value}" for key, value in PRIVATE.items())


def write_table(shift=0):
    rng = random.Random(1)
    rows = [f"{rng.gauss(shift + row % 2, 1):.3f},{['cat', 'dog'][row % 2]}\n" for row in range(200)]
    pathlib.Path("pets.csv").write_text("size,label\n" + "".join(rows))


def rewrite(path, **sections):
    """As a program edits a file: its comments are lost."""
    config = configparser.ConfigParser(interpolation=None)
    config.read(path)
    config.read_dict(sections)
    with open("rewritten.ini", "w") as file:
        config.write(file)
    return "rewritten.ini"


class Reuse(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))
        write_table()

    def say(self, words, code=0):
        return self.finish(self.launch(words), code=code)

    def run_of(self, words):
        folder = self.new_path()
        self.say(f"simulate {words} --run.threads 1 --run.out {folder}")
        return folder

    def test_flags_give_the_model_of_the_first_command(self):
        first = "--data.path pets.csv --data.clients 4 --cohort.fraction 1 --client.lr_schedule cosine --run.rounds 2"
        config = self.run_of(first) / "config.ini"
        for flags in "", "--run.rounds 5 --server.optimizer adam", "--algorithm.name sync_sgd --compression.up dgc":
            reused, typed = self.run_of(f"{config} {flags}"), self.run_of(f"{first} {flags}")
            self.assertEqual(model_in(reused), model_in(typed), flags)

    def test_other_examples_are_measured_anew(self):
        self.say("init pets.csv --run.rounds 2")
        first = self.run_of("pets.ini")
        write_table(shift=20)
        again, fresh = self.run_of(first / "config.ini"), self.run_of("pets.ini")
        self.assertEqual(setting_in(again, "data.shared_scale"), setting_in(fresh, "data.shared_scale"))
        self.assertNotEqual(setting_in(again, "data.shared_scale"), setting_in(first, "data.shared_scale"))

    def test_guesses_yield(self):
        self.say("init pets.csv --run.rounds 2")
        for flags, key, value in (("--compression.down one_bit", "server.evaluate", "server"),
                                  ("--algorithm.name sync_sgd", "topology.name", "ring"),
                                  ("--pipeline.stages 2", "data.own", "false")):
            self.assertEqual(setting_in(self.run_of(f"pets.ini {flags}"), key), value)

    def test_guessed_pipelines_follow_the_ranks(self):
        self.say("init pets.csv --run.rounds 2")
        for ranks, pipelines in (2, "1"), (5, "2"):
            folder = self.new_path()
            self.finish(self.launch(f"train pets.ini --pipeline.stages 2 --run.out {folder}",
                                    ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", str(ranks))))
            self.assertEqual(setting_in(folder, "data.clients"), pipelines)

    def test_a_finished_ring_stays_finished_with_fewer_peers(self):
        folder = self.run_of("--data.path pets.csv --data.clients 4 --topology.name ring --run.target_accuracy 0.1")
        model = model_in(folder)
        shutil.rmtree(folder / "checkpoint")
        self.say(f"simulate {folder}/config.ini --run.resume --data.clients 3")
        self.assertEqual(model_in(folder), model)
        said = self.say(f"simulate {folder}/config.ini --run.resume --data.clients 3 --client.lr 0.123", code=2)
        self.assertIn("not 0.123)", said)
        self.assertNotIn("data.clients", said)

    def test_a_file_without_comments_makes_no_name_public(self):
        plain = self.run_of("--data.path pets.csv --data.clients 4 --run.rounds 1") / "config.ini"
        self.assertIn("--data.classes A,B", self.say(f"simulate {rewrite(plain, privacy=PRIVATE)}", code=2))
        self.say("init pets.csv")
        self.assertIn("--data.classes A,B", self.say(f"simulate {rewrite('pets.ini')} {PRIVATE_FLAGS}", code=2))

    def test_the_defaults_of_a_file_without_comments_yield_to_its_edits(self):
        plain = self.run_of("--data.path pets.csv --data.clients 4 --run.rounds 1") / "config.ini"
        edited = rewrite(plain, algorithm={"name": "local_sgd"})
        self.assertEqual(setting_in(self.run_of(edited), "client.local_steps"), "10")

    def test_a_method_that_is_edited_in_a_file_without_comments_gets_its_own_rate(self):
        first = "--data.path pets.csv --data.clients 4 --run.rounds 2"
        edited = rewrite(self.run_of(first) / "config.ini", server={"optimizer": "adam"})
        self.assertEqual(model_in(self.run_of(edited)), model_in(self.run_of(f"{first} --server.optimizer adam")))
        given = self.run_of(f"{first} --server.optimizer adam --server.lr 1")
        self.assertEqual(model_in(self.run_of(rewrite(given / "config.ini"))), model_in(given))

    def test_a_private_run_gains_no_rounds_at_a_rate_of_zero(self):
        noise = PRIVATE_FLAGS.replace("target_epsilon", "noise_multiplier")
        first = f"--data.clients 2 --model.name logistic --client.lr_schedule cosine --run.rounds 2 {noise}"
        folder = self.run_of(first)
        for words, rounds in (f"{first} --run.out {folder}", 4), (folder / "config.ini", 6):
            self.say(f"simulate {words} --run.resume --run.rounds {rounds}")
            whole = self.run_of(f"{first} --run.rounds {rounds}")
            self.assertEqual(column_in(folder, "learning_rate")[-2:], column_in(whole, "learning_rate")[-2:])

    def test_a_private_run_has_a_plain_twin(self):
        private = self.run_of(f"--data.clients 2 --model.name logistic --run.rounds 1 {PRIVATE_FLAGS}") / "config.ini"
        self.assertIn("privacy.target_epsilon = 8: dropped",
                      self.say(f"simulate {private} --privacy.mechanism none --dry-run"))


if __name__ == "__main__":
    unittest.main()
