"""Rounds of the program with each client optimizer equal those of torch.optim, with its defaults and with other values.

    /usr/bin/python3 tests/oracles/pytorch/optimizers.py build/release/gossamer

The optimizers keep their state from round to round, so its saving is compared too.
"""
import copy
import importlib
import multiprocessing
import sys
import tempfile
from pathlib import Path

import numpy

sys.dont_write_bytecode = True
oracle = importlib.import_module("oracle")

ROUNDS, STEPS = 3, 7
BOUND = 2e-5
BETAS = {"beta1": 0.8, "beta2": 0.6, "epsilon": 1e-4}, {"betas": (0.8, 0.6), "eps": 1e-4}
# The name, torch.optim's class with its fixed arguments, and other values as keys and as arguments.
OPTIMIZERS = [
    ("adam", "Adam", {}, *BETAS),
    ("adamw", "AdamW", {}, *BETAS),
    ("amsgrad", "Adam", {"amsgrad": True}, *BETAS),
    ("adamax", "Adamax", {}, *BETAS),
    # Without `foreach`, PyTorch 1.13 multiplies by one momentum twice.
    ("nadam", "NAdam", {"foreach": True}, BETAS[0] | {"momentum_decay": 0.5}, BETAS[1] | {"momentum_decay": 0.5}),
    ("adadelta", "Adadelta", {}, {"rho": 0.7, "epsilon": 1e-3}, {"rho": 0.7, "eps": 1e-3}),
    ("adagrad", "Adagrad", {}, {"epsilon": 1e-2}, {"eps": 1e-2}),
]


def main():
    program = Path(sys.argv[1]).resolve()
    oracle.processes.settle_environment(program)
    connection, other_end = multiprocessing.Pipe()
    multiprocessing.Process(target=oracle.serve, args=(program, other_end), daemon=True).start()
    torch = importlib.import_module("torch")  # after the fork
    torch.set_num_threads(1)
    torch.manual_seed(1)
    x, y = torch.randn(12, 5), torch.arange(12) % 3
    first = torch.nn.Sequential(torch.nn.Linear(5, 7), torch.nn.Tanh(), torch.nn.Linear(7, 3))

    def expected(kind, arguments):
        module = copy.deepcopy(first).double()
        optimizer = getattr(torch.optim, kind)(module.parameters(), **arguments)
        for _ in range(ROUNDS * STEPS):
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(module(x.double()), y).backward()
            optimizer.step()
        return module.state_dict()

    def found(folder, keys):
        connection.send((["simulate", "-q", "--data.dataset=npy", f"--data.path={folder}/data.npz", "--data.clients=1",
                          f"--model.file={folder}/net.pt", f"--run.rounds={ROUNDS}", f"--client.local_steps={STEPS}",
                          "--client.batch_size=0", "--client.optimizer_state=keep", "--run.threads=1",
                          f"--run.out={folder}/run", "--run.overwrite=true", *keys], f"{folder}/log"))
        code, errors = connection.recv()
        if code != 0:
            sys.exit(f"{' '.join(keys)}: exit code {code}: {errors}")
        return importlib.import_module("torch.jit._serialization").load(f"{folder}/run/model.pt").state_dict()

    wrong = 0
    with tempfile.TemporaryDirectory() as folder:
        numpy.savez(f"{folder}/data.npz", x_train=x.numpy(), y_train=y.numpy(), x_test=x.numpy(), y_test=y.numpy())
        importlib.import_module("torch.jit._script").script(first).save(f"{folder}/net.pt")
        for name, kind, fixed, keys, arguments in OPTIMIZERS:
            changed = [f"--client.{name}.{key}={value}" for key, value in keys.items()]
            for flags, given in (([], {"weight_decay": 0}),
                                 ([*changed, "--client.lr=0.03", "--client.weight_decay=0.1"],
                                  arguments | {"lr": 0.03, "weight_decay": 0.1})):
                flags = [f"--client.optimizer={name}", *flags]
                ours, theirs = found(folder, flags), expected(kind, fixed | given)
                gap = max((ours[tensor] - value).abs().max().item() for tensor, value in theirs.items())
                print(f"{gap:.1e}", *flags)
                wrong += not gap < BOUND
    connection.send(None)
    sys.exit(1 if wrong else 0)


if __name__ == "__main__":
    main()
