"""A transformer on Shakespeare's characters, trained by processes that may be killed and started again."""

import argparse
import hashlib
import sys
from pathlib import Path

import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import gossamer

CONTEXT, BATCH = 64, 4


class Transformer(nn.Module):
    """A causal transformer with 3.2 M parameters."""

    def __init__(self, width: int = 256, layers: int = 4) -> None:
        super().__init__()
        self.characters, self.places = nn.Embedding(128, width), nn.Embedding(CONTEXT, width)
        self.blocks = nn.ModuleList(
            nn.TransformerEncoderLayer(width, 4, 4 * width, dropout=0, batch_first=True, norm_first=True)
            for _ in range(layers))
        self.head = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 128))

    def forward(self, texts: torch.Tensor) -> torch.Tensor:
        """Returns the loss of predicting each character from those before it."""
        hidden = self.characters(texts[:, :-1]) + self.places.weight
        future = torch.ones(CONTEXT, CONTEXT, dtype=torch.bool).triu(1)
        for block in self.blocks:
            hidden = block(hidden, future)
        return nn.functional.cross_entropy(self.head(hidden).flatten(0, 1), texts[:, 1:].flatten())


def read(folder: Path) -> torch.Tensor:
    file = folder / "input.txt"
    if not file.is_file():
        sys.exit(f"{file} is missing; download it with: scripts/get_data.sh shakespeare {folder}")
    return torch.frombuffer(bytearray(file.read_bytes()), dtype=torch.uint8).long().clamp(max=127)


def batch_of(text: torch.Tensor, seed: int, size: int = BATCH) -> torch.Tensor:
    starts = torch.randint(len(text) - CONTEXT, (size, 1), generator=torch.Generator().manual_seed(seed))
    return text[starts + torch.arange(CONTEXT + 1)]


def save(ddp: gossamer.torch.DistributedDataParallel, file: Path) -> None:
    ddp.synchronize()  # with local steps the models differ
    if ddp.rank == ddp.members[0]:
        partial = file.with_name(f"{file.name}.partial")  # a kill must not leave half a checkpoint
        torch.save(ddp.checkpoint(), partial)
        partial.replace(file)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="has input.txt")
    parser.add_argument("keys", nargs="*", metavar="KEY=VALUE", help="such as compression.up=powersgd")
    parser.add_argument("--address", default="tcp://127.0.0.1:5555")
    parser.add_argument("--steps", type=int, default=100)
    parser.add_argument("--checkpoint", type=Path, help="a file to resume from, written every 20 steps")
    args = parser.parse_intermixed_args()
    text = read(args.folder)
    passages = TensorDataset(text.unfold(0, CONTEXT + 1, CONTEXT))

    net = Transformer()
    adam = torch.optim.AdamW(net.parameters(), lr=1e-3)
    schedule = torch.optim.lr_scheduler.LambdaLR(adam, lambda step: min(1, (step + 1) / 10))
    config = dict(key.partition("=")[::2] for key in args.keys)
    saved = torch.load(args.checkpoint) if args.checkpoint and args.checkpoint.exists() else None
    with gossamer.torch.DistributedDataParallel(net, args.address, [adam], [schedule], config, checkpoint=saved) as ddp:
        loader = gossamer.torch.DistributedLoader(DataLoader(passages, BATCH, shuffle=True), ddp)
        while ddp.steps < args.steps:
            for (batch,) in loader:
                adam.zero_grad()
                loss = ddp(batch)
                loss.backward()
                nn.utils.clip_grad_norm_(net.parameters(), 1)
                adam.step()
                schedule.step()
                if ddp.steps % 20 == 0:
                    print(f"peer {ddp.rank}: step {ddp.steps}, loss {loss.item():.3f}", flush=True)
                    if args.checkpoint:
                        save(ddp, args.checkpoint)
                if ddp.steps >= args.steps:
                    break
    digest = hashlib.sha256(nn.utils.parameters_to_vector(net.parameters()).detach().numpy().tobytes())
    print(f"peer {ddp.rank}: model {digest.hexdigest()[:16]}, loss {net(batch_of(text, 0, 16)).item():.3f}")


if __name__ == "__main__":
    main()
