"""Writes networks for images of 3x12x14 as people write them, scripted and traced: script_networks.py FOLDER"""

import sys

import torch
from torch import nn
from torch.nn import functional


class Pooled(nn.Module):
    def __init__(self):
        super().__init__()
        self.first, self.second = nn.Conv2d(3, 6, 5, padding=2), nn.Conv2d(6, 20, 5)
        self.pool, self.last = nn.MaxPool2d(2, 2), nn.Linear(20, 10)

    def forward(self, x):
        x = self.pool(functional.relu(self.first(x)))
        x = functional.relu(functional.max_pool2d(self.second(x), 2))
        return self.last(x.view(-1, 20))


class Residual(nn.Module):
    def __init__(self, n=32):
        super().__init__()
        self.inner = nn.Sequential(*unit(n, n, 3), nn.Conv2d(n, n, 3, padding=1), nn.BatchNorm2d(n))

    def forward(self, x):
        y = self.inner(x)
        y += x
        return functional.relu(y, inplace=True)


class WritesThroughView(nn.Module):
    def forward(self, x):
        flat = x.view(x.size(0), -1)
        flat[:, :500] *= 3
        return x


class NeedsChannelsLast(nn.Module):
    def __init__(self):
        super().__init__()
        self.inner = nn.Conv2d(3, 4, 1)

    def forward(self, x):
        x = x.permute(0, 2, 3, 1).contiguous().permute(0, 3, 1, 2)
        return self.inner(x).permute(0, 2, 3, 1).view(x.size(0), -1)


class Gated(nn.Module):
    def __init__(self):
        super().__init__()
        self.projection = nn.Linear(14, 24)

    def forward(self, x):
        y = self.projection(x.transpose(1, 2))
        return functional.dropout(y * y.softmax(1), 0.2, self.training)


def unit(inputs, outputs, kernel, stride=1, groups=1, activation=nn.ReLU):
    return [nn.Conv2d(inputs, outputs, kernel, stride, kernel // 2, groups=groups, bias=False),
            nn.BatchNorm2d(outputs), activation(inplace=True)]


def network(*layers):
    body = nn.Sequential(*layers, nn.Flatten())
    return nn.Sequential(body, nn.Linear(body(EXAMPLE).size(1), 10))


torch.manual_seed(1)
EXAMPLE = torch.rand(2, 3, 12, 14)
NETWORKS = {
    "pooled": Pooled(),
    "residual": network(*unit(3, 32, 3), Residual(), Residual(), nn.AdaptiveAvgPool2d(1)),
    "separable": network(*unit(3, 32, 1), *unit(32, 32, 3, 2, 32), *unit(32, 48, 1, activation=nn.ReLU6),
                         *unit(48, 48, 3, 1, 48, nn.SiLU), *unit(48, 48, 3, 2, 48), *unit(48, 5, 1)),
    "views": network(nn.Conv2d(3, 32, 1), WritesThroughView(), nn.Conv2d(32, 32, 3, padding=1), nn.ReLU(),
                     nn.MaxPool2d(2), nn.Dropout(0.3, inplace=True), nn.Conv2d(32, 8, 1), nn.ReLU(), nn.Dropout(0.5)),
    "unusual": network(nn.Conv2d(3, 32, 1).requires_grad_(False), nn.Conv2d(32, 32, 3, padding=1, dilation=2),
                       nn.Conv2d(32, 32, 3, (1, 2), 1), nn.Conv2d(32, 64, 3, padding=1, groups=32),
                       nn.BatchNorm2d(64, affine=False), nn.Conv2d(64, 8, 3, padding="same"),
                       nn.ConvTranspose2d(8, 8, 2), nn.Conv2d(8, 8, 5, padding=2), nn.ReLU(),
                       nn.MaxPool2d(2, ceil_mode=True), nn.Conv2d(8, 8, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2, 1)),
    "one_pixel": network(*unit(3, 32, 3, 14), *unit(32, 32, 3, 1, 32), *unit(32, 32, 3), nn.Conv2d(32, 1, 1)),
    "small_maps": network(*unit(3, 32, 7, 2), nn.MaxPool2d(3, 2, 1), *unit(32, 64, 3, 2), Residual(64),
                          *unit(64, 32, 1, 2), nn.Conv2d(32, 32, 3, padding=1), nn.GroupNorm(2, 32), nn.Dropout2d(0.3)),
    "signal": network(nn.Flatten(2), nn.Conv1d(3, 32, 5, padding=2), nn.GroupNorm(4, 32), nn.ReLU(), nn.MaxPool1d(2),
                      nn.Conv1d(32, 64, 3, 2, dilation=2), nn.BatchNorm1d(64), nn.SiLU(inplace=True),
                      nn.Conv1d(64, 20, 1), nn.GroupNorm(2, 20), nn.AdaptiveAvgPool1d(1)),
    "gated": network(nn.Conv2d(3, 4, 1), Gated()),
    "own_layout": network(NeedsChannelsLast()),
}
for name, module in NETWORKS.items():
    torch.jit._script.script(module).save(f"{sys.argv[1]}/{name}.scripted")
    torch.jit._trace.trace(module.eval(), EXAMPLE, check_trace=False).save(f"{sys.argv[1]}/{name}.traced")
