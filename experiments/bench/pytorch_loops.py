"""The baselines of experiments/bench/pytorch_table.sh: training steps of PyTorch and of Opacus."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.attention import SDPBackend, sdpa_kernel
from torch.nn.functional import cross_entropy
from torch.utils.flop_counter import FlopCounterMode

from pytorch_rows import CLIP_NORM, NOISE_MULTIPLIER, Row

Step = Callable[[Tensor, Tensor], None]


def flat_cross_entropy(scores: Tensor, y: Tensor) -> Tensor:
    return cross_entropy(scores.flatten(0, -2), y.flatten())


def make_plain_step(row: Row, module: Any, layout: torch.memory_format = torch.contiguous_format) -> Step:
    optimizer = row.fused_optimizer(module.to(memory_format=layout).parameters())

    def step(x: Tensor, y: Tensor) -> None:
        optimizer.zero_grad()
        flat_cross_entropy(module(x.contiguous(memory_format=layout)), y).backward()
        optimizer.step()

    return step


def make_dense_dp_sgd_step(row: Row, module: nn.Module) -> Step:
    """Returns a DP-SGD step for dense layers, whose per-example norms follow from inputs and output gradients."""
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


def make_opacus_step(row: Row, module: nn.Module) -> Step:
    """Returns a step with ghost clipping, the fastest mode of Opacus for dense layers."""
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


def baseline_steps(row: Row) -> dict[str, Step]:
    if row.private:
        return {"PyTorch": make_dense_dp_sgd_step(row, row.module()), "Opacus": make_opacus_step(row, row.module())}
    peers, layout = {"eager": make_plain_step(row, row.module())}, torch.contiguous_format
    if len(row.example) == 3:
        peers["channels_last"] = make_plain_step(row, row.module(), layout := torch.channels_last)
    return peers | {"`torch.compile`": make_plain_step(row, torch.compile(row.module(), dynamic=False), layout)}


def operations_per_sample(row: Row) -> float:
    """Returns the floating-point operations per sample of the products and convolutions in a plain step."""
    x, y = (tensor[:2] for tensor in row.data())
    counter = FlopCounterMode(display=False)
    # Turn off oneDNN's LSTM and the CPU's fused attention, whose operations the counter would miss.
    with torch.backends.mkldnn.flags(enabled=False), sdpa_kernel(SDPBackend.MATH), counter:
        flat_cross_entropy(row.module()(x), y).backward()
    return counter.get_total_flops() / len(x)
