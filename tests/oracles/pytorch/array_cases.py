"""Modules whose inputs or targets are arrays of their own shape and type, each with PyTorch's loss."""
import dataclasses
import warnings
from typing import Callable, Dict, Tuple

import torch
from torch import Tensor, nn
from torch.nn import functional

EXAMPLES = 7

warnings.simplefilter("ignore")
torch.set_num_threads(1)


@dataclasses.dataclass
class Case:
    module: nn.Module
    inputs: dict
    target: Tensor
    keys: str = ""
    loss: Callable = functional.cross_entropy
    convert: Callable = lambda x: x  # from the file's array to the module's
    classes_axis: int = 1
    ignored: int = -100
    traced: bool = False


class Recurrent(nn.Module):
    def __init__(self):
        super().__init__()
        self.lstm, self.fc = nn.LSTM(5, 6, batch_first=True), nn.Linear(6, 3)

    def forward(self, x):
        return self.fc(self.lstm(x)[0][:, -1])


class ChannelsLast(nn.Module):
    def __init__(self):
        super().__init__()
        self.conv, self.fc = nn.Conv2d(3, 2, 3), nn.Linear(2 * 3 * 4, 3)

    def forward(self, x):
        return self.fc(self.conv(x.permute(0, 3, 1, 2)).flatten(1))


class Masked(nn.Module):
    def __init__(self):
        super().__init__()
        self.embedding, self.fc = nn.Embedding(20, 4), nn.Linear(5, 3)

    def forward(self, ids, padding, age) -> Dict[str, Tensor]:
        pooled = self.embedding(ids).masked_fill(padding.unsqueeze(2), 0.0).sum(1)
        return {"logits": self.fc(torch.cat([pooled, age.unsqueeze(1)], 1))}


class Rounding(nn.Module):
    """Takes bytes that were divided by 255 too, and sees only zeros then."""

    def __init__(self):
        super().__init__()
        self.embedding = nn.Embedding(256, 3)

    def forward(self, x):
        return self.embedding(x.long()).mean(1)


class Penalised(nn.Module):
    def __init__(self, outputs):
        super().__init__()
        self.hidden, self.fc = nn.Linear(4, 5), nn.Linear(5, outputs)

    def forward(self, x) -> Tuple[Tensor, Tensor]:
        hidden = self.hidden(x).tanh()
        return self.fc(hidden), hidden

    @torch.jit.export
    def loss(self, output: Tuple[Tensor, Tensor], target):
        if target.is_floating_point():
            fit = functional.smooth_l1_loss(output[0], target)
        else:
            fit = functional.cross_entropy(output[0], target)
        return fit + 0.3 * output[1].abs().mean() + 0.1 * self.fc.weight.pow(2).sum()


class Remembering(nn.Module):
    def __init__(self):
        super().__init__()
        self.fc, self.penalty = nn.Linear(4, 3), torch.zeros(())

    def forward(self, x):
        self.penalty = self.fc(x).abs().mean()
        return self.fc(x)

    @torch.jit.export
    def loss(self, output, target):
        return functional.cross_entropy(output, target) + self.penalty


class Drawing(nn.Linear):
    @torch.jit.export
    def loss(self, output, target):
        return functional.cross_entropy(output + torch.randn_like(output), target)


def with_ignored(target, ignored):
    """The examples keep different numbers of labels, and the last keeps none."""
    flat = target.flatten(1)
    for example in range(len(target)):
        flat[example, :flat.shape[1] * example // (len(target) - 1)] = ignored
    return flat.view_as(target)


def binary(output, target, **more):
    counted = target >= 0
    return functional.binary_cross_entropy_with_logits(output.view_as(target)[counted], target[counted].float(), **more)


def per_token(output, target, **more):
    return functional.cross_entropy(output.flatten(0, 1), target.flatten(), **more)


def cases():
    torch.manual_seed(1)
    n = EXAMPLES
    labels, rows, images = torch.arange(n) % 3, torch.randn(n, 4), torch.randn(n, 2, 5, 6)
    tokens, pixels = torch.randint(20, (n, 5)), torch.randint(256, (n, 5, 6, 3), dtype=torch.uint8)
    flags, numbers = torch.randint(2, (n, 3)), torch.randn(n, 3) + torch.tensor([0, 3, -2])
    classes, multi_label = "--data.target=classes", "--data.target=multi_label"

    def flat(first, width):
        return nn.Sequential(first, nn.Flatten(), nn.Linear(width, 3))

    def language_model():
        return nn.Sequential(nn.Embedding(20, 4), nn.Linear(4, 20))

    def penalised(outputs, target, keys):
        module = Penalised(outputs)
        return Case(module, {"x": rows}, target, f"--model.loss=module {keys}", module.loss)

    return {
        "conv1d": Case(flat(nn.Conv1d(2, 4, 3), 24), {"x": torch.randn(n, 2, 8)}, labels),
        "recurrent": Case(Recurrent(), {"x": torch.randn(n, 4, 5)}, labels, traced=True),
        "one channel": Case(flat(nn.Conv2d(1, 2, 3), 24), {"x": images[:, 0]}, labels, convert=lambda x: x[:, None]),
        "channels last": Case(ChannelsLast(), {"x": pixels}, labels, convert=lambda x: x / 255),
        "float16": Case(nn.Linear(4, 3), {"x": rows.half()}, labels, convert=Tensor.float),
        "tokens": Case(flat(nn.Embedding(20, 4), 20), {"x": tokens.short()}, labels, convert=Tensor.long),
        "bytes as tokens": Case(flat(nn.Embedding(256, 2), 12), {"x": pixels[:, 0, :, 0]}, labels, convert=Tensor.long),
        "unchanged": Case(Rounding(), {"x": pixels[:, 0, :, 0]}, labels, "--model.arrays=unchanged"),
        "three inputs": Case(Masked(), {"ids": tokens, "padding": tokens > 12, "age": rows[:, 0]}, labels,
                             "--data.inputs=ids,padding,age",
                             lambda output, target: functional.cross_entropy(output["logits"], target)),
        "multi-label": Case(nn.Linear(4, 3), {"x": rows}, flags.bool(), multi_label,
                            lambda output, target: binary(output, target.long())),
        "unknown labels": Case(nn.Linear(4, 3), {"x": rows}, with_ignored(flags.clone(), -1),
                               f"{multi_label} --data.ignore_index=-1", binary, ignored=-1),
        "numbers": Case(nn.Linear(4, 3), {"x": rows}, numbers, "--data.target=number", functional.mse_loss),
        "number per pixel": Case(nn.Conv2d(2, 1, 1), {"x": images}, torch.randn(n, 5, 6), "--data.target=number",
                                 lambda output, target: functional.mse_loss(output[:, 0], target)),
        "class per pixel": Case(nn.Conv2d(2, 3, 3, padding=1), {"x": images},
                                with_ignored(torch.randint(3, (n, 5, 6)), 255).byte(),
                                f"{classes} --data.ignore_index=255",
                                lambda output, y: functional.cross_entropy(output, y.long(), ignore_index=255),
                                ignored=255),
        "logit per pixel": Case(nn.Conv2d(2, 1, 1), {"x": images}, torch.randint(2, (n, 5, 6)),
                                f"{classes} --model.loss=binary_cross_entropy", binary),
        "next token": Case(language_model(), {"x": tokens}, with_ignored(tokens.roll(-1, 1), -100),
                           f"{classes} --data.classes=20", per_token, classes_axis=2, traced=True),
        "own loss": penalised(3, labels, ""),
        "own loss of numbers": penalised(3, numbers, "--data.target=number"),
    }
