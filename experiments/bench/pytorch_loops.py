"""The peers of experiments/bench/pytorch_table.sh: steps of PyTorch and of Opacus."""
from __future__ import annotations

from collections.abc import Callable

import torch
from torch import Tensor, nn
from torch.nn.functional import cross_entropy
from torch.utils.flop_counter import FlopCounterMode

from pytorch_rows import CLIP_NORM, NOISE_MULTIPLIER, Row

Step = Callable[[Tensor, Tensor], None]


def plain_step(row: Row, module: nn.Module) -> Step:
    optimizer = row.fused_optimizer(module.parameters())

    def step(x: Tensor, y: Tensor) -> None:
        optimizer.zero_grad()
        cross_entropy(module(x), y).backward()
        optimizer.step()

    return step


def layer_norms_step(row: Row, module: nn.Module) -> Step:
    """DP-SGD for dense layers: an example's norm follows from each layer's input and the gradient of its output."""
    optimizer = row.fused_optimizer(module.parameters())

    def step(x: Tensor, y: Tensor) -> None:
        layers, inputs, outputs = [], [], []
        for layer in module.children():
            given, x = x, layer(x)
            if isinstance(layer, nn.Linear):
                layers.append(layer)
                inputs.append(given)
                outputs.append(x)
        deltas = torch.autograd.grad(cross_entropy(x, y, reduction="sum"), outputs)
        with torch.no_grad():
            squares = torch.stack([(a.square().sum(1) + 1) * d.square().sum(1) for a, d in zip(inputs, deltas)]).sum(0)
            factors = (CLIP_NORM * squares.rsqrt()).clamp(max=1)[:, None] / row.batch
            deviation = NOISE_MULTIPLIER * CLIP_NORM / row.batch
            for layer, given, delta in zip(layers, inputs, deltas):
                clipped = delta * factors
                layer.weight.grad = torch.empty_like(layer.weight).normal_(std=deviation).addmm_(clipped.T, given)
                layer.bias.grad = torch.empty_like(layer.bias).normal_(std=deviation).add_(clipped.sum(0))
        optimizer.step()

    return step


def opacus_step(row: Row, module: nn.Module) -> Step:
    """Ghost clipping, the fastest mode of Opacus for dense layers."""
    from opacus import PrivacyEngine
    loader = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(*row.data()), row.batch)
    private, optimizer, loss, _ = PrivacyEngine().make_private(
        module=module, optimizer=row.fused_optimizer(module.parameters()), criterion=nn.CrossEntropyLoss(),
        data_loader=loader, noise_multiplier=NOISE_MULTIPLIER, max_grad_norm=CLIP_NORM, grad_sample_mode="ghost")

    def step(x: Tensor, y: Tensor) -> None:
        optimizer.zero_grad()
        loss(private(x), y).backward()
        optimizer.step()

    return step


def peers_of(row: Row) -> dict[str, Step]:
    if row.private:
        return {"PyTorch": layer_norms_step(row, row.module()), "Opacus": opacus_step(row, row.module())}
    return {"PyTorch": plain_step(row, row.module())}


def operations_per_sample(row: Row) -> float:
    """Floating-point operations of the products and convolutions in a plain step."""
    x, y = (tensor[:2] for tensor in row.data())
    # The counter does not know oneDNN's LSTM.
    with torch.backends.mkldnn.flags(enabled=False), FlopCounterMode(display=False) as counter:
        cross_entropy(row.module()(x), y).backward()
    return counter.get_total_flops() / len(x)
