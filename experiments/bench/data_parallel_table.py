"""One part of data_parallel.sh, which runs this file between its two hosts. All train the transformer of
examples/python/data_parallel.py, with 5.1 M parameters and fused AdamW, from the same weights and on the same batches.

Two processes, each on half of the cores, hold all subjects of a part. These alternate every 10 steps, and are then
evaluated. Times leave out the start and evaluations. The goal is the held-out loss of uncompressed DDP after --steps;
in the part diloco it is that of plain DiLoCo. A part runs --turns times, in new processes. Ratios are taken within each
turn, and their medians must meet the bars. The loss of a subject with local steps is that of a copy of the peers' mean
model.

loopback  No compression. Bar: 0.98 of the speed of DDP with its best size of buckets.
gigabit   The same bar over 1 Gbit/s. The best compressor reaches the goal 1.25 times as fast as that DDP, and no later
          than DDP with its PowerSGD hook. eden has 0.95 of int8's speed. The fp16 hook is timed too, without a bar.
slow      100 Mbit/s. eden reaches the goal twice as fast as DDP with its PowerSGD hook, at the better of ranks 4 and 8,
          and its step takes at most 1.3 times that of a lone process, without all-reduces. torchft's streaming DiLoCo
          is timed without a bar. So is uncompressed DDP, for 20 steps.
diloco    100 Mbit/s, 20 local steps. Streaming keeps 0.9 of the steps per second of a process without all-reduces, and
          reaches the goal sooner than plain DiLoCo.
kill      Three processes on one host, one of which is killed in a step. The time lost is the longest wait of a survivor
          for its next step, less its median one.
"""
import argparse
import copy
import importlib.util
import itertools
import json
import multiprocessing
import os
import shlex
import signal
import socket
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

BATCH = 5  # for steps of about 0.15 s
BLOCK, KILLED_AT, AFTER_KILL = 10, 8, 8
PERIOD, OVERLAP = 20, 9
DILOCO = {"algorithm.name": "diloco", "client.local_steps": PERIOD}
HOOKS = {f"DDP, PowerSGD hook {rank}": rank for rank in (4, 8)}
STREAMING = "torchft, DiLoCo"
OUTER = {"lr": 0.7, "momentum": 0.9, "nesterov": True}
DDP = {f"DDP, {size} MB": size for size in (1, 4, 25)}  # the size of a bucket
FP16 = {f"{name}, fp16 hook": size for name, size in DDP.items()}
COMPRESSORS = ("eden", "int8", "one_bit", "powersgd")
CONFIGS: dict[str, dict[str, Any]] = {
    "uncompressed": {}, **{name: {"compression.up": name} for name in COMPRESSORS}, "DiLoCo": DILOCO,
    "streaming": DILOCO | {"algorithm.diloco.fragments": 2, "algorithm.diloco.overlap_steps": OVERLAP}}
SUBJECTS = {"loopback": [*DDP, "uncompressed"], "gigabit": [*DDP, *FP16, *HOOKS, "uncompressed", "int8", "eden"],
            "slow": ["DDP, 4 MB", *HOOKS, STREAMING, "one_bit", "eden", "alone"],
            "diloco": ["DiLoCo", "streaming", "alone"], "goal": ["DDP, 25 MB"]}
ON_ONE_HOST = ("loopback", "goal")


class TimedTrainer:
    def __init__(self, name: str, address: str, rank: int, world_size: int = 2) -> None:
        import torch
        from data_parallel import Transformer
        from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook

        import gossamer
        torch.manual_seed(0)
        self.net = self.module = Transformer(264, 6)
        self.optimizer = torch.optim.AdamW(self.net.parameters(), lr=1e-3, fused=True)
        self.schedule = torch.optim.lr_scheduler.LambdaLR(self.optimizer, lambda step: min(1, (step + 1) / 10))
        self.seconds: list[float] = []
        self.losses: list[float] = []  # after each block of steps
        if name.startswith("DDP"):
            # One bucket for the hook: with two, Gloo's ranks may begin their sums in different orders, and abort.
            size = 100 if name in HOOKS else (DDP | FP16)[name]
            self.module = torch.nn.parallel.DistributedDataParallel(self.net, gradient_as_bucket_view=True,
                                                                    bucket_cap_mb=size)
            if name in HOOKS:  # with the hook's earliest start
                state = powerSGD_hook.PowerSGDState(None, matrix_approximation_rank=HOOKS[name], start_powerSGD_iter=2)
                self.module.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
            elif name in FP16:
                self.module.register_comm_hook(None, default_hooks.fp16_compress_hook)
        elif name == STREAMING:
            self.diloco = stream_with_torchft(self.net, self.optimizer, address, rank)
        elif name.startswith("torchft"):
            self.optimizer = wrap_with_torchft(self.net, self.optimizer, address, rank)
        elif name != "alone":
            self.module = gossamer.torch.DistributedDataParallel(
                self.net, address, [self.optimizer], [self.schedule], CONFIGS[name] | {"security.insecure": True},
                rank=rank, world_size=world_size)
        self.batches = itertools.count(getattr(self.module, "steps", 0) * world_size + rank, world_size)

    def step(self, text: Any, dies: bool = False) -> None:
        from data_parallel import batch_of
        batch = batch_of(text, next(self.batches), BATCH)
        start = time.perf_counter()
        self.optimizer.zero_grad()
        loss = self.module(batch)
        if dies:
            os.kill(os.getpid(), signal.SIGKILL)
        loss.backward()
        self.optimizer.step()
        self.schedule.step()
        self.seconds.append(time.perf_counter() - start)


def torchft_manager(net: Any, optimizer: Any, lighthouse: str, rank: int, **more: Any) -> Any:
    import torch
    import torchft

    def load(state: Any) -> None:
        net.load_state_dict(state["net"])
        optimizer.load_state_dict(state["optimizer"])

    optimizer.store = torch.distributed.TCPStore(socket.gethostname(), 0, is_master=True, wait_for_workers=False)
    return torchft.Manager(
        torchft.ProcessGroupGloo(), load, lambda: {"net": net.state_dict(), "optimizer": optimizer.state_dict()},
        min_replica_size=2, rank=0, world_size=1, store_addr=socket.gethostname(), store_port=optimizer.store.port,
        lighthouse_addr=lighthouse, replica_id=f"replica{rank}", init_sync=False, **more)


def stream_with_torchft(net: Any, optimizer: Any, address: str, rank: int) -> Any:
    """Hooks the optimizer. Half of the model travels during nine of every ten steps, which about fills the link."""
    import torch
    from torchft.coordination import LighthouseServer
    from torchft.local_sgd import DiLoCo
    server = LighthouseServer(address.removeprefix("tcp://"), 2, 10_000, 100) if rank == 0 else None
    torch.distributed.barrier()
    manager = torchft_manager(net, optimizer, address.replace("tcp", "http"), rank, use_async_quorum=False)
    parameters = list(net.parameters())
    halves = [torch.nn.ParameterList(half) for half in (parameters[:38], parameters[38:])]
    outer = [torch.optim.SGD(half.parameters(), **OUTER) for half in halves]
    return server, DiLoCo(manager, halves, optimizer, outer, PERIOD, pin_memory=False, use_bucketization=True,
                          fragment_sync_delay=OVERLAP, fragment_update_alpha=0.5).__enter__()


def wrap_with_torchft(net: Any, optimizer: Any, lighthouse: str, rank: int) -> Any:
    import torch
    import torchft
    manager = torchft_manager(net, optimizer, lighthouse, rank)

    # torchft 0.2.0's DistributedDataParallel fails an assertion if an all-reduce breaks, so use its manager.
    class AveragingOptimizer(torchft.Optimizer):
        def step(self) -> None:
            gradients = [parameter.grad for parameter in net.parameters()]
            flat = torch.nn.utils.parameters_to_vector(gradients)
            manager.allreduce(flat).wait()
            torch.nn.utils.vector_to_parameters(flat, gradients)
            super().step()

    return AveragingOptimizer(manager, optimizer)


def time_trainers_on_rank(args: argparse.Namespace) -> None:
    """Runs one of the two processes of a part, and times all its subjects."""
    cores = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, cores[args.rank::2] or cores)  # hosts share no cores
    import torch
    from data_parallel import batch_of, read
    part, rank = args.part, args.rank
    host, os.environ["GLOO_SOCKET_IFNAME"] = ("127.0.0.1", "lo") if part in ON_ONE_HOST else ("host0", "eth0")
    torch.distributed.init_process_group("gloo", f"file:///run/{part}{args.turn}.store", rank=rank, world_size=2)
    text = read(args.folder)
    text, held_out = text[:-100_000], batch_of(text[-100_000:], 0, 64).chunk(2)[rank]
    subjects = {name: TimedTrainer(name, f"tcp://{host}:{5001 + k}", rank) for k, name in enumerate(SUBJECTS[part])}

    def needs_more_steps(name: str, subject: TimedTrainer) -> bool:
        steps = len(subject.seconds)
        if name in (*DDP, "uncompressed", "DiLoCo", "alone"):
            return steps < (2 * BLOCK if part == "slow" and name in DDP else args.steps)
        goal = args.goal or min(subjects["DiLoCo"].losses[-1:], default=0)
        return steps < args.steps or (steps < 3 * args.steps and min(subject.losses) > goal)

    # Make OVERLAP untimed steps first, so that no all-reduce is in flight during the untimed pause between blocks.
    for subject in subjects.values() if part == "diloco" else ():
        for _ in range(OVERLAP):
            subject.step(text)
        subject.seconds.clear()
    while due := [(name, subject) for name, subject in subjects.items() if needs_more_steps(name, subject)]:
        for name, subject in due:
            torch.distributed.barrier()
            for _ in range(BLOCK):
                subject.step(text)
            with torch.no_grad():
                net = copy.deepcopy(subject.net)
                for parameter in net.parameters() if name in (STREAMING, "DiLoCo", "streaming") else ():
                    torch.distributed.all_reduce(parameter.div_(2))
                loss = net(held_out) / 2
            torch.distributed.all_reduce(loss)
            subject.losses.append(loss.item())
    for subject in subjects.values() if part == "diloco" else ():
        getattr(subject.module, "synchronize", lambda: None)()
    if rank == 0:
        print(json.dumps({name: [subject.seconds, subject.losses] for name, subject in subjects.items()}), flush=True)
    torch.distributed.barrier()
    os._exit(0)  # torchft's servers would keep the process alive


def run_killable_peer(args: argparse.Namespace, name: str, address: str, rank: int, start: Any, pauses: Any) -> None:
    from data_parallel import read
    text, ends = read(args.folder), []
    subject = TimedTrainer(name, address, rank, 3)
    manager = getattr(subject.optimizer, "manager", None)
    start.wait()
    counted = 0
    while counted < KILLED_AT + AFTER_KILL:
        dies = rank == 2 and counted >= KILLED_AT
        subject.step(text, dies)
        if (steps := manager.current_step() if manager else subject.module.steps) > counted:
            counted = steps
            ends.append(time.perf_counter())
    waits = [after - before for before, after in zip(ends[2:], ends[3:])]
    pauses.put(max(waits) - statistics.median(waits))
    time.sleep(600)  # stay alive for the other survivor


def lighthouse(port: int, heartbeat_ms: int | None) -> None:
    from torchft.coordination import LighthouseServer
    server = LighthouseServer(f"127.0.0.1:{port}", 2, 10_000, 100, heartbeat_ms)
    time.sleep(600)
    server.shutdown()


def measure_recovery_from_kills(args: argparse.Namespace) -> None:
    import torch._dynamo  # noqa: F401 - the first optimizer would import it in each process
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    cases: list[tuple[str, int | None]] = [("uncompressed", None)]
    if importlib.util.find_spec("torchft"):
        importlib.import_module("torchft")  # so that an import error shows at once
        cases += [("torchft", None), ("torchft, heartbeat time-out 0.5 s", 500)]
    else:
        print("torchft is not installed", file=sys.stderr)
    context, lost = multiprocessing.get_context("fork"), {}
    for k, (name, heartbeat_ms) in enumerate(cases):
        start, pauses = context.Barrier(3), context.Queue()
        address = f"{'tcp' if name == 'uncompressed' else 'http'}://127.0.0.1:{5100 + k}"
        processes = [context.Process(target=run_killable_peer, args=(args, name, address, rank, start, pauses))
                     for rank in range(3)]
        if name != "uncompressed":
            processes.insert(0, context.Process(target=lighthouse, args=(5100 + k, heartbeat_ms)))
        for process in processes:
            process.start()
        try:
            lost[name] = max(pauses.get(timeout=120) for _ in range(2))  # torchft may wait for 60 s
        finally:
            for process in processes:
                process.kill()
    print(json.dumps(lost))


def run_part_on_hosts(args: argparse.Namespace, part: str, hosts: list[str]) -> Any:
    words = [sys.executable, __file__, str(args.folder), f"--steps={args.steps}", f"--turn={args.turn}",
             f"--goal={args.goal}", part]
    processes = [subprocess.Popen([os.environ["GOSSAMER_ON_HOST"], host, shlex.join([*words, f"--rank={rank}"])],
                                  stdout=subprocess.PIPE) for rank, host in enumerate(hosts)]
    outputs = [process.communicate()[0] for process in processes]
    if any(process.returncode for process in processes):
        sys.exit(f"the part {part} has failed")
    return json.loads(outputs[0].splitlines()[-1])


def steps_and_time_to_goal(seconds: list[float], losses: list[float], goal: float) -> tuple[float, float]:
    """Returns the steps and the time to reach the goal, interpolated linearly between two evaluations."""
    block = next((k for k, loss in enumerate(losses) if loss <= goal), None)
    if block is None:
        return float("inf"), float("inf")
    share = (losses[block - 1] - goal) / (losses[block - 1] - losses[block]) if block else 1
    return (block + share) * BLOCK, sum(seconds[:block * BLOCK]) + share * sum(seconds[block * BLOCK:][:BLOCK])


def print_one_turn(args: argparse.Namespace) -> list[tuple[str, float, float]]:
    """Runs a part once and prints its table. Returns the ratios, with their names and thresholds."""
    part = args.part
    if part == "kill":
        lost = run_part_on_hosts(args, "kill", ["host0"])
        print("lost by a kill:", "; ".join(f"{name} {seconds:.2f} s" for name, seconds in lost.items()))
        return []
    results = run_part_on_hosts(args, part, ["host0", "host0" if part == "loopback" else "host1"])
    goal, step, times = args.goal or results[SUBJECTS[part][0]][1][-1], {}, {}
    print(f"{part}, to a loss of {goal:.3f}:")
    for name, (seconds, losses) in results.items():
        steps, times[name] = steps_and_time_to_goal(seconds, losses, goal + 1e-4)
        # Use the mean for DiLoCo, since only a few of its steps wait for an all-reduce and the median would miss them.
        step[name] = (statistics.mean if part == "diloco" or name == STREAMING else statistics.median)(seconds[BLOCK:])
        if part == "slow" and name in (*DDP, "alone"):  # the time of as many steps as uncompressed DDP needs
            steps, times[name] = args.steps, args.steps * step[name]
        print(f"  {name:22} {1000 * step[name]:6.1f} ms per step {steps:5.0f} steps {times[name]:6.1f} s   losses",
              *(f"{loss:.3f}" for loss in losses[4::5]))
    bars = []
    if "uncompressed" in step:
        bars.append(("speed, of the best DDP's", min(step[name] for name in DDP) / step["uncompressed"], 0.98))
    best, plain, hook, halved = (min(times.get(name, float("inf")) for name in names)
                                 for names in (COMPRESSORS, DDP, HOOKS, FP16))
    if part == "gigabit":
        bars += [("speed to the goal, of the best DDP's", plain / best, 1.25),
                 ("speed to the goal, of the hook's", hook / best, 1),
                 ("speed to the goal, of the fp16 hook's", halved / best, 0),
                 ("eden's speed to the goal, of int8's", times["int8"] / times["eden"], 0.95)]
    if part == "slow":
        bars += [("eden's speed to the goal, of DDP's", plain / times["eden"], 0),
                 ("eden's speed to the goal, of the hook's", hook / times["eden"], 2),
                 ("eden's speed to the goal, of torchft's", times[STREAMING] / times["eden"], 0),
                 ("eden's steps per second, of a lone process's", step["alone"] / step["eden"], 1 / 1.3)]
    if part == "diloco":
        bars += [("steps per second, of a lone process's", step["alone"] / step["streaming"], 0.9),
                 ("speed to the goal, of plain DiLoCo's", times["DiLoCo"] / times["streaming"], 1)]
    return bars


def print_table(args: argparse.Namespace) -> bool:
    if args.part in ("gigabit", "slow") and not args.goal:
        (_, losses), = run_part_on_hosts(args, "goal", ["host0", "host0"]).values()
        args.goal = losses[-1]
    turns, meets_all = [print_one_turn(argparse.Namespace(**vars(args) | {"turn": k})) for k in range(args.turns)], True
    for bars in zip(*turns):
        (name, _, least), ratios = bars[0], sorted(ratio for _, ratio, _ in bars)
        meets_all &= (meets := statistics.median(ratios) >= least)
        print(f"{name}: {statistics.median(ratios):.3f} ({ratios[0]:.3f} to {ratios[-1]:.3f})",
              f"at least {least:.2f}: {'ok' if meets else 'MISSED'}" if least else "")
    return meets_all


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path)
    parser.add_argument("part", choices=[*SUBJECTS, "kill"])
    parser.add_argument("--steps", type=int, default=200)
    parser.add_argument("--goal", type=float, default=0, help="a loss, in place of the measured one")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--turn", type=int, default=0, help=argparse.SUPPRESS)
    parser.add_argument("--rank", type=int, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.rank is None:
        sys.exit(0 if print_table(arguments) else 1)
    (measure_recovery_from_kills if arguments.part == "kill" else time_trainers_on_rank)(arguments)
