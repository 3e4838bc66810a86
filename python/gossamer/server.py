"""serve(): the server of a run, for the user's model."""

import json
from collections.abc import Callable, Mapping

from . import adapters, evaluation
from .config import Config
from .evaluation import Evaluate
from .handle import Handle
from .interruption import Interruption
from .progress import Progress
from .requests import DECLARE, EVALUATE, FINISHED, LISTENING, RECORDED
from .run import NoRun, Run


def serve(model: object, listen: str | None = None, *, config: Config = None, roles: Mapping[str, str] | None = None,
          evaluate: Evaluate | None = None, listening: Callable[[str], object] | None = None,
          progress: bool | None = None) -> Run:
    """Serves a run that starts from `model`, until its end. Afterwards a module or dict holds the final model.

    `roles` maps patterns of tensor names to "parameter", "buffer" or "frozen". `evaluate(model)` tests the global
    model and returns a dict of numbers. `listening(address)` is called once clients can connect.
    Ctrl-C writes a checkpoint and raises KeyboardInterrupt.
    """
    layout = adapters.describe(model, roles)
    test = None if evaluate is None else evaluation.of_model(evaluate, model)
    settings: Config = [config, None if listen is None else {"server.listen": listen}]
    with Interruption() as interruption, Handle("serve", settings, test is not None) as handle:
        while (request := handle.next()).task != DECLARE:
            pass
        handle.declare(request.id, model, layout)
        with Progress(int(handle.config["run.rounds"]), progress) as shown:
            while (request := handle.next()).task != FINISHED:
                interruption.check(handle.stop)
                if request.task == LISTENING and listening is not None:
                    listening(request.text)
                elif request.task == EVALUATE and test is not None:
                    evaluation.answer_server(request, handle, test, interruption)
                elif request.task == RECORDED:
                    shown.show(json.loads(request.text))
        if request.has_model:
            model = adapters.write(model, layout, lambda arrays: handle.load(request.id, arrays))
    interruption.raise_if_requested(request.folder)
    return Run(request.folder, model) if request.folder else NoRun()
