"""Composed modules for DP-SGD, and PyTorch's step on them: each example by itself, clipped, without noise."""
import torch

from composing import Composer
from reference import Case

CLIP_NORM = 3.0


def norm_of(gradients):
    """Parameters that share their memory move by the sum of their gradients, so that sum is clipped."""
    by_memory = {}
    for parameter, gradient in gradients:
        total = by_memory.setdefault(parameter.data_ptr(), gradient.new_zeros(gradient.numel()))
        total.as_strided(parameter.shape, parameter.stride()).add_(gradient)
    return torch.cat(list(by_memory.values())).norm()


class PrivateComposer(Composer):
    """DP-SGD refuses statistics of the examples. Those of a norm in eval() are constants."""
    MODAL = "nn.Dropout()"

    def layer(self, text, call="x = {}(x)"):
        return "BatchNorm" not in text and "track_running_stats=True" not in text and super().layer(text, call)

    def batch_norm(self):
        if self.traced or self.form == "scripted in evaluation":  # which trains all its parts
            return super().batch_norm()
        name = self.name("self.layer")
        self.add([f"x = {name}(x)"],
                 [f"{name} = nn.BatchNorm{max(1, len(self.shape) - 1)}d({self.shape[0]}).requires_grad_(False).eval()",
                  f"{name}.running_mean.uniform_()"])

    def statistic(self):
        pass


class PrivateCase(Case):
    composer = PrivateComposer
    SHARE_OF_RINGS = 0

    def draw(self, name, attempt):
        if self.weights == "balanced":  # a count of the examples
            self.weights = ""
        try:
            return super().draw(name, attempt)
        except ValueError as error:
            if "Expected more than 1" not in str(error):
                raise
            return False  # a norm of a single value

    def keys(self):
        private = {"mechanism": "gaussian", "placement": "example", "clip_norm": CLIP_NORM, "noise_multiplier": 0,
                   "sampling_rate": 1, "lot_size": len(self.y), "insecure_seed": 1}
        return [*super().keys(), f"--data.classes={self.classes}", "--client.local_steps=1",
                *(f"--privacy.{key}={value}" for key, value in private.items())]

    def differentiate(self, module, x):
        trained = [p for p in module.parameters() if p.requires_grad]
        labels = self.y
        # Not in .grad, to which autograd.grad() of PyTorch 1.13 adds after an in-place operation on a view.
        sums = {parameter: torch.zeros_like(parameter) for parameter in trained}
        try:
            for example, self.y in zip(x.split(1), labels.split(1)):
                largest = max(map(float, f"1,{self.weights or 1}".split(",")))
                loss = self.loss(module(example.clone()), self.weights) / largest
                found = torch.autograd.grad(loss, trained, allow_unused=True)
                gradients = [(p, g.to_dense()) for p, g in zip(trained, found) if g is not None]
                self.noises_without_gradient = len(gradients) < len(trained)
                norm = norm_of(gradients)
                for parameter, gradient in gradients:
                    sums[parameter] += gradient * (CLIP_NORM / norm).clamp(max=1) / len(x)
        finally:
            self.y = labels
        for parameter, total in sums.items():
            parameter.grad = total
