"""The parts of data_parallel.sh, which runs this file between its two hosts. All train the transformer of
examples/python/data_parallel.py with fused AdamW, from the same weights and on the same batches.

wire      Two processes hold all subjects, which take turns of ten steps. The goal is DDP's held-out loss after --steps.
          Times leave out the start and the evaluations. Bars: one_bit or powersgd reaches the goal in a fifth of DDP's
          time, and no later than DDP with its PowerSGD hook.
loopback  The same on one host, without compression. Bar: 0.85 of DDP's speed.
kill      Three processes on one host, one of which is killed in a step. The time lost is the longest wait of a survivor
          for its next step, less its median one.
"""
import argparse
import importlib.util
import json
import multiprocessing
import os
import shlex
import signal
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

BATCH = 3  # for steps of about 0.1 s
TURN, KILLED_AT, AFTER_KILL = 10, 8, 8
SUBJECTS = {"wire": ["alone", "DDP", "DDP, PowerSGD hook", "powersgd", "one_bit"], "loopback": ["DDP", "none"]}


class Subject:
    def __init__(self, name: str, address: str, rank: int, world_size: int = 2) -> None:
        import torch
        from data_parallel import Transformer
        from torch.distributed.algorithms.ddp_comm_hooks import powerSGD_hook

        import gossamer
        torch.manual_seed(0)
        self.net = self.module = Transformer()
        self.optimizer = torch.optim.AdamW(self.net.parameters(), lr=1e-3, fused=True)
        self.schedule = torch.optim.lr_scheduler.LambdaLR(self.optimizer, lambda step: min(1, (step + 1) / 10))
        self.rank, self.world_size = rank, world_size
        self.seconds: list[float] = []
        self.losses: list[float] = []  # after each turn
        if name.startswith("DDP"):
            # One bucket for the hook: with two, Gloo's ranks may begin their sums in different orders, and abort.
            self.module = torch.nn.parallel.DistributedDataParallel(self.net, gradient_as_bucket_view=True,
                                                                    bucket_cap_mb=100 if "hook" in name else None)
            if "hook" in name:  # our rank, and its earliest start
                state = powerSGD_hook.PowerSGDState(None, matrix_approximation_rank=4, start_powerSGD_iter=2)
                self.module.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
        elif name.startswith("torchft"):
            self.optimizer = with_torchft(self.net, self.optimizer, address, rank)
        elif name != "alone":
            config = {"compression.up": name, "security.insecure": True}
            self.optimizer = gossamer.torch.data_parallel(self.net, self.optimizer, address, config, rank=rank,
                                                          world_size=world_size)

    def step(self, text: Any, dies: bool = False) -> None:
        from data_parallel import batch_of
        batch = batch_of(text, len(self.seconds) * self.world_size + self.rank, BATCH)
        start = time.perf_counter()
        self.optimizer.zero_grad()
        loss = self.module(batch)
        if dies:
            os.kill(os.getpid(), signal.SIGKILL)
        loss.backward()
        self.optimizer.step()
        self.schedule.step()
        self.seconds.append(time.perf_counter() - start)


def with_torchft(net: Any, optimizer: Any, lighthouse: str, rank: int) -> Any:
    import torch
    import torchft

    def load(state: Any) -> None:
        net.load_state_dict(state["net"])
        optimizer.load_state_dict(state["optimizer"])

    net.store = torch.distributed.TCPStore("127.0.0.1", 0, is_master=True, wait_for_workers=False)
    manager = torchft.Manager(
        torchft.ProcessGroupGloo(), load, lambda: {"net": net.state_dict(), "optimizer": optimizer.state_dict()},
        min_replica_size=2, rank=0, world_size=1, store_addr="127.0.0.1", store_port=net.store.port,
        lighthouse_addr=lighthouse, replica_id=f"replica{rank}", init_sync=False)

    # The DistributedDataParallel of torchft 0.2.0 fails an assertion if a sum breaks, so its manager sums directly.
    class Averaging(torchft.Optimizer):
        def step(self) -> None:
            gradients = [parameter.grad for parameter in net.parameters()]
            flat = torch.nn.utils.parameters_to_vector(gradients)
            manager.allreduce(flat).wait()
            torch.nn.utils.vector_to_parameters(flat, gradients)
            super().step()

    return Averaging(manager, optimizer)


def race(args: argparse.Namespace) -> None:
    """One of the two processes of `wire` or `loopback`."""
    import torch
    from data_parallel import batch_of, read
    part, rank = args.parts[0], args.rank
    host = "host0" if part == "wire" else "127.0.0.1"
    os.environ["GLOO_SOCKET_IFNAME"] = "eth0" if part == "wire" else "lo"
    torch.distributed.init_process_group("gloo", f"file:///run/{part}.store", rank=rank, world_size=2)
    text = read(args.folder)
    text, held_out = text[:-100_000], batch_of(text[-100_000:], 0, 32).chunk(2)[rank]
    subjects = {name: Subject(name, f"tcp://{host}:{5001 + k}", rank) for k, name in enumerate(SUBJECTS[part])}

    def goes_on(name: str, subject: Subject) -> bool:
        steps = len(subject.seconds)
        if name == "alone":  # for the time of a step without sums
            return steps < 2 * TURN
        if steps < args.steps or name == "DDP" or part == "loopback":
            return steps < args.steps
        return steps < 2 * args.steps and min(subject.losses) > subjects["DDP"].losses[-1]

    while due := [subject for name, subject in subjects.items() if goes_on(name, subject)]:
        for subject in due:
            torch.distributed.barrier()
            for _ in range(TURN):
                subject.step(text)
            with torch.no_grad():
                loss = subject.net(held_out) / 2
            torch.distributed.all_reduce(loss)
            subject.losses.append(loss.item())
    if rank == 0:
        print(json.dumps({name: [subject.seconds, subject.losses] for name, subject in subjects.items()}))


def mortal(args: argparse.Namespace, name: str, address: str, rank: int, start: Any, pauses: Any) -> None:
    from data_parallel import read
    text, ends = read(args.folder), []
    subject = Subject(name, address, rank, 3)
    manager = getattr(subject.optimizer, "manager", None)
    start.wait()
    counted = 0
    while counted < KILLED_AT + AFTER_KILL:
        dies = rank == 2 and counted >= KILLED_AT
        subject.step(text, dies)
        if (steps := manager.current_step() if manager else subject.optimizer.steps) > counted:
            counted = steps
            ends.append(time.perf_counter())
    waits = [after - before for before, after in zip(ends[2:], ends[3:])]
    pauses.put(max(waits) - statistics.median(waits))
    time.sleep(600)  # the other survivor may need it


def lighthouse(port: int, heartbeat_ms: int | None) -> None:
    from torchft.coordination import LighthouseServer
    server = LighthouseServer(f"127.0.0.1:{port}", 2, 10_000, 100, heartbeat_ms)
    time.sleep(600)
    server.shutdown()


def kills(args: argparse.Namespace) -> None:
    import torch._dynamo  # noqa: F401 - the first optimizer would import it in each process
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    cases: list[tuple[str, int | None]] = [("none", None)]
    if importlib.util.find_spec("torchft"):
        importlib.import_module("torchft")  # an error shows at once
        cases += [("torchft", None), ("torchft, heartbeat time-out 0.5 s", 500)]
    else:
        print("torchft is not installed", file=sys.stderr)
    context, lost = multiprocessing.get_context("fork"), {}
    for k, (name, heartbeat_ms) in enumerate(cases):
        start, pauses = context.Barrier(3), context.Queue()
        address = f"{'tcp' if name == 'none' else 'http'}://127.0.0.1:{5100 + k}"
        processes = [context.Process(target=mortal, args=(args, name, address, rank, start, pauses))
                     for rank in range(3)]
        if name != "none":
            processes.insert(0, context.Process(target=lighthouse, args=(5100 + k, heartbeat_ms)))
        for process in processes:
            process.start()
        try:
            lost[name] = max(pauses.get(timeout=60) for _ in range(2))
        finally:
            for process in processes:
                process.kill()
    print(json.dumps(lost))


def run(args: argparse.Namespace, part: str, hosts: list[str]) -> Any:
    words = [sys.executable, __file__, str(args.folder), f"--steps={args.steps}", "--parts", part]
    processes = [subprocess.Popen([os.environ["GOSSAMER_ON_HOST"], host, shlex.join([*words, f"--rank={rank}"])],
                                  stdout=subprocess.PIPE) for rank, host in enumerate(hosts)]
    outputs = [process.communicate()[0] for process in processes]
    if any(process.returncode for process in processes):
        sys.exit(f"the part {part} has failed")
    return json.loads(outputs[0].splitlines()[-1])


def reached(seconds: list[float], losses: list[float], goal: float) -> tuple[float, float]:
    """Returns the steps and the time to the goal, linear between two evaluations."""
    turn = next((k for k, loss in enumerate(losses) if loss <= goal), None)
    if turn is None:
        return float("inf"), float("inf")
    share = (losses[turn - 1] - goal) / (losses[turn - 1] - losses[turn]) if turn else 1
    return (turn + share) * TURN, sum(seconds[:turn * TURN]) + share * sum(seconds[turn * TURN:][:TURN])


def table(args: argparse.Namespace) -> bool:
    bars = []
    if "wire" in args.parts:
        results = run(args, "wire", ["host0", "host1"])
        goal, times = results["DDP"][1][-1], {}
        print(f"100 Mbit/s, to a loss of {goal:.3f}:")
        print(f"  without sums {1000 * statistics.median(results.pop('alone')[0]):.0f} ms per step")
        for name, (seconds, losses) in results.items():
            steps, times[name] = reached(seconds, losses, goal)
            print(f"  {name:20} {1000 * statistics.median(seconds):6.0f} ms per step {steps:5.0f} steps "
                  f"{times[name]:6.1f} s   losses", *(f"{loss:.3f}" for loss in losses))
        best = min(times["powersgd"], times["one_bit"])
        bars += [("time, of DDP's", best / times["DDP"], 0.2),
                 ("time, of the hook's", best / times["DDP, PowerSGD hook"], 1)]
    if "loopback" in args.parts:
        medians = {name: statistics.median(seconds)
                   for name, (seconds, _) in run(args, "loopback", ["host0", "host0"]).items()}
        print("loopback, ms per step:", ", ".join(f"{name} {1000 * value:.1f}" for name, value in medians.items()))
        bars.append(("DDP's speed on loopback, of ours", medians["none"] / medians["DDP"], 1 / 0.85))
    if "kill" in args.parts:
        lost = run(args, "kill", ["host0"])
        print("lost by a kill:", "; ".join(f"{name} {seconds:.2f} s" for name, seconds in lost.items()))
    for name, ratio, most in bars:
        print(f"{name}: {ratio:.3f} (at most {most:.2f}) {'ok' if ratio <= most else 'MISSED'}")
    return all(ratio <= most for _, ratio, most in bars)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path)
    parser.add_argument("--steps", type=int, default=80)
    parser.add_argument("--parts", nargs="+", choices=[*SUBJECTS, "kill"], default=[*SUBJECTS, "kill"])
    parser.add_argument("--rank", type=int, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.rank is None:
        sys.exit(0 if table(arguments) else 1)
    (kills if arguments.parts == ["kill"] else race)(arguments)
