"""serve(): the server of a run, for the user's model."""

import json
from collections.abc import Callable, Mapping

from . import adapters, evaluation
from .adapters import Model
from .config import Config
from .evaluation import Evaluate
from .handle import Handle
from .interruption import Interruption
from .progress import Progress
from .requests import DECLARE, EVALUATE, FINISHED, LISTENING, RECORDED
from .run import NoRun, Run
from .strategy import Strategy
from .strategy.runner import Runner


def serve(model: Model, listen: str | None = None, *, config: Config = None, roles: Mapping[str, str] | None = None,
          evaluate: Evaluate | None = None, listening: Callable[[str], object] | None = None,
          progress: bool | None = None, strategy: Strategy | None = None) -> Run[Model]:
    """Runs the server of a federation until the run ends, and writes a run folder.

    Ctrl-C writes a checkpoint and raises `KeyboardInterrupt`; SIGTERM does so too, with `SystemExit`. To resume, add
    `{"run.out": FOLDER, "run.resume": True}` to `config`.

    Args:
        model: The initial model: a PyTorch module (also of Lightning, Transformers, PEFT or Opacus), a Keras 3 model, a
            Flax NNX module, a fitted linear or MLP estimator of scikit-learn, a dict or list of arrays, or a JAX tree.
            Unless it is a list or tree, it holds the final model afterwards. Tensors are named as in `state_dict()`,
            without the prefixes of wrappers; in a tree by their paths, such as `layers.0.kernel`.
        listen: The address, such as `"tcp://127.0.0.1:5555"`. With the port `*` the system picks one. `None` takes
            `server.listen` from `config`.
        config: A dict of settings, the path of a configuration file, or a list of these, in which a later entry
            overrides an earlier one. A nested dict is a section: `{"privacy": {"clip_norm": 0.5}}`.
        roles: Maps shell patterns of tensor names to `"parameter"`, `"buffer"`, `"frozen"` or `"personal"`; the last
            match holds. By default a module's parameters are parameters, or frozen if they have `requires_grad=False`,
            and its persistent buffers are buffers. In a dict or tree, integers and names that end in `running_mean` or
            `running_var` are buffers, and other floats are parameters. Each client keeps its own personal tensors, with
            its `work.state`; the server's model keeps their first values.
        evaluate: Tests the global model every `run.eval_every` rounds. It gets the model in the form that you passed,
            and returns a dict of numbers. `loss` and `accuracy` (0 to 1) are recorded as `test_loss` and
            `test_accuracy`, and other names under `test_metrics`. An exception in it ends the run for all.
        listening: Called with the server's address once clients can connect.
        progress: Whether to show progress. By default it is a line in a terminal, a bar in a notebook, and off
            otherwise. With `True` a redirected standard error gets a line every 10 seconds.
        strategy: The server's own method. The aggregators of a tree need it too if it has extras, but do not call it.

    Returns:
        The finished run. With `server.id` this process is an aggregator or a further shard, and its result is empty,
            since only the root has the folder and the final model.

    Raises:
        ConfigError: A setting is refused.
        FileError: A file is missing or invalid.
        RunError: The run has failed.
    """
    layout = adapters.describe(model, roles, has_clients=True)
    test = None if evaluate is None else evaluation.model_evaluator(evaluate, model)
    settings: Config = [config, None if listen is None else {"server.listen": listen}]
    with Interruption() as interruption, Handle("serve", settings, test is not None) as handle:
        while (request := handle.next()).task != DECLARE:
            pass
        runner = Runner(strategy, handle)
        handle.declare(request.id, model, layout)
        with Progress(int(handle.config["run.rounds"]), progress) as shown:
            while (request := handle.next()).task != FINISHED:
                interruption.check(handle.stop)
                if request.task == LISTENING and listening is not None:
                    listening(request.text)
                elif request.task == EVALUATE and test is not None:
                    evaluation.evaluate_at_server(request, handle, test, interruption)
                elif request.task == RECORDED:
                    shown.show(json.loads(request.text))
                else:
                    runner.answer(request)
        runner.raise_postponed_error()
        if request.has_model:
            model = adapters.write(model, layout, lambda arrays: handle.load(request.id, arrays))
    interruption.raise_if_requested(request.folder)
    return Run(request.folder, model)._with_personal_states(layout) if request.folder else NoRun()
