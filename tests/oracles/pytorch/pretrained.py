"""One step of the program on a published network, exported and traced by the current PyTorch, equals PyTorch's step.

    python tests/oracles/pytorch/pretrained.py build/release/gossamer [NETWORK...]

It needs timm and transformers, and downloads ResNet-18 and DistilBERT. The networks keep their default attention.
"""
import argparse
import itertools
import json
import subprocess
import sys
import tempfile
import warnings
from pathlib import Path

import numpy
import safetensors.torch
import torch
from torch.jit._trace import trace

from reference import export, without_unchecked

RATE, BATCH, CLASSES = 0.01, 4, 3
BOUND = 1e-4  # for each weight
LARGE = 100  # above it the bound is relative: published variances reach 5,700, where floats are 5e-4 apart
SHARE = 1e-3  # for the norm of the difference, as a share of the step's


class Logits(torch.nn.Module):
    def __init__(self, net):
        super().__init__()
        self.net = net

    def forward(self, ids, mask):
        return self.net(input_ids=ids, attention_mask=mask).logits


def resnet18():
    import timm
    net = timm.create_model("resnet18.a1_in1k", pretrained=True, num_classes=CLASSES)
    return net, {"x": torch.randn(BATCH, 3, 64, 64)}


def vit():
    from torchvision import models
    net = models.vit_b_16(image_size=64, num_classes=CLASSES)
    torch.nn.init.normal_(net.heads.head.weight, std=0.02)  # zeros would hide all other gradients
    return net, {"x": torch.randn(BATCH, 3, 64, 64)}


def distilbert():
    import transformers
    name = "distilbert/distilbert-base-uncased"
    net = transformers.AutoModelForSequenceClassification.from_pretrained(
        name, num_labels=CLASSES, dropout=0.0, attention_dropout=0.0, seq_classif_dropout=0.0)
    texts = ["Thin threads.", "Four hospitals train one model and keep their data.", "Who waits for whom?", "No."]
    tokens = transformers.AutoTokenizer.from_pretrained(name)(texts, padding=True, return_tensors="pt")
    return Logits(net), {"ids": tokens["input_ids"], "mask": tokens["attention_mask"]}


NETWORKS = {make.__name__: make for make in (resnet18, vit, distilbert)}


def program_step(program, file, inputs, labels, *flags):
    """Returns the weights and the test loss."""
    folder = file.parent
    arrays = {f"{name}_{part}": values.numpy() for name, values in {**inputs, "y": labels}.items()
              for part in ("train", "test")}
    numpy.savez(folder / "data.npz", **arrays)
    done = subprocess.run(
        [program, "simulate", "-q", "--data.dataset=npy", "--data.path=data.npz", f"--data.inputs={','.join(inputs)}",
         "--data.clients=1", "--run.threads=1", "--run.rounds=1", "--client.batch_size=0", f"--client.lr={RATE}",
         f"--model.file={file.name}", "--run.out=run", *flags], cwd=folder, capture_output=True, text=True)
    # A warning about the module may mean that the fast layers have failed their trial.
    if done.returncode != 0 or "net.pt" in without_unchecked(done.stderr):
        raise SystemExit(f"exit code {done.returncode}: {done.stderr}")
    last = json.loads((folder / "run" / "metrics.jsonl").read_text().splitlines()[-1])
    return safetensors.torch.load_file(folder / "run" / "model.safetensors"), last["test_loss"]


def agrees(program, name, file):
    torch.manual_seed(1)
    net, inputs = NETWORKS[name]()
    labels = torch.arange(BATCH) % CLASSES
    before = {key: value.clone() for key, value in net.train().state_dict().items()}
    examples = tuple(values[:2] for values in inputs.values())
    if file.suffix == ".pt2":
        export(net, examples, file)
    else:
        traced = trace(net, examples, check_trace=False)
        net.load_state_dict(before)  # tracing has moved the statistics
        traced.save(str(file))
    found, test_loss = program_step(program, file, inputs, labels)
    torch.nn.functional.cross_entropy(net(*inputs.values()), labels).backward()
    torch.optim.SGD(net.parameters(), lr=RATE).step()
    expected = {key: value for key, value in net.state_dict().items() if value.is_floating_point()}
    gap = torch.stack([((found[key] - value).abs() / (value.abs() / LARGE).clamp(min=1)).max()
                       for key, value in expected.items()]).max()

    def distance(state):
        return torch.stack([(state[key] - expected[key]).norm() for key, _ in net.named_parameters()]).norm()

    share = distance(found) / distance(before)
    loss_gap = abs(test_loss - torch.nn.functional.cross_entropy(net.eval()(*inputs.values()), labels).item())
    print(f"{name}{file.suffix}: at most {gap:.2g} from PyTorch {torch.__version__}; the difference is {share:.2g} of "
          f"the step, and {loss_gap:.2g} in the test loss")
    return bool(gap <= BOUND and share <= SHARE and loss_gap <= BOUND)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("networks", nargs="*", default=list(NETWORKS), help=", ".join(NETWORKS))
    arguments = parser.parse_args()
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    results = []
    for name, file in itertools.product(arguments.networks, ("net.pt2", "net.pt")):
        with tempfile.TemporaryDirectory() as folder:
            results.append(agrees(arguments.program, name, Path(folder, file)))
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
