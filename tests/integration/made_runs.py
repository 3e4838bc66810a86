"""Folders of runs with chosen numbers, for tests of `gossamer plot`."""

import json
import subprocess

import fleets


class MadeRuns(fleets.Runs):
    def make_run(self, name, accuracies, keys=None, **fields):
        """`fields` are the same in every round."""
        folder = self.top / name
        folder.mkdir()
        keys = {"run.seed": 1, "client.batch_size": 10, "data.clients": 4, **(keys or {})}
        (folder / "config.ini").write_text("".join(f"{key} = {value}\n" for key, value in keys.items()))
        rounds = [{"round": number, "time_s": 2 * number, "wall_s": number, "clock": "virtual", "train_loss": 1,
                   "test_accuracy": accuracy, "test_loss": 1 / number, "samples": 200, "bytes_up": 1000, **fields}
                  for number, accuracy in enumerate(accuracies, 1)]
        (folder / "metrics.jsonl").write_text("".join(json.dumps(line) + "\n" for line in rounds))
        return folder

    def plot(self, out, *words, code=0):
        """Returns the file, or the error if `code` is not 0."""
        done = subprocess.run([fleets.PROGRAM, "plot", *words, "--out", self.top / out], capture_output=True,
                              errors="replace", timeout=fleets.LIMIT_S)
        if out.endswith(".html") and fleets.lacks("Chart.js"):
            self.assertRegex(done.stderr, "built without Chart.js")
            self.skipTest("built without Chart.js")
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr if code else self.top / out
