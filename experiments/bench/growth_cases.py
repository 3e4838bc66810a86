"""The cases of growth.py. Each writes its input of size n into the current folder, and returns what is timed."""
from __future__ import annotations

import dataclasses
import pathlib
import socket
import subprocess
import threading
from collections.abc import Callable
from typing import Any

import gossamer
import gossamer.torch
import numpy as np
import pandas as pd
import torch
from torch import nn

Job = str | Callable[[], object]  # a shell command, or a call
Jobs = tuple[Job, Job | None]  # Gossamer's, and the same with pandas or PyTorch
SMALL = "--data.digits.samples_per_client 10 --data.digits.test_samples 50 --run.threads 1 -q"
ONE_ROUND = "--run.rounds 1 --run.threads 1 --run.out run -q"
ON_TABLE = ("--data.dataset csv --data.path t.csv --model.name logistic --data.clients 4 --client.batch_size 256 "
            + ONE_ROUND)


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    size: int
    prepare: Callable[[int], Jobs]


CASES: list[Case] = []


def case(title: str, size: int) -> Callable[[Callable[[int], Jobs]], None]:
    return lambda prepare: CASES.append(Case(title, size, prepare))


def command(title: str, size: int, text: str, before: str = "true") -> None:
    def prepare(n: int) -> Jobs:
        shell(before.format(n=n))
        return text.format(n=n, last=n - 1, address=free_address()), None
    case(title, size)(prepare)


def shell(text: str) -> None:
    subprocess.run(text, shell=True, check=True, stdout=subprocess.DEVNULL)


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return f"tcp://127.0.0.1:{free.getsockname()[1]}"


def write_table(rows: int, classes: int = 2, path: str = "t.csv") -> None:
    table = pd.DataFrame(np.random.default_rng(rows).random((rows, 20)).round(4)).add_prefix("x")
    table["city"] = [f"city {row % 7}" for row in range(rows)]
    table["label"] = [f"c{row % classes}" for row in range(rows)]
    table.to_csv(path, index=False)


def predict_with_pytorch(classes: int) -> None:
    rows = torch.tensor(pd.get_dummies(pd.read_csv("t.csv").drop(columns="label")).to_numpy("float32"))
    layer = nn.Linear(rows.shape[1], classes)
    with torch.no_grad():
        best = [layer(part).softmax(1).max(1) for part in rows.split(256)]
    pd.DataFrame({name: torch.cat([one[i] for one in best]) for i, name in enumerate("pc")}).to_csv("out.csv")


@case("`init`, rows", 50_000)
def init(n: int) -> Jobs:
    write_table(n)
    return "gossamer init t.csv -q", lambda: pd.read_csv("t.csv").nunique()


@case("`init`, files", 300)
def init_files(n: int) -> Jobs:
    pathlib.Path("sites").mkdir()
    for site in range(n):
        write_table(20 + site % 9, path=f"sites/{site}.csv")
    return "gossamer init sites -q", lambda: pd.concat(map(pd.read_csv, pathlib.Path("sites").iterdir())).nunique()


@case("`simulate`, rows", 50_000)
def simulate_rows(n: int) -> Jobs:
    write_table(n)
    return f"gossamer simulate {ON_TABLE}", None


@case("`simulate`, files of tokens", 300)
def simulate_files(n: int) -> Jobs:
    pathlib.Path("texts").mkdir()
    for part in range(n):
        np.random.default_rng(part).integers(0, 50, 400).astype("uint16").tofile(f"texts/train_{part}.bin")
    return f"gossamer simulate --data.dataset tokens --data.path texts --client.local_steps 1 {ONE_ROUND}", None


def with_table_model(rows: int, classes: int) -> str:
    write_table(2 * classes + 100, classes)
    shell(f"gossamer simulate {ON_TABLE}")
    write_table(rows, classes)
    return "--model run/model.safetensors --input t.csv"


@case("`predict`, rows", 50_000)
def predict_rows(n: int) -> Jobs:
    return f"gossamer predict {with_table_model(n, 2)}", lambda: predict_with_pytorch(2)


@case("`predict`, classes", 1000)
def predict_classes(n: int) -> Jobs:
    return f"gossamer predict {with_table_model(30_000, n)}", lambda: predict_with_pytorch(n)


@case("`evaluate`, rows", 50_000)
def evaluate_rows(n: int) -> Jobs:
    return f"gossamer evaluate {with_table_model(n, 2)}", None


@case("`evaluate --by_class`, classes", 500)
def evaluate_classes(n: int) -> Jobs:
    return f"gossamer evaluate --by_class {with_table_model(10_000, n)}", None


def blocks(count: int) -> nn.Module:
    layers = [one for _ in range(count) for one in (nn.Conv2d(8, 8, 3, padding=1), nn.BatchNorm2d(8))]
    return nn.Sequential(nn.Conv2d(1, 8, 7, 7), *layers, nn.Flatten(), nn.Linear(128, 10))


@case("`simulate`, layers of a saved module", 20)
def saved_module(n: int) -> Jobs:
    gossamer.torch.save(blocks(n), torch.rand(2, 1, 28, 28), path="net.pt2")
    return f"gossamer simulate --model.file net.pt2 --data.clients 2 --run.rounds 1 {SMALL}", None


@case("`experiment run --plan`, runs", 1000)
def plan(n: int) -> Jobs:
    rates = ", ".join(str(0.01 + rate / 1000) for rate in range(n // 10))
    pathlib.Path("x.ini").write_text(f"[model]\nname = logistic\n[sweep.rates]\nseeds = 10\n"
                                     f"each.client.lr = {rates}\n")
    return "gossamer experiment run x.ini --plan", None


PEERS = f"--model.name mlp --model.mlp.hidden 64 --data.partition iid --data.clients {{n}} --run.rounds 1 {SMALL}"
LOGISTIC = f"--model.name logistic {SMALL}"
SPLIT = f"--model.name lenet --split.cut conv1 --split.exit_weight 1 --data.clients 2 {ONE_ROUND}"
command("`simulate`, clients", 10 ** 7,
        f"gossamer simulate --data.clients {{n}} --cohort.size 10 --run.rounds 1 {LOGISTIC}")
command("`simulate`, rounds", 500, f"gossamer simulate --data.clients 4 --run.rounds {{n}} {LOGISTIC}")
command("`simulate`, peers of a ring", 100, f"gossamer simulate --topology.name ring {PEERS}")
command("`simulate`, peers of a ring with `one_bit`", 51,
        f"gossamer simulate --topology.name ring --compression.up one_bit {PEERS}")
command("`simulate`, peers of pairwise gossip", 300,
        f"gossamer simulate --topology.name gossip --topology.gossip.method pairwise --data.clients {{n}} "
        f"--run.rounds 5 {LOGISTIC}")
command("`train`, clients", 300,
        f"mpirun -n 2 gossamer train --data.clients {{n}} --cohort.fraction 1 --run.rounds 2 {LOGISTIC}")
command("`server` and `clients`, clients", 20,
        f"gossamer server --server.listen {{address}} --data.clients {{n}} --cohort.fraction 1 --run.rounds 2 "
        f"{LOGISTIC} & gossamer clients --ids 0-{{last}} --server.connect {{address}} -q && wait")
command("`export`, channels of ResNet-18", 6, "gossamer export run/model.safetensors --out net.onnx",
        "gossamer simulate --model.name resnet18 --model.resnet18.channels {n} --data.clients 1 --client.local_steps 1 "
        f"--server.evaluate never {ONE_ROUND}")
command("`exits`, examples", 1000, "gossamer exits run/config.ini --model run/model.safetensors",
        f"gossamer simulate --data.digits.test_samples {{n}} {SPLIT}")
command("`plot`, rounds", 1000, "gossamer plot run --out curve.svg",
        f"gossamer simulate --data.clients 1 --run.rounds {{n}} --run.out run {LOGISTIC}")
command("`pca`, examples", 6000,
        "gossamer pca --data.clients 1 --data.digits.samples_per_client {n} --dimensions 20 --noise 1 --out projected")
command("`account`, steps", 10_000, "gossamer account --sampling_rate 0.01 --target_epsilon 8 --steps {n} --delta 1e-5")
command("`keygen`, clients", 300, "gossamer keygen keys --clients {n}")


def tensors(count: int, size: int = 100) -> dict[str, Any]:
    return {f"w{index}": np.zeros(size, "float32") for index in range(count)}


def step(work: gossamer.Work) -> None:
    work.submit({name: values + 1 for name, values in work.arrays().items()})


def simulation(model: dict[str, Any], clients: int, rounds: int) -> Callable[[], object]:
    config = {"run.rounds": rounds, "cohort.fraction": 1, "run.out": "run"}
    return lambda: gossamer.simulate(step, model, examples=[10] * clients, config=config, workers=0, progress=False)


case("`simulate()`, clients", 1000)(lambda n: (simulation(tensors(2), n, 2), None))
case("`simulate()`, tensors", 1000)(lambda n: (simulation(tensors(n), 4, 5), None))
case("`account()`, steps", 10_000)(
    lambda n: (lambda: gossamer.account(sampling_rate=0.01, delta=1e-5, target_epsilon=8, steps=n), None))
case("`keygen()`, clients", 300)(lambda n: (lambda: gossamer.keygen("keys", n), None))


@case("`Run.metrics`, rounds", 1000)
def metrics(n: int) -> Jobs:
    simulation(tensors(1), 1, n)()
    return lambda: gossamer.Run("run").metrics, lambda: pd.read_json("run/metrics.jsonl", lines=True)


@case("`serve()` and `join()`, tensors", 1000)
def serve(n: int) -> Jobs:
    address = free_address()

    def run() -> None:
        server = threading.Thread(target=gossamer.serve, args=(tensors(n), address),
                                  kwargs={"config": {"data.clients": 1, "run.rounds": 10}, "progress": False})
        server.start()
        for work in gossamer.join(address, tensors(n), examples=10):
            step(work)
        server.join()
    return run, None


@case("`sites()`, sites", 300)
def sites(n: int) -> Jobs:
    def run() -> None:
        with gossamer.sites(simulated=[{"count": lambda _: 1}] * n) as asked:
            asked.ask("count", 0)
    return run, None


@case("`Compressor`, tensors", 1000)
def compressor(n: int) -> Jobs:
    def run() -> None:
        method = gossamer.Compressor("top_k", model := tensors(n, 1000))
        method.decode(method.encode(model))
    return run, None


@case("`torch.save()`, layers", 10)
def save(n: int) -> Jobs:
    net, example = blocks(n), torch.rand(2, 1, 28, 28)
    return (lambda: gossamer.torch.save(net, example, path="net.pt2"),
            lambda: torch.export.save(torch.export.export(net, (example,)), "plain.pt2"))


def train(net: nn.Module, optimizer: Any) -> None:
    for _ in range(20):
        optimizer.zero_grad()
        net(torch.rand(2, 1, 28, 28)).sum().backward()
        optimizer.step()


def sgd(net: nn.Module) -> torch.optim.SGD:
    return torch.optim.SGD(net.parameters(), 1e-6)


@case("`DistributedDataParallel`, layers", 50)
def ddp(n: int) -> Jobs:
    net = blocks(n)

    def ours() -> None:
        optimizer = sgd(net)
        with gossamer.torch.DistributedDataParallel(net, free_address(), [optimizer], rank=0, world_size=1) as wrapped:
            train(wrapped, optimizer)

    def theirs() -> None:
        torch.distributed.init_process_group("gloo", free_address(), rank=0, world_size=1)
        train(nn.parallel.DistributedDataParallel(net), sgd(net))
    return ours, theirs


@case("`data_parallel()`, layers", 50)
def data_parallel(n: int) -> Jobs:
    net = blocks(n)
    return (lambda: train(net, gossamer.torch.data_parallel(net, sgd(net), free_address(), rank=0, world_size=1)),
            lambda: train(net, sgd(net)))


@case("`dp_sgd()`, examples", 2000)
def dp_sgd(n: int) -> Jobs:
    net, data = nn.Linear(10, 2), (torch.randn(n, 10), torch.arange(n) % 2)

    def private_step(work: gossamer.Work) -> None:
        gossamer.torch.dp_sgd(work, work.load(net), sgd(net), data)
        work.submit(net)
    privacy = {"mechanism": "gaussian", "placement": "example", "noise_multiplier": 1, "clip_norm": 1, "lot_size": 50,
               "sampling_rate": 50 / n}
    return lambda: gossamer.simulate(private_step, net, examples=[n], workers=0, progress=False,
                                     config={"run.rounds": 1, "privacy": privacy}), None


@case("`pipeline()`, examples", 3000)
def pipeline(n: int) -> Jobs:
    stages = [lambda: nn.Linear(20, 64), lambda: nn.Linear(64, 2)]
    return lambda: gossamer.torch.pipeline(stages, (torch.randn(n, 20), torch.arange(n) % 2), progress=False,
                                           config={"run.rounds": 1, "client.batch_size": 32}), None
