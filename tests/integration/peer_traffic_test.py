"""Evaluations among peers add at most a quarter to the bytes of training."""
import json
import signal
import unittest

from fleets import Runs, column_in, model_in, summary_in

PEERS, MODEL_BYTES = 4, 4 * 7850
RUN = (f"--model.name logistic --data.clients {PEERS} --data.digits.samples_per_client 10 "
       "--data.digits.test_samples 20 --run.threads 1")
COMPRESSED = "--compression.up one_bit --client.optimizer adam --client.lr 0.01 --client.optimizer_state keep"
GOSSIP = f"--topology.name gossip {COMPRESSED}"


def evaluated_in(folder):
    lines = map(json.loads, (folder / "metrics.jsonl").read_text().splitlines())
    return [line["round"] for line in lines if line.get("test_accuracy") is not None]


def results_in(folder):
    summary = summary_in(folder)
    fields = ("model_sha256", "final_test_accuracy", "final_test_loss", "best_round", "best_test_accuracy")
    return {field: summary[field] for field in fields}


class Traffic(Runs):
    def run_of(self, keys, rounds, folder=None):
        folder = folder or self.new_path()
        self.said = self.finish(self.launch(f"simulate {RUN} {keys} --run.rounds {rounds} --run.out {folder}"))
        return folder

    def test_they_get_a_quarter(self):
        for keys in (GOSSIP, f"--topology.name ring {COMPRESSED}", "--topology.name gossip --sync.mode async",
                     "--topology.name gossip --topology.gossip.method gaia --topology.gossip.significance 0.1"):
            with self.subTest(keys):
                folder = self.run_of(keys, 300)
                training, control = column_in(folder, "bytes_up"), column_in(folder, "bytes_control")
                reports = 298 * min(control)
                # Round 1 has the first models and the first evaluation, and the last round a checkpoint.
                middle = sum(control[1:-1]) - reports
                self.assertLess(middle - control[-1], sum(training) / 4)
                self.assertGreater(middle, sum(training) / 16)

    def test_an_evaluation_takes_only_the_models(self):
        folder = self.run_of(f"{GOSSIP} --run.eval_every 1", 9)
        self.assertEqual(evaluated_in(folder), list(range(1, 10)))
        self.assertAlmostEqual(column_in(folder, "bytes_control")[4] / MODEL_BYTES, PEERS, delta=0.1)

    def test_a_ring_that_sends_enough_is_evaluated_in_each_round(self):
        self.assertEqual(evaluated_in(self.run_of("--topology.name ring", 12)), list(range(1, 13)))

    def test_a_resumed_run_evaluates_the_same_rounds(self):
        whole = self.run_of(GOSSIP, 150)
        resumed = self.run_of(f"{GOSSIP} --run.resume", 150, self.run_of(GOSSIP, 70))
        self.assertEqual(model_in(resumed), model_in(whole))
        self.assertEqual({*evaluated_in(resumed)}, {*evaluated_in(whole), 70})
        self.assertIn(len(evaluated_in(whole)), range(4, 12))

    def test_a_stopped_run_reports_its_last_model_and_resumes_as_if_undisturbed(self):
        whole, folder = self.run_of(GOSSIP, 600), self.new_path()
        stopped = self.launch(f"simulate {RUN} {GOSSIP} --run.rounds 600 --run.out {folder}")
        self.wait_until(lambda: "round 12/" in stopped.said(), stopped)
        stopped.process.send_signal(signal.SIGINT)
        self.assertIn("stopped: ", self.finish(stopped))
        last = summary_in(folder)["rounds"]
        self.assertEqual(results_in(folder), results_in(self.run_of(GOSSIP, last)))
        self.run_of(f"{GOSSIP} --run.resume", 600, folder)
        self.assertIn(f"checkpoint of round {last}\n", self.said)
        self.assertEqual((results_in(folder), evaluated_in(folder)), (results_in(whole), evaluated_in(whole)))

    def test_a_resumption_adds_only_control_bytes(self):
        keys = f"{GOSSIP} --server.checkpoint_every 5 --run.eval_every 5"
        whole, cut = self.run_of(keys, 10), self.run_of(keys, 5)
        self.run_of(f"{keys} --run.resume", 10, cut)
        for field in "bytes_up", "bytes_down", "samples":
            self.assertEqual(column_in(cut, field), column_in(whole, field))
        self.assertAlmostEqual(summary_in(cut)["time_s"], summary_in(whole)["time_s"], 6)
        # Each peer gets its state, and the public copies of its two neighbours.
        self.assertGreater(column_in(cut, "bytes_control")[5], (3 + 2) * PEERS * MODEL_BYTES)

    def test_unequal_peers_keep_their_clocks(self):
        for way in ("--topology.name ring", "--topology.name ring --algorithm.name sync_sgd", GOSSIP,
                    "--topology.name gossip --topology.gossip.overlap true",
                    "--topology.name all_to_all --compression.up one_bit"):
            with self.subTest(way):
                keys = f"{way} --devices.distribution exponential --devices.drawn round --server.checkpoint_every 1"
                whole, cut = self.run_of(keys, 9), self.run_of(keys, 4)
                self.run_of(f"{keys} --run.resume", 9, cut)
                self.assertEqual(column_in(cut, "time_s"), column_in(whole, "time_s"))

    def test_a_round_counts_the_work_of_peers_that_are_ahead(self):
        (self.top / "speeds.csv").write_text("10\n1000\n1000\n1000\n")
        keys = ("--topology.name gossip --sync.mode ssp --sync.staleness 3 --network.latency_ms 1 "
                f"--devices.trace {self.top}/speeds.csv")
        samples = column_in(self.run_of(keys, 8), "samples")
        self.assertEqual((samples[0], sum(samples)), (10 + 3 * 4 * 10, 8 * PEERS * 10))

    def test_the_last_line_has_the_total(self):
        summary = summary_in(self.run_of("--topology.name ring", 5))
        self.assertIn(f"{(summary['bytes_up'] + summary['bytes_control']) / 1e6:.2f} MB sent, ", self.said)


if __name__ == "__main__":
    unittest.main()
