"""The subjects of python_table.py other than Flower and NVFlare: python_subjects.py FUNCTION [ARGUMENT...]"""

import itertools
import os
import random
import sys
from typing import Any

from python_task import (BATCH, COHORT, LR, TurnTimer, accuracy_in_two_threads, accuracy_of, case, examples_of_client,
                         large_model, mnist, network, shift, test_batch_size, train, train_clients_with_vmap)

ENDLESS = 1_000_000  # rounds; python_table.py ends the processes


def bare(rank: str) -> None:
    """Runs a bare loop on half of the clients and of the test images. Nothing is sent, copied or averaged."""
    net, data, turns = network(), mnist("train"), TurnTimer()
    tests = [tensor.tensor_split(2)[int(rank)] for tensor in mnist("t10k")]
    while True:
        for client in random.sample(range(case().clients), COHORT // 2):
            train(net, *examples_of_client(data, client))
        turns.end_round(accuracy_of(net, *tests))


def bare_vmap(size: str) -> None:
    """Trains all clients on one core with vmap, and takes the mean of their models."""
    net, data, turns, clients = network(), mnist("train"), TurnTimer(), list(range(case().clients))
    while True:
        sums: dict[str, Any] = dict.fromkeys(net.state_dict(), 0)
        for start in clients[::int(size)]:
            for name, stack in train_clients_with_vmap(net, data, clients[start:start + int(size)]).items():
                sums[name] += stack.sum(0)
        net.load_state_dict({name: total / len(clients) for name, total in sums.items()})
        turns.end_round()


def simulate(size: str = "", strategy: Any = None) -> None:
    import gossamer
    net, data, turns = network(), mnist("train"), TurnTimer()

    def train_client(work: Any) -> None:
        work.load(net)
        train(net, *examples_of_client(data, work.client))
        work.submit(net)

    def train_batch(batch: Any) -> None:
        batch.submit(train_clients_with_vmap(batch.load(net), data, batch.clients))

    def evaluate(model: Any) -> dict[str, float]:
        if not case().tests:
            turns.end_turn()
            return {}
        accuracy = accuracy_in_two_threads(model)
        turns.end_round(accuracy)
        return {"accuracy": accuracy}

    gossamer.simulate(train_batch if size else train_client, net, examples=[case().examples] * case().clients,
                      workers=2, evaluate=evaluate, batch=int(size) if size else None, strategy=strategy,
                      config={"cohort.size": case().cohort, "run.rounds": ENDLESS, "server.checkpoint_every": 0,
                              "run.eval_every": 1 if case().tests else case().rounds})


def simulate_with_strategy() -> None:
    import gossamer

    class PlainStep(gossamer.Strategy):
        def update(self, round: int, model: dict[str, Any], mean: gossamer.Mean) -> dict[str, Any]:
            return dict(super().update(round, model, mean))

    simulate(strategy=PlainStep())


def pfl(processes: str, rank: str) -> None:
    """Runs pfl-research. Its processes share the clients and the test images, and all-reduce over Gloo."""
    if processes == "2":
        os.environ.update(PFL_WORKER_ADDRESSES="127.0.0.1:8081,127.0.0.1:8082", PFL_WORKER_RANK=rank,
                          GLOO_SOCKET_IFNAME="lo")
    import numpy as np
    import torch
    from pfl.aggregate.simulate import SimulatedBackend
    from pfl.algorithm import FederatedAveraging, NNAlgorithmParams
    from pfl.callback.base import TrainingProcessCallback
    from pfl.callback.central_evaluation import CentralEvaluationCallback
    from pfl.data.dataset import Dataset
    from pfl.data.federated_dataset import FederatedDataset
    from pfl.hyperparam import NNEvalHyperParams, NNTrainHyperParams
    from pfl.metrics import Metrics, Weighted
    from pfl.model.pytorch import PyTorchModel

    np.random.seed(1)
    net, data, turns = network(), mnist("train"), TurnTimer()
    net.loss = lambda x, y: torch.nn.functional.cross_entropy(net(x), y)
    net.metrics = lambda x, y: {"accuracy": Weighted(accuracy_of(net, x, y) * len(y), len(y))}
    model = PyTorchModel(net, torch.optim.SGD, torch.optim.SGD(net.parameters(), 1.0))

    class Timer(TrainingProcessCallback):
        def after_central_iteration(self, metrics: Any, model: Any, *, central_iteration: int) -> tuple[bool, Any]:
            found = [value.overall_value for name, value in metrics if str(name).endswith("accuracy")
                     and str(name).startswith("Central")]
            turns.end_round(*found)
            return False, Metrics()

    clients = FederatedDataset(lambda client: Dataset(examples_of_client(data, client)),
                               lambda: np.random.randint(case().clients))
    batches = NNEvalHyperParams(local_batch_size=test_batch_size())
    tests = [CentralEvaluationCallback(Dataset(mnist("t10k")), batches)] if case().tests else []
    FederatedAveraging().run(
        NNAlgorithmParams(ENDLESS, evaluation_frequency=ENDLESS, train_cohort_size=case().cohort, val_cohort_size=0),
        SimulatedBackend(clients, clients), model,
        NNTrainHyperParams(local_num_epochs=1, local_learning_rate=LR, local_batch_size=BATCH), batches,
        [*tests, Timer()], send_metrics_to_platform=False)


def serve(*settings: str) -> None:
    import gossamer
    turns, rounds = TurnTimer(), itertools.count(1)

    def evaluate(model: Any) -> dict[str, float]:
        if abs(model["layer0"][-1] / next(rounds) - 0.001) > 1e-6:
            raise SystemExit("the server's model is wrong")
        turns.end_round()
        return {}

    config = {"data.clients": 2, "cohort.fraction": 1, "run.rounds": ENDLESS, "server.client_timeout_s": 3600}
    gossamer.serve(large_model(), settings[0], evaluate=evaluate,
                   config=[config, dict(setting.split("=") for setting in settings[1:])])


def join(address: str) -> None:
    import gossamer
    model = large_model()
    for work in gossamer.join(address, model, config={"client.server_timeout_s": 3600}):
        shift(work.load(model).values())
        work.submit(model, examples=1)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
