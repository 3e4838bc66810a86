"""The three ways to run one configuration. Each can be started, interrupted at a round and started again."""
import json
import marshal
import math
import os
import re
import signal
import socket
import sys
from dataclasses import dataclass
from pathlib import Path

from processes import Finding, Gate, Process, execute, wait_until

PATIENT = ["--server.client_timeout_s", "400", "--client.server_timeout_s", "400"]
MPIRUN = ["mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none", "--mca", "pml", "ob1",
          "--mca", "btl", "self,vader", "--mca", "odls_base_sigkill_timeout", "0"]
os.environ["OMPI_MCA_oob_tcp_if_include"] = "lo"  # as a flag, Open MPI 5 refuses it
REFUSALS = (2, 4)  # exit codes: of a configuration, of a file
FAILURE = 3


@dataclass
class Plan:
    """A configuration as --dry-run -v prints it."""
    keys: dict
    floats: int
    peers: bool
    aggregators: list  # the parent of each; None: the root
    above_client: dict

    @staticmethod
    def keys_in(text):
        keys, section = {}, ""
        for line in text.splitlines():
            if line.startswith("["):
                section = line.strip("[]")
            elif not line.startswith("#") and " =" in line:
                name, value = line.split(" =", 1)
                keys[f"{section}.{name}"] = value.strip().strip('"')
        return keys

    @staticmethod
    def parse(text):
        keys, aggregators, above_client = Plan.keys_in(text), [], {}
        for parent, below, first, last in re.findall(
                r"^# aggregator \d+: below (?:the root|aggregator (\d+)), above (\w+) (\d+) to (\d+)", text, re.M):
            if below == "clients":
                above_client.update(dict.fromkeys(range(int(first), int(last) + 1), len(aggregators)))
            aggregators.append(int(parent) if parent else None)
        floats = int(re.search(r"(\d+) floats a model", text)[1])
        return Plan(keys, floats, bool(re.search(r"^# a round: \d+ peers", text, re.M)), aggregators, above_client)

    def number(self, key):
        return float(self.keys.get(key, 0))

    @property
    def stages(self):
        """The stages of all pipelines; 0 if the model is whole."""
        stages = int(self.number("pipeline.stages"))
        return stages * int(self.number("data.clients")) if stages > 1 else 0


@dataclass
class End:
    code: int
    error: str  # the line that explains an exit code other than 0
    warnings: list  # of all processes
    summary: dict


def error_of(process):
    """Returns the one line with which a process has failed."""
    text = process.errors()
    internal = re.search(r".*(internal error|terminate called|Exception raised from).*", text)
    if internal:
        raise Finding(internal[0])
    if process.killed or process.code in (None, 0):
        return ""
    if process.code not in (*REFUSALS, FAILURE):
        raise Finding(f"exit code {process.code} of {process.log.name}: {text[-300:]}")
    lines = text.splitlines()
    if not lines or not lines[-1].startswith("gossamer: ") or lines[-1].startswith("gossamer: warning"):
        raise Finding(f"exit code {process.code} without an error of one line: {text[-300:]}")
    return lines[-1].removeprefix("gossamer: ")


class Run:
    """The processes of one run in the folder `out`. The root is the one that keeps the folder."""

    def __init__(self, become, plan, out):
        self.become, self.plan, self.out = become, plan, Path(out)
        self.root = None
        self.others = []
        self.gate = None
        self.started = 0
        self.ports = {}
        self.second = None  # outlives the run

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        if self.gate:
            self.gate.close()
        if self.second:
            self.second.kill()
        for holder in self.ports.values():
            holder.close()

    def address(self, server):
        # A socket that is bound and does not listen keeps the port from others, also while its server is away.
        if server not in self.ports:
            self.ports[server] = socket.socket()
            self.ports[server].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self.ports[server].bind(("127.0.0.1", 0))
        return f"tcp://127.0.0.1:{self.ports[server].getsockname()[1]}"

    def words_of_second_server(self):
        if self.plan.keys.get("privacy.secure_aggregation") != "two_servers":
            return []
        key = Path(f"{self.out}-second/second.pub").resolve()
        if not self.second:
            self.second = self.spawn("second", [
                "second-server", "--folder", str(key.parent), "--server.listen", self.address("second"),
                "--privacy.least_cohort", self.plan.keys["privacy.least_cohort"]])
            wait_until(lambda: key.exists() or self.second.poll() is not None, "the second server's key", list)
        return ["--security.second_server_key", str(key), "--server.second", self.address("second")]

    def spawn(self, name, words, become=None, output=None, environment=None):
        self.started += 1
        with open(f"{self.out}.commands", "a") as commands:
            print(name + ":", *words, file=commands)
        environment = {**(environment or {}), "GOSSAMER_STATE": os.path.abspath(f"{self.out}-default-states")}
        return Process(become or self.become, words, f"{self.out}.{self.started}.{name}.log", output, environment)

    def start(self, words):
        """Starts all processes that are not running. The root stands still at its first round until it is let on."""
        if self.gate:
            self.gate.close()
        self.gate = Gate()
        self.root = None
        self.others = [process for process in self.others if process.poll() is None]
        self.launch(words)

    def processes(self):
        return [self.root, *self.others] if self.root else self.others

    def attend(self):
        self.gate.move()
        for process in self.processes():
            process.poll()

    def watched(self):
        gate = [self.gate.reader] if self.gate.passed < self.gate.allowed else []
        return gate + [process.ended for process in self.processes() if process.code is None]

    def wait(self, done, what):
        wait_until(lambda: self.attend() or done(), what, self.watched)

    def has_failed(self):
        # A client that fails in its training leaves a run that goes on.
        return bool(self.root and self.root.code) or any(
            process.code and (process.code != FAILURE or not error_of(process)) for process in self.others)

    def is_over(self):
        return self.has_failed() or bool(self.root and self.root.code == 0)

    def recorded_rounds(self):
        metrics = self.out / "metrics.jsonl"
        lines = metrics.read_bytes() if metrics.exists() else b""
        return max(lines.count(b"\n") - lines.startswith(b'{"round":0,'), 0)  # of run.eval_initial

    def reach(self, round_, resumed_after=0):
        """Returns whether the run stands at the end of this round: recorded, but not yet in a checkpoint."""
        self.gate.allowed = round_ - 1 - resumed_after
        self.wait(lambda: self.is_over() or self.recorded_rounds() >= round_, f"round {round_}")
        return not self.is_over()

    def stop(self):
        self.root.signal(signal.SIGTERM)

    def kill(self):
        for process in self.processes():  # the root first, or it would go on without the others
            process.kill()

    def finish(self, others_stay=False):
        self.gate.allowed = math.inf
        self.wait(self.is_over, "an end")
        if self.has_failed():
            self.kill()
        elif not others_stay and self.plan.number("server.start_clients"):
            self.kill()  # some may come too late, and the next start must not take those that are ending for its own
        elif not others_stay:
            self.wait(lambda: all(process.code is not None for process in self.others), "the end of all processes")
        errors = [(process.code, error_of(process)) for process in self.processes()]
        warnings = [line for process in self.processes() for line in process.errors().splitlines()
                    if line.startswith("gossamer: warning")]
        if self.root.code != 0:
            return End(*next(error for error in errors if error[1]), warnings, {})
        summary = json.loads((self.out / "summary.json").read_text())
        for code, error in errors:
            if error and not summary["faults"]:
                raise Finding(f"exit code {code} of a process in a run without faults: {error}")
        return End(0, "", warnings, summary)


class Simulation(Run):
    name = "simulate"

    def launch(self, words):
        self.root = self.spawn("simulate", ["simulate", *words, "--run.out", str(self.out)], output=self.gate.writer)


class Cluster(Run):
    """mpirun starts rank.py, and each rank is forked here with the environment that mpirun gave to that script."""
    name = "mpirun"

    def __init__(self, become, plan, out, training_ranks):
        super().__init__(become, plan, out)
        serving = len(plan.aggregators) if plan.keys["train.aggregator_ranks"] == "true" else 0
        serving += int(plan.number("server.shards")) - 1
        self.ranks = serving + min(training_ranks, int(plan.number("data.clients")))
        if plan.peers and (plan.keys["topology.name"] != "gossip" or plan.number("sync.backup_workers")):
            self.ranks = int(plan.number("data.clients"))
        if plan.stages:
            self.ranks = plan.stages + serving + (plan.keys["topology.name"] == "parameter_server")
        self.mpirun = None
        self.stand_ins = {}
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(f"{out}.socket")
        self.listener.listen()
        self.listener.setblocking(False)

    def __exit__(self, *_):
        super().__exit__()
        self.listener.close()
        os.unlink(f"{self.out}.socket")

    def launch(self, words):
        stand_in = [sys.executable, "-IS", str(Path(__file__).with_name("rank.py")), f"{self.out}.socket"]
        session = ["--mca", "orte_tmpdir_base", os.getcwd(), "--mca", "btl_vader_backing_directory", os.getcwd()]
        words = [*words, *PATIENT, *self.words_of_second_server()]
        self.mpirun = self.spawn("mpirun", [*MPIRUN, *session, "-n", str(self.ranks), *stand_in, "train", *words,
                                            "--run.out", str(self.out)], execute)

    def watched(self):
        return [self.listener, *super().watched()]

    def attend(self):
        super().attend()
        try:
            connection = self.listener.accept()[0]
        except BlockingIOError:
            pass
        else:
            words, environment = marshal.loads(connection.recv(1 << 20))
            rank = environment["OMPI_COMM_WORLD_RANK"]
            if rank == "0":
                process = self.root = self.spawn("rank0", words, environment=environment, output=self.gate.writer)
            else:
                process = self.spawn("rank" + rank, words, environment=environment)
                self.others.append(process)
            self.stand_ins[process] = connection
        for process in [process for process in self.stand_ins if process.code == 0]:
            with self.stand_ins.pop(process) as connection:
                connection.send(b"\0")
        if self.mpirun.poll() and not self.root:
            raise Finding(f"mpirun ends with {self.mpirun.code}: {self.mpirun.errors()[-300:]}")

    def has_failed(self):
        return any(process.code for process in self.processes())

    def kill(self):
        super().kill()
        while self.stand_ins:
            self.stand_ins.popitem()[1].close()
        if self.mpirun:
            self.mpirun.kill()

    def finish(self, others_stay=False):
        end = super().finish()
        self.kill()
        return end


class Fleet(Run):
    name = "ZeroMQ"

    def launch(self, words):
        words = [*words, *PATIENT, *self.words_of_second_server()]
        self.root = self.spawn("server", ["server", *words, "--server.listen", self.address(None),
                                          "--run.out", str(self.out)], output=self.gate.writer)
        if self.others:
            return
        words = [word for word in words if word != "--run.resume"]
        shards = dict.fromkeys(range(1, int(self.plan.number("server.shards"))))
        for server, parent in (shards or dict(enumerate(self.plan.aggregators))).items():
            self.others.append(self.spawn(f"server{server}", [
                "server", *words, "--server.id", str(server), "--server.connect", self.address(parent),
                "--server.listen", self.address(server)]))
        for client in range(self.plan.stages or int(self.plan.number("data.clients"))):
            self.others.append(self.spawn(f"client{client}", [
                "client", *words, "--client.id", str(client),
                "--server.connect", self.address(self.plan.above_client.get(client))]))
