"""The federations of gpu_rounds.py, with synthetic data."""
from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy
import torch
from torch import Tensor, nn

from pytorch_rows import CLASSES, DecoderBlock


class ResidualBlock(nn.Module):
    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        stride = outputs // inputs
        self.main = nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, 1, bias=False), nn.BatchNorm2d(outputs),
                                  nn.ReLU(inplace=True), nn.Conv2d(outputs, outputs, 3, 1, 1, bias=False),
                                  nn.BatchNorm2d(outputs))
        self.shortcut = nn.Sequential() if stride == 1 else nn.Sequential(
            nn.Conv2d(inputs, outputs, 1, stride, bias=False), nn.BatchNorm2d(outputs))

    def forward(self, x: Tensor) -> Tensor:
        return self.main(x).add_(self.shortcut(x)).relu_()


def resnet_for_small_images() -> nn.Module:
    widths = [64, 64, 64, 128, 128, 256, 256, 512, 512]
    return nn.Sequential(nn.Conv2d(3, 64, 3, padding=1, bias=False), nn.BatchNorm2d(64), nn.ReLU(inplace=True),
                         *map(ResidualBlock, widths, widths[1:]), nn.AdaptiveAvgPool2d(1), nn.Flatten(),
                         nn.Linear(512, CLASSES))


class TiedGpt(nn.Module):
    def __init__(self, words: int, window: int, width: int, layers: int) -> None:
        super().__init__()
        self.words, self.places = nn.Embedding(words, width), nn.Parameter(torch.empty(window, width))
        self.layers = nn.Sequential(*(DecoderBlock(width) for _ in range(layers)), nn.LayerNorm(width))
        for weight in self.parameters():
            if weight.dim() > 1:
                nn.init.normal_(weight, std=0.02)

    def forward(self, tokens: Tensor) -> Tensor:
        return nn.functional.linear(self.layers(self.words(tokens) + self.places), self.words.weight)


@dataclass(frozen=True)
class Task:
    module: Callable[[], nn.Module]
    clients: int
    batch: int
    steps: int  # one epoch of a client
    precision: str
    words: int = 0  # 0: images, which SGD with momentum learns; otherwise tokens and AdamW
    window: int = 0

    def data(self) -> tuple[Tensor, Tensor]:
        """Returns features and labels, with a first axis for the clients."""
        random, shape = torch.Generator().manual_seed(1), (self.clients, self.batch * self.steps)
        if self.words:
            text = (torch.rand(*shape, self.window + 1, generator=random) ** 4 * self.words).long()
            return text[..., :-1].contiguous(), text[..., 1:].contiguous()
        labels = torch.randint(CLASSES, shape, generator=random)
        patterns = torch.randn(CLASSES, 3, 32, 32, generator=random)
        return torch.randn(*shape, 3, 32, 32, generator=random) + 0.3 * patterns[labels], labels

    def optimizer(self, module: nn.Module) -> torch.optim.Optimizer:
        if self.words:
            return torch.optim.AdamW(module.parameters(), 3e-4, fused=True)
        return torch.optim.SGD(module.parameters(), 0.02, 0.9, fused=True)

    def write(self, folder: Path) -> dict[str, object]:
        """Writes module and data, and returns the settings with which the program trains on them."""
        folder.mkdir()
        x, y = (part.flatten(0, 1).numpy() for part in self.data())
        numpy.savez(folder / "data.npz", x_train=x, y_train=y, x_test=x[:CLASSES], y_test=y[:CLASSES])
        exported = torch.export.export(self.module(), (torch.tensor(x[:2]),),
                                       dynamic_shapes=[{0: torch.export.Dim.DYNAMIC}])
        torch.export.save(exported, folder / "module.pt2")
        keys: dict[str, object] = {
            "data.path": folder / "data.npz", "model.file": folder / "module.pt2", "data.clients": self.clients,
            "data.partition": "iid", "cohort.size": self.clients, "client.batch_size": self.batch,
            "client.local_steps": self.steps}
        if self.words:
            return keys | {"client.optimizer": "adamw", "client.lr": 3e-4, "client.weight_decay": 0.01,
                           "data.target": "classes", "data.classes": self.words}
        return keys | {"client.lr": 0.02, "client.momentum": 0.9}


def silos_task(is_small: bool) -> Task:
    clients, batch, steps = (2, 4, 1) if is_small else (8, 64, 20)
    return Task(resnet_for_small_images, clients, batch, steps, "tf32")


def gpt_task(is_small: bool) -> Task:
    """GPT-2's sizes, with 124 million parameters."""
    words, window, width, layers = (256, 32, 64, 2) if is_small else (50304, 1024, 768, 12)
    return Task(lambda: TiedGpt(words, window, width, layers), 2, 8, 10, "bfloat16", words, window)
