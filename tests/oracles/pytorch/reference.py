"""A composed module with its batch, and PyTorch's step on it in 64-bit floats."""
import importlib.util
import random
import re
import sys
import warnings

import numpy
import torch
from torch.jit._script import script  # PyTorch 2.16 has dropped the public names
from torch.jit._serialization import load
from torch.jit._trace import trace
from torch.nn import functional

from composing import CLASSES, Composer
from known import KNOWN, SHAPE
from layers import module_of

RATE = 0.1
BOUND = 1e-4
SHAKE = 3e-6  # some tens of the rounding errors of a 32-bit float

warnings.simplefilter("ignore")
torch.set_num_threads(1)


def export(module, inputs, path):
    batch = [{0: torch.export.Dim.DYNAMIC}] * len(inputs)
    torch.export.save(torch.export.export(module, tuple(inputs), dynamic_shapes=batch), path)


def without_unchecked(warnings):
    """Every plain export gets this warning."""
    return re.sub(r"(?m)^.*: $", "", re.sub(r"is an unchecked export[^;\n]*(; )?", "", warnings))


def floats_of(state):
    """The infinities of masks become numbers, which have a difference."""
    return {name: value.detach().to_dense().double().nan_to_num(float("nan"), 1e6, -1e6)
            for name, value in state.items() if value.is_floating_point()}


def largest_gap(found, expected):
    """Returns the largest difference and the name of its tensor. A value that is not finite differs without bound."""
    return max(((found[name] - value).abs().nan_to_num(float("inf")).max().item(), name)
               for name, value in expected.items())


class Case:
    """Writes net.py, `file` and data.npz into a folder. `redrawn` counts the modules that were of no use before."""
    composer = Composer
    SHARE_OF_RINGS = 0.3
    noises_without_gradient = False

    def __init__(self, name, folder, exported=False):
        """`name` is a seed, a key of KNOWN, or a name of layers.py."""
        self.folder, self.exported = folder, exported
        self.file = folder / ("net.pt2" if exported else "net.pt")
        rng = random.Random(f"loss of {name}")
        self.binary = name.isdigit() and rng.random() < 0.25
        self.classes = 2 if self.binary else CLASSES
        listed = ",".join(f"{rng.uniform(0.2, 2):.2f}" for _ in range(self.classes))
        self.weights = "" if not name.isdigit() else rng.choice(["", "", "", "balanced", listed])
        rng = random.Random(f"optimizer of {name}")
        self.decay, self.momentum = (rng.choice([0, 0.2, 0.2]), rng.choice([0, 0, 0.5])) if name.isdigit() else (0, 0)
        self.in_ring = name.isdigit() and rng.random() < self.SHARE_OF_RINGS
        for self.redrawn in range(100):
            if self.draw(name, f"{name}_{self.redrawn}") and self.save(may_fail=name.isdigit()):
                return
        raise RuntimeError(f"{name} gives no module that PyTorch can train")

    def keys(self):
        return (["--model.loss=binary_cross_entropy"] * self.binary
                + [f"--client.class_weights={self.weights}"] * bool(self.weights)
                + [f"--client.weight_decay={self.decay}"] * bool(self.decay)
                # Only Nesterov's momentum shows in a first step.
                + [f"--client.momentum={self.momentum}", "--client.nesterov=true"] * bool(self.momentum)
                + ["--algorithm.name=sync_sgd", "--topology.name=ring", "--client.local_steps=1"] * self.in_ring)

    def loss(self, outputs, weights=""):
        """The mean over the examples of their losses, each times the weight of its class."""
        if weights == "balanced":
            factors = len(self.y) / (self.classes * self.y.bincount().to(outputs))
        else:
            factors = outputs.new_tensor([float(w) for w in weights.split(",")] if weights else [1] * self.classes)
        if self.binary:
            return functional.binary_cross_entropy_with_logits(outputs[:, 0], self.y.to(outputs), factors[self.y])
        return functional.cross_entropy(outputs, self.y, factors, reduction="none").mean()

    def compose(self, name, rng):
        """Returns the source and the shape of an example."""
        if not name.isdigit():
            self.form, made, called = KNOWN[name] if name in KNOWN else module_of(name)
            self.form = "exported" if self.exported else self.form
            composer = Composer(rng, self.form, SHAPE)
            if not composer.add(called, made):
                raise RuntimeError(f"the layers of {name} do not fit")
            return composer.finish(), SHAPE
        self.form = rng.choices(["scripted", "scripted in evaluation", "traced", "traced in evaluation"],
                                [5, 1, 3, 1])[0]
        if self.exported:
            self.form = "exported" + " in evaluation" * self.form.endswith("in evaluation")
        shape = (rng.choice([1, 3, 3]), rng.randint(4, 8), rng.randint(4, 8)) if rng.random() < 0.85 else (20,)
        composer = self.composer(rng, self.form, shape)
        composer.compose()
        composer.parts_of_kinds(random.Random(f"parts of {name}"))
        return composer.finish(1 if self.binary else CLASSES), shape

    def draw(self, name, attempt):
        rng = random.Random(attempt)
        torch.manual_seed(rng.getrandbits(32))
        source, shape = self.compose(name, rng)
        self.network = self.define(f"net_{attempt}".replace(":", "_"), source)
        self.module = self.network()
        self.given = {name: value.clone() for name, value in self.module.state_dict().items()}
        self.x = torch.randn(rng.randint(4, 7), *shape)
        self.y = torch.arange(len(self.x)) % self.classes
        try:
            self.expected = self.step()
        except RuntimeError as error:
            if "inplace operation" not in str(error) and "inplace." not in str(error):
                raise
            return False  # an operator has overwritten a tensor that the backward pass needs
        self.draws = not torch.equal(torch.get_rng_state(), torch.Generator().manual_seed(1).get_state())
        return self.is_stable()

    def define(self, name, source):
        path = self.folder / "net.py"
        path.write_text(source)
        module = sys.modules[name] = importlib.util.module_from_spec(importlib.util.spec_from_file_location(name, path))
        exec(compile(source, path, "exec"), vars(module))
        return module.Net

    def in_doubles(self, state):
        # double() would untie weights.
        torch.set_default_dtype(torch.float64)
        module = self.network()
        torch.set_default_dtype(torch.float32)
        module.load_state_dict(state)
        return module

    def step(self, shake=0.0, noise=0):
        """Returns the weights and buffers after a step, less the noise that was added to the weights before it."""
        module = self.in_doubles(self.given)
        if self.form.endswith("in evaluation"):
            module.train(self.form == "scripted in evaluation")
        generator = torch.Generator().manual_seed(noise)
        with torch.no_grad():
            x = self.x.double()
            for tensor in [x, *module.parameters()] if shake else []:
                tensor += shake * tensor * torch.randn(tensor.shape, generator=generator)
        before, given = floats_of(module.state_dict()), floats_of(self.given)
        torch.manual_seed(1)
        self.differentiate(module, x)
        decayed = set()  # parameters that share their memory are one to the program; PyTorch would decay it twice
        for parameter in (one for one in module.parameters() if one.grad is not None):
            parameter.grad = parameter.grad.to_dense()  # PyTorch has no weight decay for sparse gradients
            torch.optim.SGD([parameter], RATE, self.momentum, nesterov=bool(self.momentum),
                            weight_decay=0 if parameter.data_ptr() in decayed else self.decay).step()
            decayed.add(parameter.data_ptr())
        return {name: value - before[name] + given[name] for name, value in floats_of(module.state_dict()).items()}

    def differentiate(self, module, x):
        self.loss(module(x), self.weights).backward()

    def is_stable(self):
        """Rounding must not decide the step, as it does at the kink of a ReLU or in the norm of equal values."""
        return all(largest_gap(self.step(shake, noise), self.expected)[0] <= BOUND / 2
                   for noise in (1, 2) for shake in (SHAKE, -SHAKE))

    def amplifies_rounding(self):
        """Whether PyTorch's own gradient in 32 bits would fail the program's trial, whose inputs are from 0 to 1.

        A channel that is constant for such inputs does that before two norms."""
        x, single = torch.rand(self.x.shape, generator=torch.Generator().manual_seed(1)), self.network()
        single.load_state_dict(self.given)
        double = self.in_doubles(self.given)
        self.differentiate(double, x.double())
        self.differentiate(single, x)
        pairs = [(p.grad.to_dense(), q.grad.to_dense()) for p, q in zip(single.parameters(), double.parameters())
                 if q.grad is not None]
        whole = sum(right.square().sum() for _, right in pairs).sqrt()
        return not self.draws and any((found - right).norm() > 1e-3 * right.norm() + 1e-4 * whole
                                      for found, right in pairs)

    def save(self, may_fail):
        """Returns False if PyTorch cannot export the module."""
        if self.form.endswith("in evaluation"):
            self.module.eval()
        if self.exported:
            try:
                export(self.module, [self.x.clone()], self.file)
            except Exception:
                if may_fail:
                    return False
                raise
        elif self.form.startswith("scripted"):
            script(self.module).save(str(self.file))
        else:
            saved = trace(self.module, self.x.clone(), check_trace=False)
            self.module.load_state_dict(self.given)  # tracing has moved the statistics
            saved.save(str(self.file))
        # Two clients with one batch: their mean is one step, unless the first leaves something in the replica.
        x, y = self.x.numpy(), self.y.numpy()
        numpy.savez(self.folder / "data.npz", x_train=numpy.concatenate([x, x]), y_train=numpy.concatenate([y, y]),
                    client_train=numpy.repeat([0, 1], len(y)), x_test=x, y_test=y)
        return True

    def faults_of(self, path, test_loss):
        """Compares a trained module, and the test loss that the program has reported for it, with PyTorch's."""
        trained = load(str(path))
        gap, name = largest_gap(floats_of(trained.state_dict()), self.expected)
        if gap > BOUND and not self.draws:
            yield f"{name} is {gap:.2g} from PyTorch's"
        with torch.no_grad(), torch.jit.optimized_execution(False):
            outputs = self.in_doubles(trained.state_dict()).eval()(self.x.double()), trained.eval()(self.x.clone())
            right, saved = (self.loss(output).item() for output in outputs)
        for loss, what in (test_loss, "the test loss"), (saved, "the loss of the saved module"):
            if loss is None or not abs(loss - right) <= BOUND * max(1, right):
                yield f"{what} is {loss}, and PyTorch's {right}"
