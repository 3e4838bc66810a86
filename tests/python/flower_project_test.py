"""python -m gossamer.flower, on a project of either API."""

import importlib.util
import json
import sys
import unittest

import numpy as np

import gossamer
from federations import Federations

HAS_STRATEGIES = all(map(importlib.util.find_spec, ("flwr", "flwr.serverapp", "flwr.serverapp.strategy")))
PROJECT = """
[tool.flwr.app.components]
serverapp = "parts:{0}server"
clientapp = "parts:{0}client"
[tool.flwr.app.config]
rounds = 3
step = 1.0
mode = "stock"
[tool.flwr.federations]
default = "local"
local.options.num-supernodes = 3
"""
PARTS = """
import json, os, random, signal, time
import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp
from flwr.common import ndarrays_to_parameters
from flwr.server import ServerAppComponents, ServerConfig, strategy as older
from flwr.serverapp import ServerApp, strategy

random.seed(1), np.random.seed(1)
client, server = ClientApp(), ServerApp()

@client.train()
def train(message, context):
    k, calls = context.node_config["partition-id"], context.state.setdefault("own", ConfigRecord({"calls": 0}))
    calls["calls"] += 1
    change = context.run_config["step"] * message.content["config"]["lr"] * (k + calls["calls"])
    w = message.content["arrays"]["w"].numpy() + np.float32(change)
    if context.run_config["mode"] == "broken":
        raise OSError("no data")
    if context.run_config["mode"] == "forget":
        del context.state["own"]
    return Message(RecordDict({"arrays": ArrayRecord({"w": Array(w)}),
                               "metrics": MetricRecord({"num-examples": k + 1, "train_loss": k})}), reply_to=message)

@client.evaluate()
def evaluate(message, context):
    return Message(RecordDict({"metrics": MetricRecord({"num-examples": 1})}), reply_to=message)

@client.query("place")
def place(message, context):
    return Message(RecordDict({"node": ConfigRecord(context.node_config)}), reply_to=message)

@client.query("count")
def count(message, context):
    calls = context.state.setdefault("own", ConfigRecord({"calls": 0}))
    calls["calls"] += 1
    if message.metadata.group_id == "fail":
        raise OSError("no data")
    time.sleep(4 * (context.node_config["partition-id"] == 1))
    return Message(RecordDict({"own": calls}), reply_to=message)

@client.query("draw")
def draw(message, context):
    own = context.state.setdefault("own", ConfigRecord({"sum": 0.0}))
    own["sum"] += message.content["told"].pop("number") + random.random()
    return Message(RecordDict({"own": own}), reply_to=message)

@client.query("hold")
def hold(message, context):
    calls = context.state.setdefault("own", ConfigRecord({"calls": 0}))
    calls["calls"] += 1
    while not os.path.exists(message.metadata.group_id or None):  # without a group it fails
        time.sleep(0.01)
    return Message(RecordDict({"own": calls}), reply_to=message)

def overtake(grid):
    def until(path, node):
        return [Message(RecordDict(), node, "query.hold", group_id=path)]
    slow, fast, third = grid.get_node_ids()
    grid.send_and_receive(until(".", third) + until(".", third))  # after short calls, workers would take lists
    held = grid.push_messages(until("released", slow) + until(".", fast) + until(".", third))[:1]
    passed = grid.send_and_receive(until("", fast) + until(".", fast))
    missing = grid.pull_messages(held) + grid.send_and_receive(until(".", slow), timeout=0.1)
    os.mkdir("released")
    replies = passed + missing + grid.send_and_receive(until(".", slow)) + grid.pull_messages(held)
    grid.push_messages(until("never", slow))
    return [0 if reply.has_error() else reply.content["own"]["calls"] for reply in replies]

def expire(grid):
    fast, slow, _ = grid.get_node_ids()
    began = time.time()
    assert grid.send_and_receive([message := Message(RecordDict(), fast, "query.place")], timeout=0) == []
    grid.send_and_receive([Message(RecordDict(), fast, "query.place")])
    answered = time.time()
    first, = grid.pull_messages([message.metadata.message_id])
    late, = grid.send_and_receive([Message(RecordDict(), slow, "query.hold", group_id="go", ttl=0.2)], timeout=100)
    os.mkdir("go")
    grid.send_and_receive([Message(RecordDict(), fast, "query.hold", group_id="go")])
    return [began < first.metadata.created_at < answered, late.error.code]

def again(grid):
    fedavg = strategy.FedAvg(0.1, 0.0, 1, train_metrics_aggr_fn=print)
    results = [fedavg.start(grid, ArrayRecord({"w": Array(np.zeros(2, np.float32))}), 1, 9, ConfigRecord({"lr": 1}))
               for _ in range(4)]
    return [result.train_metrics_clientapp[1]["train_loss"] for result in results]

def numbered(nodes):
    content = RecordDict()
    for number, node in enumerate(nodes):
        content["told"] = ConfigRecord({"number": 10 * number})
        yield Message(content, node, "query.draw")

plain = ClientApp()
plain.train()(train)
plainserver, plainclient = server, plain

@server.main()
def main(grid, context):
    if context.run_config["mode"] == "query":
        assert grid.run.override_config == {"mode": "query", "rounds": 1} and not grid.run.fab_id
        ids = grid.push_messages(Message(RecordDict(), node, "query.place") for node in 2 * list(grid.get_node_ids()))
        replies = []
        while len(replies) < len(ids):
            replies += grid.pull_messages(ids)
        return print(json.dumps(sorted(list(reply.content["node"].values()) for reply in replies)))
    if context.run_config["mode"] == "draw":
        grid.send_and_receive(numbered(grid.get_node_ids()))
        shared = RecordDict({"told": ConfigRecord({"number": 100})})
        replies = grid.send_and_receive([Message(shared, node, "query.draw") for node in grid.get_node_ids()])
        return print(json.dumps([reply.content["own"]["sum"] for reply in replies]))
    if own := {"overtake": overtake, "expire": expire, "again": again, "forget": again}.get(context.run_config["mode"]):
        return print(json.dumps(own(grid)))
    if context.run_config["mode"] == "late":
        for group in ("fail", "count"):
            messages = [Message(RecordDict(), node, "query.count", group_id=group) for node in grid.get_node_ids()]
            replies = grid.send_and_receive(messages, timeout=3)
        return print(json.dumps([0 if reply.has_error() else reply.content["own"]["calls"] for reply in replies]))
    result = strategy.FedAvg(fraction_evaluate=float(context.run_config["mode"] == "broken")).start(
        grid, ArrayRecord({"w": Array(np.zeros(2, np.float32))}), context.run_config["rounds"],
        train_config=ConfigRecord({"lr": 0.5}),
        evaluate_fn=lambda round, arrays: MetricRecord({"w": float(arrays["w"].numpy()[0])}))
    print(json.dumps([metrics["w"] for metrics in result.evaluate_metrics_serverapp.values()]))

class Adder(NumPyClient):
    def fit(self, parameters, config):
        return [parameters[0] + 1], 1, {}

def adder(context):
    if context.run_config["mode"] == "die":
        os._exit(7)
    if context.run_config["mode"] == "interrupt" and context.node_config["partition-id"] == 0:
        os.kill(os.getppid(), signal.SIGINT)
        signal.pause()
    return Adder().to_client()

signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores it
oldclient = ClientApp(client_fn=adder)
oldserver = ServerApp(server_fn=lambda context: ServerAppComponents(config=ServerConfig(2), strategy=older.FedAvg(
    fraction_evaluate=0, min_fit_clients=3, min_available_clients=3,
    initial_parameters=ndarrays_to_parameters([np.zeros(1)]),
    evaluate_fn=lambda round, arrays, _: print([float(arrays[0][0])]))))
"""
EXECUTOR = ["--workers=2", "--executor=concurrent.futures:ProcessPoolExecutor"]
# The mean of k, weighted by k + 1, is 4/3, and the calls count from 1.
EXPECTED = np.cumsum([0, *(0.5 * (4 / 3 + np.arange(1, 4)))])


@unittest.skipUnless(HAS_STRATEGIES, "flwr with its Message API's strategies is not installed")
class Projects(Federations):
    def command(self, *arguments, kind=""):
        if not (folder := self.top / f"{kind}app").exists():
            folder.mkdir()
            (folder / "pyproject.toml").write_text(PROJECT.format(kind))
            (folder / "parts.py").write_text(PARTS)
        return self.start(sys.executable, "-m", "gossamer.flower", folder, *arguments)

    def printed(self, process):
        out, self.errors = self.end_of(process)
        return json.loads([line for line in out.splitlines() if line.startswith("[")][-1])

    def fleet(self, *flags, server=(), kind=""):
        address = self.reserved_address()
        sites = [self.command("--join", address, f"client.id={k}", *flags, kind=kind) for k in range(3)]
        printed = self.printed(self.command("--serve", address, "--clients", 3, *flags, *server, kind=kind))
        for site in sites:
            self.end_of(site)
        return printed

    def test_a_strategy_simulated_and_at_real_sites(self):
        np.testing.assert_allclose(self.printed(self.command()), EXPECTED, atol=1e-6)
        self.assertIn("none of Gossamer's compression, privacy or resuming", self.errors)
        self.assertIn("with --engine this FedAvg", self.errors)
        self.assertIn("the app seeds a global generator", self.errors)
        (self.top / "double.toml").write_text("step = 2")
        np.testing.assert_allclose(self.fleet(server=["--run-config", "double.toml"]), 2 * EXPECTED, atol=1e-6)

    def test_a_strategy_finds_no_state_of_an_earlier_run_at_a_site_that_stays(self):
        address = self.reserved_address()
        for k in range(3):
            self.command("--join", address, f"client.id={k}", "site.stay=true")
        for _ in range(2):
            np.testing.assert_allclose(self.printed(self.command("--serve", address, "--clients=3")), EXPECTED, 1e-6)

    def test_queries_that_are_pushed_and_pulled(self):
        process = self.command("--clients=2", "--run-config=mode='query' rounds=1", "--node-config=data=a.csv")
        self.assertEqual(self.printed(process), 2 * [[0, 2, "a.csv"]] + 2 * [[1, 2, "a.csv"]])

    def test_a_late_site_costs_only_its_reply_and_a_failed_call_keeps_no_state(self):
        self.assertEqual(self.fleet(server=["--run-config=mode=late"]), [1, 0, 1])

    def test_a_slow_simulated_client_holds_up_neither_the_others_nor_the_end(self):
        self.assertEqual(self.printed(self.command("--run-config=mode=overtake", "--workers=2")), [0, 2, 3, 1])
        self.assertRegex(self.errors, "(?s)2 of 7 messages.*before 1 of its messages")

    def test_workers_and_executors_change_no_reply(self):
        alone, *others = [self.printed(self.command("--run-config=mode=draw", "--clients=9", *flags))
                          for flags in (["--workers=0"], ["--workers=2"], EXECUTOR)]
        self.assertEqual(others, [alone, alone])
        self.assertEqual([one // 10 for one in alone], list(range(10, 19)))
        self.assertEqual(len({round(one % 10, 9) for one in alone}), 9)

    def test_a_reply_keeps_its_time_and_a_message_expires(self):
        self.assertEqual(self.printed(self.command("--run-config=mode=expire", "--workers=2")), [True, 3])
        (self.top / "go").rmdir()
        self.assertEqual(self.fleet(server=["--run-config=mode=expire"]), [True, 3])

    def test_the_engine_draws_anew_in_each_start_or_refuses_it(self):
        flags = ["--engine", "--clients=9", "--workers=0", "run.seed=5"]
        self.assertGreater(len(set(self.printed(self.command(*flags, "--run-config=mode=forget", kind="plain")))), 1)
        self.assertRegex(self.errors, "(?s)ignores timeout.*ignores train_metrics_aggr_fn.*is a new run")
        for mode, line in ("again", "lose Context.state"), ("forget", "resume the first one"):
            process = self.command(*flags, f"--run-config=mode={mode}", f"run.out={mode}", "run.resume=1", kind="plain")
            self.assertIn(line, self.end_of(process, 2)[1])

    def test_the_older_api(self):
        self.assertEqual(self.printed(self.command(kind="old")), [2])
        self.assertEqual(self.fleet(kind="old"), [2])

    def test_the_engine_replaces_a_stock_strategy_and_resumes(self):
        flags = ["--engine", f"run.out={self.folder}", "run.resume=true", "compression.up=fp16"]
        for more in (["run.rounds=2"], EXECUTOR):
            printed = self.printed(self.command(*flags, *more, kind="plain"))
        np.testing.assert_allclose(printed, EXPECTED, atol=1e-6)
        self.assertEqual(len(gossamer.Run(self.folder).records), 3)
        np.testing.assert_allclose(self.fleet("--engine", server=["--run-config", "step=2"], kind="plain"),
                                   2 * EXPECTED, atol=1e-6)

    def test_failures_end_with_one_line(self):
        for arguments, kind, code, line in [
                (["--run-config=mode=broken"], "", 3, "all 9 messages to the clients have failed, of the type train"),
                (["compression.up=int8"], "", 2, "only with --engine"), (["--run-config=nope=1"], "", 2, "'nope'"),
                (["--run-config=mode=False"], "", 2, "expected TOML"), (["--node-config=partition-id=0"], "", 2, "own"),
                (["--executor=nope:x"], "", 2, "No module named"), (["--executor=builtins:dict"], "", 2, "an Executor"),
                (["--run-config=mode=die"], "old", 3, "its worker has died with exit code 7"),
                (["--run-config=mode=interrupt"], "old", -2, "KeyboardInterrupt"),
                (["--engine"], "old", 2, "leave out --engine")]:
            self.assertIn(line, self.end_of(self.command(*arguments, kind=kind), code)[1].splitlines()[-1])


if __name__ == "__main__":
    unittest.main()
