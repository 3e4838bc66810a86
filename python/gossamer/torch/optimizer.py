"""An optimizer whose steps all peers make together."""

import math
import numbers
from collections.abc import Callable, Mapping
from typing import Any

import torch

from ..config import Config
from ..errors import NumberError, UsageError
from ..peer import peer_settings, reword_rank_errors
from . import states
from .averaged_gradients import AveragedGradients
from .gradient_exchange import GradientExchange
from .local_steps import LocalSteps
from .member import spare_core_settings
from .progress import Progress, check_shareable, hyperparameter_terms
from .whole_member import WholeModelMember

_KEY = "data_parallel"  # the key of this wrapper's entry in state_dict()


def data_parallel(net: Any, optimizer: Any, address: str, config: Config = None, *, rank: int | None = None,
                  world_size: int | None = None, roles: Mapping[str, str] | None = None,
                  state: Mapping[str, Any] | None = None) -> "DataParallelOptimizer":
    """Joins a group of data-parallel peers, and returns the optimizer to use in place of `optimizer`.

    The call waits for the other peers. A new group begins with the model and state of its lowest rank. A peer that
    joins a running group gets that group's, whatever its own checkpoint holds.

    Args:
        net: The PyTorch module, without `DistributedDataParallel`.
        optimizer: Its optimizer. `LBFGS` and sparse gradients are not supported.
        address: The rendezvous, such as `"tcp://127.0.0.1:5555"`. The first peer that can bind it hosts it.
        config: Settings, in any form that `gossamer.serve()` takes. Accepted are `compression.up` and its settings;
            `algorithm.name` (`sync_sgd` by default, `local_sgd` or `diloco`); `client.local_steps` (10, with `diloco`
            500); `server.optimizer`, `server.lr` and their settings, for the outer optimizer that every peer runs (the
            mean, with `diloco` Nesterov momentum at a rate of 0.7); `topology.name` (`ring` by default, or
            `all_to_all`); `topology.min_peers` (a majority; 0 means all); `server.start_clients` (all);
            `client.server_timeout_s` (600); `server.client_timeout_s` (10); `client.listen` (the interface towards the
            rendezvous); `security.*`; `run.seed`, for the compressors' draws; `run.threads`, which share the work of
            `eden` (the cores that training leaves); and `run.name`, which keeps another run's peers out.
        rank: This peer's number, from 0. By default it comes from `RANK`, torchrun, mpirun or srun.
        world_size: The most peers in the group. By default it comes from `WORLD_SIZE` or the launcher.
        roles: The roles of tensors, as in `gossamer.serve()`. To unfreeze a parameter later, name it here:
            `{"encoder.*": "parameter"}`.
        state: A `state_dict()` of an earlier result, to resume from. Load the model before this call. With local steps
            a peer keeps its own optimizer's state if that is of the group's step.

    Returns:
        The optimizer for the loop.

    Raises:
        ConfigError: A setting is refused, or the model, the optimizer or a setting differs between ranks. The message
            names the first difference.
        RunError: The group has not formed within `client.server_timeout_s`.
        UsageError: The module or the optimizer is not supported.
    """
    if not isinstance(net, torch.nn.Module) or not isinstance(optimizer, torch.optim.Optimizer):
        raise UsageError(f"data_parallel() got {type(net).__name__} and {type(optimizer).__name__}; expected a "
                         "torch.nn.Module and a torch.optim.Optimizer")
    if any(isinstance(part, torch.nn.parallel.DistributedDataParallel) for part in net.modules()):
        raise UsageError("DistributedDataParallel all-reduces the gradients too; pass the module without it")
    if isinstance(optimizer, (torch.optim.LBFGS, DataParallelOptimizer)):
        raise UsageError(f"the optimizer is {type(optimizer).__name__}; expected one with one all-reduce per step")
    with reword_rank_errors():
        settings = peer_settings(address, [spare_core_settings(net), config], rank, world_size)
        return DataParallelOptimizer(net, optimizer, settings, roles, state)


def _checked_float(name: str, value: Any) -> float:
    if not isinstance(value, (numbers.Real, torch.Tensor)):
        raise UsageError(f"{name} = {value!r}; expected a number")
    return float(value.detach() if isinstance(value, torch.Tensor) else value)


class _Progress(Progress):
    """The Progress of data_parallel(): the optimizer counts its own steps, and each peer keeps its own loss scale."""

    advice: dict[str, str] = {}

    def add(self, one: Any) -> None:
        check_shareable(one)
        self.objects.append(one)

    def terms(self) -> list[str]:
        return [f"optimizer.steps = {self.steps}", *hyperparameter_terms(self.optimizers[0])]

    def is_resumed(self) -> bool:
        return bool(self.optimizers[0].state)


class DataParallelOptimizer(torch.optim.Optimizer):
    """An optimizer whose steps all peers make together, as returned by `data_parallel()`.

    It shares `param_groups` and `state` with the optimizer that it wraps, so learning rate schedulers work whether they
    are made before or after. The end of a `with` block and the interpreter's exit call `close()`.
    """

    rank: int
    """This peer's number, from 0."""
    world_size: int
    """The most peers that the group can have."""

    # GradScaler then calls step() after an overflow too, and sets `found_inf` and `grad_scale` for that call.
    _step_supports_amp_scaling = not torch.__version__.startswith("1.")

    def __init__(self, net: Any, inner: Any, config: Config, roles: Mapping[str, str] | None,
                 state: Mapping[str, Any] | None) -> None:
        # Skips Optimizer.__init__(), which would make groups and a state of its own.
        self._net, self._inner = net, inner
        self._sizes = [len(group["params"]) for group in inner.param_groups]
        self._averaged = AveragedGradients()
        self._has_stepped = False
        self._member = member = WholeModelMember(net, inner, config, roles)
        self._peer, self.rank, self.world_size = member.peer, member.rank, member.world_size
        self._progress = progress = _Progress(lambda: None, next(net.parameters()).device)
        progress.optimizers.append(inner)
        try:
            self._exchange: Any = (LocalSteps(member, progress, net) if member.is_local
                                   else GradientExchange(member, progress))
            if state is not None:
                self._resume(state)
            self._exchange.start()
        except BaseException:
            self._peer.close()
            raise

    @property
    def steps(self) -> int:
        """The number of steps that the group has made, or skipped after an overflow. A newcomer's loop begins here."""
        return self._progress.steps

    @steps.setter
    def steps(self, value: int) -> None:
        self._progress.steps = value

    @property
    def peers(self) -> int:
        """The number of peers in the last all-reduce; 0 before the first."""
        return self._member.peers

    def step(self, closure: Callable[[], Any] | None = None, *, weight: float = 1, loss: Any = None) -> Any:
        """Averages the gradients over all peers with an all-reduce, and steps.

        With local steps it steps with this peer's own gradient, and averages the models' changes when that is due. An
        unused parameter counts as zeros, and its gradient stays `None` if no peer has one. A peer that was cut off
        takes the group's state inside this call. Ctrl-C leaves the group at once.

        Under the `GradScaler` of PyTorch 2, all peers skip a step in which one has an overflow. With local steps only
        that peer skips it.

        Args:
            closure: Computes the gradients and returns the loss, as in PyTorch.
            weight: This gradient's weight in the mean, such as the size of its batch.
            loss: The training loss, which only `esgd` needs.

        Returns:
            The result of `closure`, or `None`.

        Raises:
            NumberError: A gradient has NaN or an infinity, without a `GradScaler`. Nothing was sent, and the loop may
                go on with its next batch.
            RunError: A wait has exceeded `client.server_timeout_s`, or this peer's learning rate or parameters differ
                from the group's. With local steps those are not compared.
        """
        result = None
        if closure is not None:
            with torch.enable_grad():
                result = closure()
            self._averaged.forget()
        loss = result if loss is None else loss
        is_averaged = self._averaged.are_current()
        self._averaged.forget()
        has_overflow = self._unscale_gradients()
        if self._member.is_local:
            self._step_locally(_checked_float("weight", weight), loss, has_overflow)
        else:
            if not is_averaged:
                self._average_gradients(_checked_float("weight", weight), loss, has_overflow)
            if not self._member.has_overflow:
                self._inner.step()
            elif not self._member.has_scaler:
                raise NumberError("the gradient of a peer has NaN or an infinity; expected finite numbers")
            self.steps += 1
        self._has_stepped = True
        return result

    def synchronize(self, *, weight: float = 1, loss: Any = None) -> None:
        """Averages the gradients now, for instance before clipping them.

        The next `step()` averages again only if the gradients were reset or replaced, or a backward pass added to them.
        With local steps it averages the models' changes early, for an evaluation or a checkpoint; call it at all peers.
        A newcomer that finds the others in this call takes part before its `data_parallel()` returns.

        Under a `GradScaler`, and before the first step, an overflow at one peer gives all a gradient with NaN.

        Args:
            weight: This gradient's weight in the mean, in place of that of `step()`.
            loss: The training loss, which only `esgd` needs.
        """
        if not self._member.is_local:
            self._averaged.forget()
            self._average_gradients(_checked_float("weight", weight), loss)
            if self._member.has_overflow:  # passes the overflow on to a GradScaler that has yet to check
                first = next(tensor for group in self.param_groups for tensor in group["params"]
                             if tensor.requires_grad)
                first.grad = torch.full_like(first, math.nan)
            self._averaged.remember(self._net.parameters())
        elif not self._exchange.is_synchronized():
            self._tensors()
            self._begin_step(loss)
            self._exchange.synchronize()

    def share(self, *objects: Any) -> None:
        """Adds objects, such as a learning rate scheduler, to the state that a newcomer receives.

        All peers share the same objects in the same order, before their first step. Tensors, numbers, strings and
        containers travel; a function stays the newcomer's own.

        A new group takes the objects of its lowest rank in its first all-reduce. With local steps only a peer that
        lacks the group's checkpoint takes them, and waits for that all-reduce in this call.

        Args:
            *objects: Objects with `state_dict()` and `load_state_dict()`.

        Raises:
            UsageError: A step was already made, or an object lacks these methods.
        """
        if self._has_stepped:
            raise UsageError("share() comes after a step; call it before the loop")
        self._member.tensors()
        self._exchange.share(objects, waits=False)

    def close(self) -> None:
        """Leaves the group. If this process hosts the rendezvous, it waits until the others have left."""
        self._member.leave()

    def __enter__(self) -> "DataParallelOptimizer":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is None:
            self.close()
        else:
            self._peer.close()

    def zero_grad(self, *arguments: Any, **named: Any) -> None:
        """Resets the gradients, with the arguments of the wrapped optimizer's `zero_grad()`."""
        self._averaged.forget()
        self._inner.zero_grad(*arguments, **named)

    def state_dict(self) -> dict[str, Any]:
        """Returns the wrapped optimizer's state, with `steps` and the outer optimizer's moments.

        It has no compressor's residual. It also works after `close()`, Ctrl-C or an error.
        """
        return {**self._inner.state_dict(), _KEY: {"steps": self.steps, "moments": torch.from_numpy(self._peer.save())}}

    def load_state_dict(self, state_dict: Mapping[str, Any]) -> None:
        """Raises `UsageError`, since this peer would differ from its group. Pass `state` to `data_parallel()`."""
        raise UsageError("load_state_dict() would desynchronise this peer; load the model before "
                         "data_parallel(), and pass the optimizer's state to it as `state`; for a trainer, use "
                         "gossamer.torch.DistributedDataParallel")

    def add_param_group(self, param_group: Any) -> None:
        """Raises `UsageError`. Add all parameter groups before `data_parallel()`."""
        raise UsageError("the optimizer's parameters are fixed; add the group before data_parallel()")

    def __getstate__(self) -> Any:
        raise UsageError("a data-parallel optimizer cannot be copied or pickled; save its state_dict()")

    def __getattr__(self, name: str) -> Any:
        # Hooks, named _optimizer_*, are forwarded to the wrapped optimizer too.
        if name.startswith("_") and not name.startswith("_optimizer_"):
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        return getattr(self._inner, name)

    def _resume(self, state: Mapping[str, Any]) -> None:
        states.load(self._inner, {key: value for key, value in state.items() if key != _KEY})
        if _KEY in state:
            self.steps = state[_KEY]["steps"]
            self._peer.restore(state[_KEY]["moments"].cpu().numpy())

    def _unscale_gradients(self) -> bool:
        """Unscales the gradients, since each peer has its own loss scale. Returns whether there was an overflow."""
        self._member.has_scaler = "found_inf" in vars(self)
        if self._member.has_scaler and self.grad_scale is not None:
            factor = 1 / float(self.grad_scale)
            for tensor in (tensor for group in self.param_groups for tensor in group["params"]):
                if tensor.grad is not None:
                    tensor.grad.data.mul_(factor)
        return self._member.has_scaler and bool(self.found_inf)

    def _tensors(self) -> list[tuple[Any, Any]]:
        """Returns this step's (layout entry, tensor) pairs."""
        if not self._peer.is_usable:
            self._peer.setting("client.id")  # raises the error of a closed peer, or of a fork
        if self._sizes != [len(group["params"]) for group in self._inner.param_groups]:
            self.add_param_group(None)
        return list(zip(self._member.layout.sent, self._member.tensors()))

    def _begin_step(self, loss: Any, has_overflow: bool = False) -> None:
        self._exchange.has_trained, self._exchange.first_state = True, None
        self._member.loss = math.nan if loss is None else _checked_float("loss", loss)
        self._member.has_overflow = has_overflow

    def _step_locally(self, weight: float, loss: Any, has_overflow: bool) -> None:
        if not 0 <= weight < math.inf:
            raise UsageError(f"weight = {weight}; expected a finite number from 0 on")
        for spec, tensor in self._tensors():
            # Checks for NaN before it enters the optimizer's state. A finite sum is the cheaper test.
            if not has_overflow and tensor.grad is not None and not tensor.grad.sum().isfinite():
                if not tensor.grad.to_dense().isfinite().all():
                    raise NumberError(f"the gradient of {spec.name} has NaN or an infinity; expected finite numbers")
        self._begin_step(loss)
        if not has_overflow:
            self._inner.step()
        self.steps += 1
        while not self._exchange.count_step(0 if has_overflow else weight):
            # The peer has rejoined between two steps, so this call counts as the first step of the group's next round.
            self.steps, weight = self.steps + 1, 0

    def _average_gradients(self, weight: float, loss: Any, has_overflow: bool = False) -> None:
        steps, is_first = self.steps, not self._exchange.has_trained
        buffers = [(tensor, tensor.clone()) for spec, tensor in self._tensors() if is_first and spec.role == "buffer"]
        self._exchange.fetch_shared_objects()
        # The fetch may overwrite buffers that this peer's forward pass has changed, so they are restored.
        for tensor, own in buffers if self.steps == steps else []:
            tensor.data.copy_(own)
        self._begin_step(loss, has_overflow)
        self._exchange.all_reduce(weight if self.steps == steps else 0)
