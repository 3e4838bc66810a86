"""Bytes, test accuracy and milliseconds of exported picture models in ONNX Runtime, on one thread.

    python onnx_table.py --data data/mnist dense.onnx pruned.onnx int8.onnx

The files take turns, and a time is the median over the turns. It needs the packages numpy and onnxruntime.
"""

import argparse
import gzip
import json
import statistics
import time
from pathlib import Path

import numpy as np
import onnxruntime


def read_idx(folder: Path, name: str, header: int) -> np.ndarray:
    plain = folder / name
    content = plain.read_bytes() if plain.exists() else gzip.decompress((folder / f"{name}.gz").read_bytes())
    return np.frombuffer(content, np.uint8, offset=header)


def read_test_set(folder: Path) -> tuple[np.ndarray, np.ndarray]:
    """Returns one example per row, and the labels."""
    if (folder / "x_test.npy").exists():
        examples, labels = np.load(folder / "x_test.npy"), np.load(folder / "y_test.npy").reshape(-1)
    elif batch := next(folder.rglob("test_batch.bin"), None):
        records = np.fromfile(batch, np.uint8).reshape(-1, 3073)
        examples, labels = records[:, 1:], records[:, 0]
    else:
        examples, labels = read_idx(folder, "t10k-images-idx3-ubyte", 16), read_idx(folder, "t10k-labels-idx1-ubyte", 8)
    return examples.reshape(len(labels), -1), labels


class TimedOnnxModel:
    def __init__(self, file: Path, examples: np.ndarray) -> None:
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = options.inter_op_num_threads = 1
        self.file = file
        self.session = onnxruntime.InferenceSession(str(file), options, providers=["CPUExecutionProvider"])
        port, = self.session.get_inputs()
        if port.type == "tensor(float)":
            examples = examples.astype(np.float32) / (255 if examples.dtype == np.uint8 else 1)
        self.input, self.examples = port.name, np.ascontiguousarray(examples).reshape(-1, *port.shape[1:])
        self.milliseconds: list[float] = []

    def predict(self, first: int, count: int) -> np.ndarray:
        return self.session.run(["predicted_class"], {self.input: self.examples[first:first + count]})[0]

    def accuracy(self, labels: np.ndarray) -> float:
        classes = np.concatenate([self.predict(first, 100) for first in range(0, len(self.examples), 100)])
        return float(np.mean(classes == labels))

    def time_predictions(self, batch: int, calls: int) -> None:
        self.predict(0, batch)  # brings the weights back into the cache
        began = time.thread_time()
        for call in range(calls):
            self.predict(call * batch % (len(self.examples) - batch + 1), batch)
        self.milliseconds.append((time.thread_time() - began) * 1000 / calls)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("files", nargs="+", type=Path, help="ratios are to the first one")
    parser.add_argument("--data", type=Path, required=True,
                        help="a folder of MNIST's files, of CIFAR-10's, or with x_test.npy and y_test.npy")
    parser.add_argument("--batch", type=int, default=1, help="examples per call (default 1)")
    parser.add_argument("--turns", type=int, default=15, help="per file (default 15)")
    parser.add_argument("--calls", type=int, default=100, help="per turn (default 100)")
    parser.add_argument("--json", type=Path, help="write the rows there too")
    arguments = parser.parse_args()
    examples, labels = read_test_set(arguments.data)
    if not 1 <= arguments.batch <= len(labels) or min(arguments.turns, arguments.calls) < 1:
        parser.error(f"expected a --batch from 1 to {len(labels)}, and at least one turn and call")
    subjects = [TimedOnnxModel(file, examples) for file in arguments.files]
    for _ in range(arguments.turns):
        for subject in subjects:
            subject.time_predictions(arguments.batch, arguments.calls)

    print(f"ONNX Runtime {onnxruntime.__version__}, one thread, {arguments.batch} per call\n")
    print("| File | Bytes | Share | Test accuracy | ms per call | Speed-up |\n|---|---|---|---|---|---|")
    rows, first = [], subjects[0]
    for subject in subjects:
        size, accuracy = subject.file.stat().st_size, subject.accuracy(labels)
        median = statistics.median(subject.milliseconds)
        speed_up = statistics.median(one / own for one, own in zip(first.milliseconds, subject.milliseconds))
        print(f"| {subject.file} | {size:,} | {size / first.file.stat().st_size:.3f} | {accuracy:.2%} | {median:.4f} "
              f"| {speed_up:.2f} |")
        rows.append({"file": str(subject.file), "bytes": size, "test_accuracy": accuracy, "milliseconds": median,
                     "speed_up": speed_up})
    if arguments.json:
        arguments.json.write_text(json.dumps(rows, indent=1) + "\n")


if __name__ == "__main__":
    main()
