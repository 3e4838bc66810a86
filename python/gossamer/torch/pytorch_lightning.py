"""`GossamerStrategy` for `pytorch_lightning`, a copy of `lightning`. This module runs lightning.py for that package."""

import sys
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

GossamerStrategy: Any
SourceFileLoader(__name__, str(Path(__file__).with_name("lightning.py"))).exec_module(sys.modules[__name__])
