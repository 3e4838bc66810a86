"""Turns a Work into a Message and a Context for the app, and the app's reply into the Work's answer."""

import dataclasses
import json
import time
from collections.abc import Callable, Mapping
from typing import Any, TypeAlias

import numpy as np
from flwr.common import (DEFAULT_TTL, Array, ArrayRecord, ConfigRecord, Context, Message, MessageType, Metadata,
                         RecordDict)
from flwr.common.serde import recorddict_from_proto, recorddict_to_proto
from flwr.proto.recorddict_pb2 import RecordDict as StoredRecords

from .. import adapters
from ..errors import TensorError, UsageError
from ..work import Work
from . import replies
from .apps import App
from .models import indices_as_names, ordered_names

# A dict, or a function of the round or client that returns one.
Values: TypeAlias = Mapping[str, Any] | Callable[[int], Mapping[str, Any]] | None

SHARED_SETTING = "app.flower"  # a setting with a ServerApp's "train", "evaluate" and "run" configs as JSON
_STATE = "flower"


def _values_for_round(values: Values, number: int) -> dict[str, Any]:
    return dict((values(number) if callable(values) else values) or {})


def _values_from_run_config(work: Work, part: str) -> dict[str, Any]:
    return dict(json.loads(work.config.get(SHARED_SETTING, "{}")).get(part, {}))


@dataclasses.dataclass(frozen=True)
class Bridge:
    """Calls a Flower app for each Work. It has no per-client state, so each simulation worker can have a copy."""

    app: App
    names: list[str] | None  # tensor names in the order of the app's model, if known
    frozen: dict[str, Any]  # at least the frozen tensors, which are not sent but which the app needs
    node_config: Values
    train_config: Values
    evaluate_config: Values
    weighted_by_key: str
    arrayrecord_key: str
    configrecord_key: str

    def train(self, work: Work) -> None:
        record, types = self._model_record(work)
        reply = self._call_app(work, record, trains=True)
        if reply.examples == 0:
            return work.skip()
        if self.names is None and list(reply.record) == indices_as_names(len(types)):
            ordered_names(work.layout, by_position=True)
        trained = replies.trained_model(reply.record, types)
        for name in work.layout.frozen & trained.keys():
            if not np.array_equal(trained[name], self.frozen[name]):
                raise TensorError(f"tensor {name}: frozen in the run, and changed by the app; to train it, start the "
                                  f"run with roles={{{name!r}: 'parameter'}}")
        adapters.read(trained, work.layout)  # checks the shapes: submit() would take a smaller array for a slice
        work.submit(trained, reply.examples, reply.metrics)

    def evaluate(self, work: Work) -> dict[str, float]:
        reply = self._call_app(work, self._model_record(work)[0], trains=False)
        return reply.metrics | {"examples": reply.examples}

    def _model_record(self, work: Work) -> tuple[ArrayRecord, dict[str, np.dtype[Any]]]:
        names = self.names or ordered_names(work.layout, self.app.is_legacy)
        arrays = self.frozen | work.arrays()
        types = {name: arrays[name].dtype for name in names}
        return ArrayRecord({name: Array(arrays.pop(name)) for name in names}), types

    def _call_app(self, work: Work, model: ArrayRecord, trains: bool) -> replies.Reply:
        # The state is stored in Flower's wire format, which is more stable than the classes that a pickle names.
        stored = work.state.get(_STATE, b"")
        node_config = {"partition-id": work.client, "num-partitions": work.config["data.clients"]}
        context = Context(run_id=0, node_id=work.client,
                          node_config=node_config | _values_for_round(self.node_config, work.client),
                          state=recorddict_from_proto(StoredRecords.FromString(stored)),
                          run_config=self.app.run_config | _values_from_run_config(work, "run"))
        try:
            message = self.app.call(self._make_message(work, model, trains), context)
        except KeyError as error:
            if error.args != ("secaggplus_configs",):
                raise
            raise UsageError("the app has a mod for secure aggregation, which needs Flower's server; remove it, and "
                             "set privacy.secure_aggregation") from None
        if self.app.is_legacy:
            reply = replies.read_legacy(message, trains)
        else:
            reply = replies.read(message, trains, self.weighted_by_key, SHARED_SETTING in work.config)
        if stored or context.state:
            work.state[_STATE] = recorddict_to_proto(context.state).SerializeToString()
        return reply

    def _make_message(self, work: Work, model: ArrayRecord, trains: bool) -> Message:
        config = ConfigRecord(_values_from_run_config(work, "train" if trains else "evaluate")
                              | _values_for_round(self.train_config if trains else self.evaluate_config, work.round))
        if self.app.is_legacy:
            name = "fitins" if trains else "evaluateins"
            content = RecordDict({f"{name}.parameters": model, f"{name}.config": config})
        else:
            config["server-round"] = work.round
            content = RecordDict({self.arrayrecord_key: model, self.configrecord_key: config})
        config.update(work.settings)
        # Without metadata, a Message takes its sender from globals that only Flower's own processes set.
        metadata = Metadata(run_id=0, message_id="", src_node_id=0, dst_node_id=work.client, reply_to_message_id="",
                            group_id=str(work.round), created_at=time.time(), ttl=DEFAULT_TTL,
                            message_type=MessageType.TRAIN if trains else MessageType.EVALUATE)
        return Message(content=content, metadata=metadata)  # type: ignore[call-overload, unused-ignore]
