"""Runs an unchanged Flower client: run() at a site, serve() at the server, simulate() for both."""

import importlib.util

if importlib.util.find_spec("flwr") is None:
    raise ModuleNotFoundError("gossamer.flower needs Flower; install it with: pip install flwr", name="flwr")

from .replies import AppError
from .runs import run, serve, simulate

__all__ = ["AppError", "run", "serve", "simulate"]
