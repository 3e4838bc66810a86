"""The masks of a run with a pruning.method, as arrays."""

import math

import numpy as np

from .layout import Array
from .library import CRequest, copied, decoded


class Masks:
    """Decodes requests' pruning masks. Equal masks share their arrays, so a list of requests pickles them once."""

    def __init__(self) -> None:
        self._flags = b""
        self._named: dict[str, Array] = {}

    def of(self, request: CRequest) -> dict[str, Array]:
        if not request.mask:
            return {}
        shapes = {decoded(t.name): tuple(t.shape[:t.rank]) for t in request.tensors[:request.tensor_count]}
        sizes = [math.prod(shape) for shape in shapes.values()]
        flags = copied(request.mask, sum(sizes))
        if flags != self._flags:
            parts = np.split(np.frombuffer(flags, np.bool_), np.cumsum(sizes)[:-1])
            self._named = {name: part.reshape(shapes[name]) for name, part in zip(shapes, parts) if not part.all()}
            self._flags = flags
        return self._named
