"""A rendezvous for data-parallel peers in a process of its own: python -m gossamer.meeting ADDRESS [KEY=VALUE...]"""

import ctypes
import logging
import sys
import time
from collections.abc import Sequence

from . import log
from .errors import ConfigError, Error
from .library import library, c_string_array
from .resources import Resource


def _serve(address: str, keys: Sequence[str]) -> None:
    c = library()
    log.start_buffering()
    settings, pointer = c_string_array([*keys, f"server.listen={address}"]), ctypes.c_void_p()
    c.gossamer_meeting_open(settings, len(settings), ctypes.byref(pointer))
    resource = Resource(settings, pointer, c.gossamer_meeting_close)
    log.logger.info("the rendezvous listens at %s", address)
    while resource.is_usable:
        log.forward_lines()
        time.sleep(0.1)


def main(arguments: Sequence[str]) -> int:
    if not arguments or arguments[0].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    try:
        _serve(arguments[0], arguments[1:])
    except Error as error:
        print(error, file=sys.stderr)
        return 2 if isinstance(error, ConfigError) else 4 if isinstance(error, OSError) else 3
    except KeyboardInterrupt:
        pass
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
