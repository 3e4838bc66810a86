"""Three rounds on a random model equal FedAvg by hand, with the framework's own calls for getting and setting weights.

    PYTHONPATH=python GOSSAMER_LIBRARY=build/release/libgossamer.so python tests/oracles/frameworks/oracle.py all 1-30

Each model is simulated with 0 and with 2 workers, and served over loopback to sites on threads of this process. The
weights and outputs of `run.model`, of the model file in a new model, and of each site's model must agree within 1e-5.

An import takes longer than a run, so workers are forks of a process that has only imported the framework. For the
seeds 1, 31, 61 and so on, and with --fresh, they are new interpreters, as a user's are.
"""
import argparse
import collections
import importlib
import logging
import os
import shlex
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

sys.dont_write_bytecode = True
os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", TF_NUM_INTRAOP_THREADS="1", TF_CPP_MIN_LOG_LEVEL="3",
                  TF_NUM_INTEROP_THREADS="1", JAX_DISABLE_MOST_OPTIMIZATIONS="1", HF_HUB_OFFLINE="1",
                  JAX_PERSISTENT_CACHE_MIN_COMPILE_TIME_SECS="0", PYTHONDONTWRITEBYTECODE="1", CUDA_VISIBLE_DEVICES="")
sys.path.append(str(Path(__file__).resolve().parents[2] / "python"))  # the stand-in device

ON_DEVICE = {"ORACLE_STAND_IN": "1"}
FRAMEWORKS = {  # the module with the class Case, and its environment
    "pytorch": ("pytorch_cases", {}),
    "pytorch-device": ("pytorch_cases", ON_DEVICE),
    "lightning": ("lightning_cases", {}),
    "lightning-device": ("lightning_cases", ON_DEVICE),
    "opacus": ("opacus_cases", {}),
    "opacus-device": ("opacus_cases", ON_DEVICE),
    "transformers": ("transformers_cases", {}),
    "keras-torch": ("keras_cases", {"KERAS_BACKEND": "torch"}),
    "keras-jax": ("keras_cases", {"KERAS_BACKEND": "jax"}),
    "keras-tensorflow": ("keras_cases", {"KERAS_BACKEND": "tensorflow"}),
    "flax": ("flax_cases", {}),
    "scikit-learn": ("sklearn_cases", {}),
}
WAYS = ("workers=0", "workers=2", "sites")


def seeds_of(text):
    ranges = (part.split("-") for part in text.split(","))
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def repeating(framework, seed, names, fresh):
    variables = [f"{name}={os.environ[name]}" for name in ("PYTHONPATH", "GOSSAMER_LIBRARY") if name in os.environ]
    return shlex.join([*variables, sys.executable, os.path.abspath(__file__), framework, str(seed), "--ways",
                       ",".join(names), "--trace", *["--fresh"] * fresh])


def search(arguments, folder):
    """Returns whether any model has a finding."""
    module, variables = FRAMEWORKS[arguments.framework]
    os.environ.update(variables, JAX_COMPILATION_CACHE_DIR=str(folder / "compiled"),
                      GOSSAMER_STATE=str(folder / "states"))
    cases, ways = importlib.import_module(module), importlib.import_module("ways")
    logging.getLogger("gossamer").disabled = not arguments.trace  # findings have the reasons of failures
    features, wrong, largest = collections.Counter(), 0, 0.0
    with importlib.import_module("forked_python").ForkedPython(folder) as forked:
        for seed in arguments.seeds:
            case = cases.Case(seed)
            features.update(case.features)
            try:
                check = ways.Check(case, folder / str(seed))
            except Exception as error:
                error.add_note(f"by hand; repeat: {repeating(arguments.framework, seed, WAYS, False)}")
                raise
            python = sys.executable if arguments.fresh or seed % 30 == 1 else forked.path
            findings = {}
            for way in arguments.ways:
                try:
                    lines = check.served() if way == "sites" else check.simulated(int(way[-1]), python)
                except Exception as error:
                    lines = [traceback.format_exc() if arguments.trace else f"{type(error).__name__}: {error}"[:400]]
                if lines:
                    findings[way] = lines
            largest = max(largest, check.largest)
            if findings:
                wrong += 1
                print(f"{arguments.framework}, model {seed} ({', '.join(sorted(case.features))}):",
                      *(f"{way}: {line}" for way, lines in findings.items() for line in lines),
                      f"repeat: {repeating(arguments.framework, seed, findings, arguments.fresh)}",
                      sep="\n  ", flush=True)
    print(f"{arguments.framework}: {len(arguments.seeds)} models, {wrong} with findings, largest difference "
          f"{largest:.1e}, {sum(os.times()[:4]):.0f} CPU seconds;",
          ", ".join(f"{count} {name}" for name, count in sorted(features.items())), flush=True)
    return wrong > 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("framework", choices=["all", *FRAMEWORKS])
    parser.add_argument("seeds", type=seeds_of, help="such as 1-30 or 4,7")
    parser.add_argument("--ways", type=lambda text: text.split(","), default=WAYS, help=f"of {','.join(WAYS)}")
    parser.add_argument("--fresh", action="store_true", help="start each worker as a new interpreter")
    parser.add_argument("--trace", action="store_true", help="print tracebacks and the log")
    arguments = parser.parse_args()
    if not arguments.seeds or not set(arguments.ways) <= set(WAYS):
        parser.error(f"expected at least one seed, and ways of {','.join(WAYS)}")
    if arguments.framework == "all":  # Keras has one back end per process, and the stand-in changes PyTorch
        return any([subprocess.call([sys.executable, __file__, *(name if word == "all" else word
                                                                 for word in sys.argv[1:])]) for name in FRAMEWORKS])
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        return search(arguments, Path(folder))


if __name__ == "__main__":
    sys.exit(int(main()))
