#!/usr/bin/python3
"""Eight peers of DistributedDataParallel on seven hosts (hosts.sh), for SECONDS_OF_KILLS (300).

Peers are killed and started again, stopped and continued, and cut off, up to five at a time. Peers 0 and 1 share the
host of the rendezvous. At the end a stopped peer wakes after the others have finished. Each step must have one model,
and each example must be trained once per epoch, as the averaged gradients show. SEED repeats a schedule.
    tests/network/mortal_ddp_test.py [OUT_DIR]
"""
import collections
import ctypes
import hashlib
import json
import logging
import multiprocessing
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

if "GOSSAMER_ON_HOST" not in os.environ:
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(subprocess.run([Path(__file__).with_name("hosts.sh"), "7", sys.executable, __file__,
                                 *(sys.argv[1:] or [scratch])]).returncode)

import torch

import gossamer.torch

PEERS, BATCH, EXAMPLES = 8, 4, 192
STEP_S, TIMEOUT_S, LIMIT_S = 0.1, 3, 40
MOST_VICTIMS, MOST_KILLED = 5, 3
CONFIG = {"security.insecure": True, "server.client_timeout_s": TIMEOUT_S, "client.server_timeout_s": LIMIT_S}
CLONE_NEWNET = 0x40000000
GAVE_UP = 3  # the exit code after a RunError


def require(holds, text):
    if not holds:
        sys.exit("mortal_ddp_test.py: " + text)


def host_of(rank):
    return f"host{max(0, rank - 1)}"


class Net(torch.nn.Module):
    """The gradient of `tally` shows the examples of a step, and that of `ending` whether a peer wants to end."""

    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(16, 48), torch.nn.BatchNorm1d(48), torch.nn.Tanh(),
                                          torch.nn.Linear(48, 48), torch.nn.Tanh(), torch.nn.Linear(48, 16))
        self.tally, self.ending = torch.nn.Parameter(torch.zeros(EXAMPLES)), torch.nn.Parameter(torch.zeros(1))

    def forward(self, examples, wants_to_end):
        x = torch.sin(examples[:, None] * torch.arange(1.0, 17.0))
        loss = (self.layers(x) - x.flip(1)).square().mean()
        return loss + self.tally[examples].sum() + self.ending.sum() * wants_to_end


def hash_of(net, optimizer):
    moments = [value for one in net.parameters() for _, value in sorted(optimizer.state[one].items())]
    tensors = [*net.state_dict().values(), *moments, optimizer.param_groups[0]["lr"]]
    return hashlib.sha256(b"".join(torch.as_tensor(one).numpy().tobytes() for one in tensors)).hexdigest()[:16]


def examples_in(gradient):
    if not gradient.any():  # at an epoch's end, all peers that had a batch were lost
        return []
    counts = (gradient / gradient[gradient > 0].min()).round().long()
    return torch.arange(EXAMPLES).repeat_interleave(counts).tolist()


def train(rank, out):
    def record(**fields):
        with open(out / "steps.jsonl", "a") as lines:
            lines.write(json.dumps({"rank": rank, "step": ddp.steps, "hash": hash_of(net, optimizer), **fields}) + "\n")

    torch.manual_seed(os.getpid())
    net = Net()
    optimizer = torch.optim.Adam(net.parameters(), lr=0.01)
    scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 7, 0.99)
    ddp = gossamer.torch.DistributedDataParallel(net, "tcp://10.77.0.10:5555", [optimizer], [scheduler], CONFIG,
                                                 rank=rank, world_size=PEERS, bucket_cap_mb=0.002)
    require(len(ddp._member.buckets) >= 3, "the model has too few buckets")
    loader = gossamer.torch.DistributedLoader(torch.utils.data.DataLoader(range(EXAMPLES), BATCH, shuffle=True), ddp)
    for _ in loader.epochs(1_000_000):
        for examples in loader:
            time.sleep(STEP_S)  # so that two cores are enough
            optimizer.zero_grad()
            ddp(examples, (out / "end").exists()).backward()
            optimizer.step()
            scheduler.step()
            record(members=ddp.members, examples=examples_in(net.tally.grad))
        if net.ending.grad > 0:
            break
    ddp.close()
    record(is_final=True)


def live(rank, out):
    with open(f"/run/netns/{host_of(rank)}") as namespace:
        require(ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0, "setns() has failed")
    sys.stderr = open(out / f"peer{rank}.log", "a", buffering=1)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(process)d %(message)s")
    try:
        train(rank, out)
    except gossamer.RunError:
        logging.exception("gives up")
        sys.exit(GAVE_UP)


class Group:
    def __init__(self, out):
        self.out, self.peers, self.records = out, {}, []
        self.lines = open(out / "steps.jsonl", "w+")
        self.rest = ""
        for rank in range(PEERS):
            self.start(rank)

    def start(self, rank):
        self.peers[rank] = multiprocessing.get_context("fork").Process(target=live, args=(rank, self.out), daemon=True)
        self.peers[rank].start()

    def kill(self, rank):
        self.require_alive(rank)
        self.peers[rank].kill()
        self.peers[rank].join()

    def stop(self, rank):
        os.kill(self.peers[rank].pid, signal.SIGSTOP)

    def wake(self, rank):
        os.kill(self.peers[rank].pid, signal.SIGCONT)

    def cut(self, rank):
        """Its packets vanish, and nobody is told."""
        subprocess.run(["ip", "link", "set", f"to-{host_of(rank)}", "nomaster"], check=True)

    def connect(self, rank):
        subprocess.run(["ip", "link", "set", f"to-{host_of(rank)}", "master", "bridge"], check=True)

    def require_alive(self, rank):
        require(self.peers[rank].is_alive(), f"peer {rank} has ended by itself:\n{self.log_of(rank)}")

    def log_of(self, rank):
        path = self.out / f"peer{rank}.log"
        return path.read_text()[-2000:] if path.exists() else ""

    def read(self):
        *lines, self.rest = (self.rest + self.lines.read()).split("\n")
        self.records += map(json.loads, lines)
        return self.records

    def wait_for(self, members):
        """Returns the seconds until so many peers have made a step together that began after the call."""
        begin, first = time.monotonic(), len(self.read())
        after = max((one["step"] for one in self.records), default=0) + 1
        while not any(one["step"] > after and len(one["members"]) == members for one in self.read()[first:]):
            for rank in range(PEERS) if members == PEERS else ():
                self.require_alive(rank)
            require(time.monotonic() - begin < LIMIT_S, f"no step of {members} peers in {LIMIT_S} s:\n{self.log_of(0)}")
            time.sleep(STEP_S)
        return time.monotonic() - begin


def draw_events(rng):
    """Returns the times, methods of Group and ranks of some faults that overlap, and of their ends."""
    events, kinds = [], [("stop", "wake"), ("cut", "connect"), ("kill", "start")]
    for index, rank in enumerate(rng.sample(range(PEERS), rng.randint(1, MOST_VICTIMS))):
        fault, remedy = rng.choice(kinds if index < MOST_KILLED else kinds[:2])
        begin = rng.uniform(0, rng.choice([STEP_S, TIMEOUT_S]))
        events += [(begin, fault, rank), (begin + rng.uniform(0, 2 * TIMEOUT_S), remedy, rank)]
    return sorted(events)


def disturb(group, seconds, rng):
    counts, pauses = collections.Counter(), []
    group.wait_for(PEERS)
    end = time.monotonic() + seconds
    while (begin := time.monotonic()) < end:
        events = draw_events(rng)
        print(time.strftime("%T"), *(f"{at:.1f} {what} {rank};" for at, what, rank in events), flush=True)
        for at, what, rank in events:
            time.sleep(max(0, begin + at - time.monotonic()))
            getattr(group, what)(rank)
            counts[what] += 1
        pauses.append(group.wait_for(PEERS))
    print(f"{counts['kill']} kills, {counts['stop']} stops, {counts['cut']} cuts; "
          f"all peers were back after at most {max(pauses):.1f} s")


def finish(group):
    """Peer 1 sleeps through the end. When it wakes, it could host a rendezvous of its own."""
    group.kill(1)
    group.wait_for(PEERS - 1)  # so peer 0 hosts
    group.start(1)
    group.wait_for(PEERS)
    group.stop(1)
    (group.out / "end").touch()
    for rank in [0, *range(2, PEERS), 1]:
        if rank == 1:
            group.wake(rank)
        group.peers[rank].join(3 * LIMIT_S)
        code = group.peers[rank].exitcode
        require(code == (GAVE_UP if rank == 1 else 0), f"peer {rank} has the exit code {code}:\n{group.log_of(rank)}")


def check(records):
    steps = {}
    for one in records:
        first = steps.setdefault(one["step"], one)
        differs = [name for name in ("hash", "members", "examples") if one.get(name, first[name]) != first[name]]
        require(not differs, f"peers differ in {differs}: {first} and {one}")
    require(sorted(steps) == list(range(1, len(steps) + 1)), "a step is missing")
    final = [one["step"] for one in records if "is_final" in one]
    require(final == [len(steps)] * (PEERS - 1), f"peers have ended at the steps {final} of {len(steps)}")
    epochs, trained = 0, collections.Counter()
    for step, one in sorted(steps.items()):
        trained.update(one["examples"])
        require(max(trained.values()) == 1, f"step {step} repeats an example after {len(trained)} of {EXAMPLES}")
        if len(trained) == EXAMPLES:
            epochs, trained = epochs + 1, collections.Counter()
    require(not trained, "the last epoch is incomplete")
    sizes = collections.Counter(len(one["members"]) for one in steps.values())
    print(f"{len(steps)} steps with one hash each, {epochs} epochs; steps by members: {dict(sorted(sizes.items()))}")


def main():
    out = Path(sys.argv[1])
    out.mkdir(parents=True, exist_ok=True)
    (out / "end").unlink(missing_ok=True)
    seed = int(os.environ.get("SEED", random.randrange(1 << 16)))
    print(f"SEED={seed}", flush=True)
    torch.set_num_threads(1)
    torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=1).step()  # its lazy imports, before the forks
    group = Group(out)
    try:
        disturb(group, int(os.environ.get("SECONDS_OF_KILLS", 300)), random.Random(seed))
        finish(group)
    finally:
        for peer in group.peers.values():
            peer.kill()
    check(group.read())


if __name__ == "__main__":
    main()
