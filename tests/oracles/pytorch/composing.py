"""Composes a module of ordinary layers at random, as the Python source that a user would write."""
import math

import torch

CLASSES = 3
HEADER = '''from typing import Tuple

import torch
from torch import nn
from torch.nn import functional as F


def doubled(module, inputs: Tuple[torch.Tensor]) -> Tuple[torch.Tensor]:
    return (2 * inputs[0] - 0.5,)


def softened(module, inputs: Tuple[torch.Tensor], output: torch.Tensor) -> torch.Tensor:
    return 0.5 * output + inputs[0].mean()
'''
IN_PLACE = ["ReLU", "ReLU", "ReLU6", "SiLU", "Hardswish", "LeakyReLU", "ELU", "Hardtanh", "Mish", "Hardsigmoid", "SELU"]
OTHER_ACTIVATIONS = ["GELU()", "GELU()", "GELU()", "GELU('tanh')", "Tanh()", "Sigmoid()", "Softplus()", "PReLU()",
                     "LogSigmoid()", "Softsign()", "Softmax(1)"]


class Composer:
    """Tries each step on a probe, which tells the next step its shape. A step that does not fit is left out."""
    MODAL = "nn.BatchNorm1d(4), nn.Dropout()"  # layers whose results show their mode

    def __init__(self, rng, form, shape):
        self.rng, self.scripted, self.traced = rng, form.startswith("scripted"), form.startswith("traced")
        self.form, self.made, self.called = form, [], []
        self.may_draw = rng.random() < 0.12
        self.names = 0
        self.scope = {"self": torch.nn.Module(), "x": torch.rand(2, *shape)}
        exec(HEADER, self.scope)

    @property
    def shape(self):
        return tuple(self.scope["x"].shape[1:])

    def pick(self, *choices):
        return self.rng.choice(choices)

    def name(self, prefix):
        self.names += 1
        return f"{prefix}{self.names}"

    def add(self, called, made=()):
        """Adds lines to forward() and to the constructor. Returns whether they fit."""
        scope = {**self.scope, "x": self.scope["x"].clone()}
        try:
            with torch.no_grad():
                exec("\n".join([*made, *called]), scope)
        except (RuntimeError, ValueError, TypeError, AssertionError):
            return False
        if not 2 <= scope["x"][0].numel() <= 4000:
            return False
        self.scope = scope
        self.made += made
        self.called += called
        return True

    def layer(self, text, call="x = {}(x)"):
        """Adds a layer, which may be frozen, used twice, or have a hook."""
        name, before = self.name("self.layer"), self.shape
        made = [f"{name} = nn.{text}"]
        if "Norm" in text:  # as after some training
            made.append(f"[nn.init.uniform_(t, 0.5, 1.5) for t in {name}.state_dict().values() if t.dim()]")
        if self.rng.random() < 0.1:
            made.append(f"{name}.requires_grad_(False)" + self.pick("", ".eval()"))
        elif text.startswith(("Conv1d", "Conv2d", "Linear")) and self.rng.random() < 0.04:
            made.append(f"{name}.register_forward_pre_hook(doubled)")
        fits = self.add([call.format(name)], made)
        if fits and self.shape == before and self.rng.random() < 0.06:
            self.add(["x = torch.tanh(x)", call.format(name)])
        return fits

    def channels(self):
        return self.pick(1, 4, 6, 16, 32, 32, 32, 32, 64)

    # Steps for any shape.

    def activation(self):
        if self.rng.random() < 0.55:
            self.layer(f"{self.pick(*IN_PLACE)}(inplace={self.pick(True, False)})")
        else:
            self.layer(self.pick(*OTHER_ACTIVATIONS))

    def batch_norm(self):
        options = ["", "", "", "", ", affine=False", ", track_running_stats=False", ", momentum=0.3, eps=0.01"]
        if self.scripted:  # a trace keeps the first batch's factor
            options.append(", momentum=None")
        self.layer(f"BatchNorm{max(1, len(self.shape) - 1)}d({self.shape[0]}{self.pick(*options)})")

    def norm(self):
        c, axes = self.shape[0], len(self.shape) - 1
        choices = [f"GroupNorm({self.pick(1, 2)}, {c})", f"LayerNorm({list(self.shape)})"]
        if axes > 0:
            choices += [f"InstanceNorm{axes}d({c}, affine=True, track_running_stats={self.pick(True, False)})",
                        "LocalResponseNorm(3)"]
        self.layer(self.pick(*choices))

    def arithmetic(self):
        scale = self.name("self.scale")
        sizes = [self.shape[0]] + [1] * (len(self.shape) - 1)
        line = self.pick("x = x * {}", "x = {} + x", "x = x / (1 + {}.abs())", "x += {}", "x = x.mul_(0.5) - {}",
                         "x = x * torch.sigmoid(x * {})", "x = F.normalize(x) * {}")
        self.add([line.format(scale)], [f"{scale} = nn.Parameter(torch.rand({sizes}) + 0.5)"])

    def without_gradient(self):
        """A part of the input passes outside of the gradient. A trace records detach(), but not no_grad()."""
        skip = self.name("skip")
        self.add([f"{skip} = x"])
        before = self.shape
        if self.pick(True, False):
            self.batch_norm()
        elif len(before) == 3:
            self.layer(f"Conv2d({before[0]}, {before[0]}, 5, padding=2)")
        lines = self.pick(["x = torch.relu(x)"], ["x = F.relu(x)"], ["x = x * 2"])
        if self.shape != before:
            return
        if not self.traced:
            self.add(["with torch.no_grad():", *("    " + line for line in lines), f"x = x + {skip}"])
        else:
            self.add([*lines, f"x = x.detach() + {skip}"])

    def statistic(self):
        if self.traced:  # a trace would update it in evaluation too
            return
        centre, mean = self.name("centre"), "x.detach().mean(0)"
        updates = [f"self.{centre}.mul_(0.5).add_({mean})", *[f"self.{centre} = 0.5 * self.{centre} + {mean}"] * 2]
        update, use = ["if self.training:", "    " + self.pick(*updates)], [f"x = x * (1 + self.{centre}.tanh())"]
        self.add(self.pick(update + use, use + update) if self.scripted else use + update,
                 [f"self.register_buffer('{centre}', torch.rand({list(self.shape)}))"])

    def dropout(self):
        if self.may_draw:
            kinds = ["Dropout(0.3)", "Dropout(0.2, inplace=True)", "AlphaDropout(0.2)", "RReLU()"]
            self.layer(self.pick(*kinds, *["Dropout2d(0.2)"] * (len(self.shape) == 3)))

    def branch(self, steps):
        """A residual, a gate or a concatenation around some steps."""
        skip, before = self.name("skip"), self.shape
        self.add([f"{skip} = x"])
        if len(before) == 3:
            self.layer(f"Conv2d({before[0]}, {before[0]}, {self.pick('1', '3, padding=1')})")
        for _ in range(self.pick(1, 2)):
            self.pick(*steps)()
        joins = [f"x = torch.cat([x, {skip}], 1)"]
        if self.shape == before:
            joins += [f"x = x + {skip}", f"x += {skip}", f"x = {skip} + x", f"x = {skip} * torch.sigmoid(x)",
                      f"x = torch.maximum(x, {skip} - 0.1)"]
        self.add([self.pick(*joins)])

    # Steps for images.

    def fast_convolution(self):
        """Those that the program has layers of its own for."""
        c, bias = self.shape[0], f"bias={self.pick(True, False)}"
        kind = self.pick("pointwise", "same", "same", "depthwise", "pooled")
        if kind == "same" and c % 32 == 0:
            self.layer(f"Conv2d({c}, {self.pick(32, 32, 64)}, 3, padding=1, {bias})")
        elif kind == "depthwise" and c % 16 == 0:
            self.layer(f"Conv2d({c}, {c}, 3, {self.pick(1, 1, 2, 3)}, 1, groups={c}, {bias})")
        elif kind == "pooled" and min(self.shape[1:]) >= 4:
            self.layer(f"Conv2d({c}, {self.channels()}, 5, padding={self.pick(1, 2, 2)})")
            self.add([self.pick("x = F.max_pool2d(F.relu(x), 2)", "x = F.relu(F.max_pool2d(x, 2, 2), inplace=True)")])
        else:
            self.layer(f"Conv2d({c}, {self.pick(32, 32, self.channels())}, 1, {bias})")

    def convolution(self):
        c, axes = self.shape[0], len(self.shape) - 1
        groups = self.pick(1, 1, 1, 2, c)
        options = self.pick("3", "3, 2, 1", "2", "1, 2", "3, padding='same'", "3, padding=2, dilation=2",
                            "3, padding=1, padding_mode='reflect'", "3, padding=1, padding_mode='circular'",
                            "5, padding=2", "(1, 3), padding=(0, 1)", "3, (1, 2), 1")
        kind = self.pick("Conv", "Conv", "Conv", "Conv", "ConvTranspose")
        self.layer(f"{kind}{axes}d({c}, {c if groups > 2 else self.channels()}, {options}, groups={groups})")

    def unit(self):
        """The usual building block, in one of its orders."""
        self.fast_convolution()
        for step in self.pick((self.batch_norm, self.activation), (self.activation, self.batch_norm)):
            step()

    def unit_of_taps(self):
        """A convolution of any geometry, for images or sequences, with a norm that reads its channels last."""
        c, axes, outputs = self.shape[0], len(self.shape) - 1, self.pick(16, 40, 32, 32, 64)
        options = self.pick("3, 1, 1", "3, 2, 1", "7, 2, 3", "1, 2", "2", "3, 1, 3, 2", "4, 3, 5")
        if self.layer(f"Conv{axes}d({c}, {outputs}, {options}, bias={self.pick(True, False)})"):
            self.layer(self.pick(f"GroupNorm({self.pick(1, 4, 8)}, {outputs})", f"BatchNorm{axes}d({outputs})"))
            self.activation()
            self.layer(self.pick("Identity()", f"MaxPool{axes}d(2)", f"MaxPool{axes}d(3, 2, 1)",
                                 f"AdaptiveAvgPool{axes}d(2)"))

    def pool(self):
        self.layer(self.pick("MaxPool2d(2)", "MaxPool2d(2)", "MaxPool2d(3, 2, 1)", "MaxPool2d(2, ceil_mode=True)",
                             "AvgPool2d(2)", "AvgPool2d(3, 1, 1, count_include_pad=False)", "AdaptiveAvgPool2d(1)",
                             "AdaptiveAvgPool2d((3, 2))", "AdaptiveMaxPool2d(2)", "Upsample(scale_factor=2.0)",
                             "Upsample(size=(5, 4), mode='bilinear')", "PixelShuffle(2)", "ReflectionPad2d(1)"))

    def view(self):
        c, h, w = self.shape
        half = 0 if c % 2 else c // 2  # odd channels would fit some sizes of the batch only
        self.add(self.pick(
            ["x = x.transpose(2, 3)"], ["x = x[:, :, 1:, ::2]"], ["x = x.flip(3)"], ["x = x.roll(1, 2)"],
            [f"x = x.view(-1, 2, {half}, {h}, {w}).transpose(1, 2).reshape(x.size(0), {c}, {h}, {w})"],
            [f"x = x.reshape(x.size(0), {c}, {w}, {h})"], ["a, b = x.chunk(2, 1)", "x = a * torch.sigmoid(b)"],
            ["x = x.clone()", "x[:, 0] *= 2"], ["x = x.contiguous()", "x.view(x.size(0), -1)[:, ::3].mul_(0.5)"],
            ["x = x * x.mean([2, 3], keepdim=True).sigmoid()"], ["x = x * F.adaptive_avg_pool2d(x, 1)"]))

    def over_channels(self):
        c = self.shape[0]
        self.layer(self.pick(f"LayerNorm({c})", f"Linear({c}, {self.channels()})"),
                   "x = {}(x.permute(0, 2, 3, 1)).permute(0, 3, 1, 2)")

    def volume(self):
        self.layer("Conv3d(1, 2, 3, (2, 1, 1), 1)", "x = {}(x.unsqueeze(1)).flatten(1, 2)")

    # Steps for sequences [channels, steps] and for vectors.

    def recurrent(self):
        kind, layers = self.pick("LSTM", "LSTM", "GRU", "RNN"), "2, dropout=0.4" if self.may_draw else self.pick(1, 2)
        self.layer(f"{kind}({self.shape[0]}, 6, {layers}, batch_first=True, bidirectional={self.pick(True, False)})",
                   "x = {}(x.transpose(1, 2))[0].transpose(1, 2)")

    def linear(self):
        self.layer(f"Linear({self.shape[-1]}, {self.pick(5, 16, 40)}, bias={self.pick(True, True, False)})")

    def tied(self):
        """Two layers with one weight: the same, or its transpose."""
        first, second, width = self.name("self.layer"), self.name("self.layer"), self.shape[-1]
        inner = self.pick(width, 7)
        weights = [f"nn.Parameter({first}.weight.t())", f"nn.Parameter({first}.weight.t(), requires_grad=False)"]
        weights += [f"{first}.weight", f"nn.Parameter({first}.weight)"] * (inner == width)
        if width <= 64:
            self.add([f"x = {second}(torch.tanh({first}(x)))"],
                     [f"{first}, {second} = nn.Linear({width}, {inner}), nn.Linear({inner}, {width})",
                      f"{second}.weight = {self.pick(*weights)}"])

    def some(self, least, most, steps):
        steps = [*steps, self.activation, self.activation, self.batch_norm, self.norm, self.arithmetic, self.dropout]
        for _ in range(self.rng.randint(least, most)):
            self.pick(*steps, self.without_gradient, self.statistic, *[lambda: self.branch(steps)] * 3)()

    def compose(self):
        if len(self.shape) == 3:
            self.pick(self.fast_convolution, self.fast_convolution, self.unit, self.convolution)()
            self.some(2, 7, [*[self.fast_convolution, self.unit] * 3, *[self.convolution, self.pool, self.view] * 2,
                             self.over_channels, self.volume, self.unit_of_taps, self.unit_of_taps])
        self.dropout()
        if self.rng.random() < (0.2 if len(self.shape) == 3 else 0.6):
            self.add(["x = x.flatten(2)" if len(self.shape) == 3 else "x = x.view(x.size(0), 4, -1)"])
            self.some(1, 3, [*[self.recurrent] * 5, *[self.convolution, self.unit_of_taps] * 3, self.linear, self.tied])
        pooled = ["x = x.flatten(2).mean(2)"] * (len(self.shape) > 1 and self.shape[0] > 1)
        self.add([self.pick("x = x.flatten(1)", "x = x.reshape(x.size(0), -1)", *pooled)])
        if self.rng.random() < 0.4:
            self.linear()
            self.some(1, 3, [self.linear, self.tied, self.tied])
        for hook in "pre_hook(doubled)", "hook(softened)":
            if self.rng.random() < 0.08:
                self.made.append(f"self.register_forward_{hook}")

    def parts_of_kinds(self, rng):
        """Adds gates whose parameters a plain loop treats specially. `rng` leaves the rest of the module as it was."""
        dense = f"nn.Linear({self.shape[0]}, 4)"
        kinds = [(f"nn.Sequential({dense}, {self.MODAL}).eval()", "{}(x)"),
                 (f"{dense}.requires_grad_(False)", "{}(x)"),
                 (dense, None),
                 (dense, "{}(x).detach()"),
                 (f"nn.{rng.choice(['Embedding', 'EmbeddingBag'])}(8, 4, sparse=True)",
                  "{}((5 * x.narrow(1, 0, 2).sigmoid()).long()).flatten(1)")]
        for text, call in rng.sample(kinds, rng.choice([0, 1, 1, 2])):
            name = self.name("self.part")
            self.add([f"x = x * (1 + {call.format(name)}.tanh().mean(1, keepdim=True))"] if call else [],
                     [f"{name} = {text}"])

    def finish(self, outputs=CLASSES):
        """Adds the last layer and returns the source."""
        self.made.append(f"self.head = nn.Linear({math.prod(self.shape)}, {outputs})")
        self.called.append("x = self.head(x.flatten(1))")

        def body(lines):
            return "".join(f"        {line}\n" for line in lines)

        return (f"{HEADER}\n\nclass Net(nn.Module):\n    def __init__(self):\n"
                f"{body(['super().__init__()', *self.made])}"
                f"\n    def forward(self, x):\n{body([*self.called, 'return x'])}")
