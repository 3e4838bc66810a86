"""A module that Opacus wraps, before the run or in each call. Opacus refuses batch norm."""
import warnings

import opacus
import torch

import pytorch_cases

warnings.filterwarnings("ignore", "Secure RNG turned off|Full backward hook is firing")


class Case(pytorch_cases.Modules):
    def __init__(self, seed):
        super().__init__(seed)
        self.layers = self.stack(("dense", "layer norm", "dropout", "again", "tied"))
        self.holds_wrapper = self.one_of("wrapped before the run", "wrapped in the function").endswith("run")
        self.samples = self.draws("Poisson sampling", 0.5)

    def build(self):
        return opacus.GradSampleModule(self.network()) if self.holds_wrapper else self.network()

    def train(self, model, client, seed):
        if not self.holds_wrapper and hasattr(model, "autograd_grad_sample_hooks"):  # those of the call before
            for hook in vars(model).pop("autograd_grad_sample_hooks"):
                hook.remove()
        loader = self.loader(client)
        loader.generator = torch.Generator().manual_seed(seed)  # without generators, a simulation's draws are secret
        wrapper, optimizer, loader = opacus.PrivacyEngine().make_private(
            module=model.train(), optimizer=self.optimizer(model), data_loader=loader, noise_generator=loader.generator,
            noise_multiplier=0.5, max_grad_norm=1, poisson_sampling=self.samples)
        self.epoch(wrapper, optimizer, loader)
        optimizer.zero_grad()
        return wrapper

    def set(self, model, weights):
        """The stand-in makes load_state_dict() replace the parameters' attributes, which Opacus needs."""
        swaps = torch.__future__.get_swap_module_params_on_conversion()
        torch.__future__.set_swap_module_params_on_conversion(False)
        super().set(model, weights)
        torch.__future__.set_swap_module_params_on_conversion(swaps)

    def from_file(self, path):
        net = self.load_file(self.network(), path)
        return opacus.GradSampleModule(net) if self.holds_wrapper else net
