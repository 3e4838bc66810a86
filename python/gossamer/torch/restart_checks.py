"""Warns in a loop's first steps of what would fail only after a crash."""

from collections.abc import Sequence
from typing import Any

from .progress import Progress, find_scaler

_STEPS = 20  # steps to watch: enough for a GradScaler to find its scale
_MOST_ALL_REDUCES = 200  # per turn of the loop


class RestartChecks:
    def __init__(self, progress: Progress, parameters: Sequence[Any], is_local: bool) -> None:
        self._progress, self._parameters, self._is_local = progress, parameters, is_local
        self._warn = progress.warn_of_restart
        self._steps = 0
        self._rates: list[float] = []
        self._others: list[tuple[Any, int]] = []  # the parameters that no optimizer has, with their versions
        self._epoch = 0

    def before_pass(self) -> None:
        progress = self._progress
        if not progress.passes:
            if not progress.asked - {"position"}:
                self._warn("it does not follow the group; write `while ddp.steps < N`, or `loader.epochs(N)`")
            known = {id(tensor) for group in self._parameter_groups() for tensor in group["params"]}
            self._others = [(tensor, tensor._version) for tensor in self._parameters if id(tensor) not in known]
            self._rates, self._epoch = self._current_rates(), progress.position.epoch
        if progress.phase == _MOST_ALL_REDUCES and not progress.has_stepped:
            self._warn("the last of its optimizers does not step; list one last whose step() is called")

    def after_step(self) -> None:
        progress, position, groups = self._progress, self._progress.position, self._parameter_groups()
        if len(groups) > len(self._rates) > 0:
            self._warn("it has called add_param_group(); add the group before the loop, with lr=0 until it is to train")
        self._steps += 1
        if self._steps > _STEPS:
            return
        if any(tensor.grad is not None and tensor._version != version for tensor, version in self._others):
            self._warn("newcomers would not get the state of an optimizer; pass all in `optimizers`")
        has_scheduler = any("initial_lr" in group for group in groups)
        if has_scheduler and all(map(find_scaler, progress.objects)):
            self._warn("newcomers would not get the state of its scheduler; pass that in `state`")
        if progress.asked == {"epoch"} and position.epoch == self._epoch and position.division and self._steps > 1:
            sets_rates = not has_scheduler and self._current_rates()[:len(self._rates)] != self._rates
            if sets_rates or position.division[1] % max(1, position.in_step):
                self._warn("its rate or its accumulation goes by a count of batches; write "
                           "`enumerate(loader, loader.position)`")
        has_all = len(set(map(id, progress.order))) == len(progress.optimizers) > 1
        if has_all and progress.order[-1] is not progress.optimizers[-1] and not progress.has_loader:
            self._warn("its optimizers are not listed in the order of their steps; reorder them")
        if self._is_local and progress.has_stepped and position.taken:
            self._warn("it makes several local steps per batch; take a batch for each")

    def _parameter_groups(self) -> list[Any]:
        return [group for optimizer in self._progress.optimizers for group in optimizer.param_groups]

    def _current_rates(self) -> list[float]:
        return [float(group.get("lr") or 0) for group in self._parameter_groups()]
