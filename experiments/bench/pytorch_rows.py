"""The modules of experiments/bench/pytorch_table.sh, with their data and their settings."""
from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

import numpy
import torch
from torch import Tensor, nn
from torch.jit._script import script  # PyTorch 2.16 has no public name for it

import gossamer.torch

CLASSES = 10
RATE = 0.01
ADAMW_RATE = 0.001
DECAY = 0.01
CLIP_NORM = 1.0
NOISE_MULTIPLIER = 1.0


def perceptron() -> nn.Module:
    return nn.Sequential(nn.Flatten(), nn.Linear(784, 200), nn.ReLU(), nn.Linear(200, 200), nn.ReLU(),
                         nn.Linear(200, CLASSES))


class Recurrent(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(90, 8)
        self.lstm = nn.LSTM(8, 256, 2, batch_first=True)
        self.head = nn.Linear(256, CLASSES)

    def forward(self, tokens: Tensor) -> Tensor:
        return self.head(self.lstm(self.embedding(tokens))[0][:, -1])


def resnet() -> nn.Module:
    from torchvision.models import resnet18
    return resnet18(num_classes=CLASSES)


class Transformer(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(1000, 128)
        self.places = nn.Parameter(0.02 * torch.randn(128, 128))
        self.layers = nn.Sequential(*(nn.TransformerEncoderLayer(128, 4, 512, batch_first=True) for _ in range(2)))
        self.head = nn.Linear(128, CLASSES)

    def forward(self, tokens: Tensor) -> Tensor:
        return self.head(self.layers(self.embedding(tokens) + self.places).mean(1))


class DecoderBlock(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.norm, self.heads, self.merge = nn.LayerNorm(width), nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.mlp = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.GELU(),
                                 nn.Linear(4 * width, width))

    def forward(self, x: Tensor) -> Tensor:
        query, key, value = (one.unflatten(2, (-1, 64)).transpose(1, 2) for one in self.heads(self.norm(x)).chunk(3, 2))
        mixed = nn.functional.scaled_dot_product_attention(query, key, value, is_causal=True)
        x = x + self.merge(mixed.transpose(1, 2).flatten(2))
        return x + self.mlp(x)


class Gpt(nn.Module):
    def __init__(self, width: int = 384) -> None:
        super().__init__()
        self.embedding, self.places = nn.Embedding(128, width), nn.Parameter(torch.zeros(256, width))
        self.layers = nn.Sequential(*(DecoderBlock(width) for _ in range(4)), nn.LayerNorm(width),
                                    nn.Linear(width, 128))

    def forward(self, tokens: Tensor) -> Tensor:
        return self.layers(self.embedding(tokens) + self.places)


def signal_net() -> nn.Module:
    def conv_block(inputs: int, outputs: int, kernel: int) -> list[nn.Module]:
        return [nn.Conv1d(inputs, outputs, kernel, padding=kernel // 2), nn.GroupNorm(8, outputs), nn.ReLU()]

    return nn.Sequential(*conv_block(9, 64, 5), nn.MaxPool1d(2), *conv_block(64, 128, 5), nn.MaxPool1d(2),
                         *conv_block(128, 128, 3), nn.AdaptiveAvgPool1d(1), nn.Flatten(), nn.Linear(128, CLASSES))


@dataclass(frozen=True)
class Row:
    title: str
    module: Callable[[], nn.Module]
    example: tuple[int, ...]
    batch: int
    steps: int  # per round, so that a round takes a second or more
    vocabulary: int = 0  # 0: the features are floats
    optimizer: str = "sgd"
    momentum: float = 0
    private: bool = False
    built_in: str = ""  # Gossamer trains this model in place of the file
    exported: bool = False  # the file is that of gossamer.torch.save(), and not TorchScript
    next_token: bool = False

    def data(self) -> tuple[Tensor, Tensor]:
        generator = torch.Generator().manual_seed(1)
        shape = (20 * self.batch, *self.example)
        features = (torch.randint(self.vocabulary, shape, generator=generator) if self.vocabulary
                    else torch.randn(shape, generator=generator))
        return features, features.roll(-1, 1) if self.next_token else torch.arange(len(features)) % CLASSES

    def fused_optimizer(self, parameters: Iterable[Tensor]) -> torch.optim.Optimizer:
        if self.optimizer == "adamw":
            return torch.optim.AdamW(parameters, ADAMW_RATE, weight_decay=DECAY, fused=True)
        return torch.optim.SGD(parameters, RATE, self.momentum, fused=True)

    def write(self, folder: Path) -> list[str]:
        """Writes module and data, and returns the flags with which `gossamer simulate` trains on them."""
        folder.mkdir(parents=True, exist_ok=True)
        x, y = (tensor.numpy() for tensor in self.data())
        numpy.savez(folder / "data.npz", x_train=x, y_train=y, x_test=x[:CLASSES], y_test=y[:CLASSES])
        keys: dict[str, object] = {
            "data.dataset": "npy", "data.path": folder / "data.npz", "data.clients": 1, "cohort.size": 1,
            "client.batch_size": self.batch, "client.local_steps": self.steps, "client.lr": RATE,
            "run.threads": 1, "server.evaluate": "never", "server.checkpoint_every": 0}
        torch.manual_seed(1)
        if self.built_in:
            keys["model.name"] = self.built_in
        elif self.exported:
            gossamer.torch.save(self.module(), torch.tensor(x[:2]), path=folder / "module.pt2")
            keys |= {"model.file": folder / "module.pt2", "data.target": "classes" if self.next_token else "class"}
        else:
            script(self.module()).save(str(folder / "module.pt"))
            keys["model.file"] = folder / "module.pt"
        if self.optimizer == "adamw":
            keys |= {"client.optimizer": "adamw", "client.lr": ADAMW_RATE, "client.weight_decay": DECAY}
        elif self.momentum:
            keys["client.momentum"] = self.momentum
        if self.private:
            keys |= {"privacy.mechanism": "gaussian", "privacy.placement": "example", "data.classes": CLASSES,
                     "privacy.clip_norm": CLIP_NORM, "privacy.noise_multiplier": NOISE_MULTIPLIER}
        return [word for key, value in keys.items() for word in (f"--{key}", str(value))]


ROWS = {
    "gpt": Row("GPT of 7 M parameters, AdamW", Gpt, (256,), 4, 10, vocabulary=128, optimizer="adamw", exported=True,
               next_token=True),
    "resnet_224": Row("ResNet-18, 224x224, momentum", resnet, (3, 224, 224), 8, 10, momentum=0.9, exported=True),
    "dp_sgd": Row("MLP with DP-SGD", perceptron, (784,), 64, 400, private=True),
    "lstm": Row("LSTM", Recurrent, (80,), 10, 16, vocabulary=90),
    "resnet": Row("torchvision's ResNet-18, 32x32", resnet, (3, 32, 32), 32, 6),
    "transformer": Row("`TransformerEncoderLayer`, dropout, AdamW", Transformer, (128,), 16, 10, vocabulary=1000,
                       optimizer="adamw"),
    "cnn_1d": Row("1-D CNN with GroupNorm", signal_net, (9, 128), 32, 50),
    "mlp": Row("built-in `mlp`", perceptron, (784,), 64, 1000, built_in="mlp"),
}
