#!/usr/bin/env python3
"""Data larger than memory, on generated files and with the configurations of gossamer init.

    experiments/bench/large_data.py PROGRAM [growth] [full] [crops] [cores] [centre] [--photos FOLDER]

growth: memory and start of two ranks, for a set and its tenfold. full: the same for 1.28 million pictures and an array
of 40 GB. crops: random resized crops per CPU second, beside torchvision. cores: such crops per second, on a rank with
one core and with two. centre: the classes of a pretrained ResNet-18, beside timm's transform. FOLDER has JPEGs in place
of generated ones; centre needs it. Needs torchvision and timm.
"""
import argparse
import contextlib
import csv
import os
import resource
import shutil
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

import numpy as np
import timm
import torch
from PIL import Image
from torchvision import io
from torchvision.transforms import v2

MEAN, DEVIATION = [0.485, 0.456, 0.406], [0.229, 0.224, 0.225]
NORMALISED = f"--data.mean {','.join(map(str, MEAN))} --data.deviation {','.join(map(str, DEVIATION))}"
MPIRUN = "mpirun --allow-run-as-root --oversubscribe --mca btl self,vader -n 2".split()
TURNS, BATCH, STEPS = 7, 32, 40


def gossamer(words: str) -> float:
    """Runs the program with these arguments, and returns its CPU seconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(["./gossamer", *words.split(), "-qq"], check=True, stdout=subprocess.DEVNULL)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def make_photos() -> list[Path]:
    """Writes JPEGs of noise at three scales, which are as large as ImageNet's (about 110 kB), and returns them."""
    random = np.random.default_rng(0)
    for i in range(100):
        layers = [Image.fromarray(random.integers(0, 256, (375 // step, 500 // step, 3), np.uint8)).resize((500, 375))
                  for step in (50, 6, 1)]
        pixels = np.average([np.asarray(layer) for layer in layers], 0, [5, 3, 2])
        Image.fromarray(pixels.astype(np.uint8)).save(f"{i}.jpg", quality=93)
    return sorted(Path().glob("*.jpg"))


def write_pictures(photos: list[Path], count: int, classes: int = 1000) -> str:
    name = f"{count}_pictures"
    for part, files in ("train", count), ("val", classes):
        for label in range(classes):
            os.makedirs(f"{name}/{part}/{label:04}")
        for i in range(files):
            os.link(photos[i % len(photos)], f"{name}/{part}/{i % classes:04}/{i:08}.jpg")
    return name


def write_tokens(count: int) -> str:
    os.mkdir(name := f"{count}_tokens")
    # Use few token ids, since the logits of a large vocabulary would dwarf the data's memory.
    text = np.arange(5000, dtype=np.uint16) % 256
    np.lib.format.open_memmap(f"{name}/train.npy", "w+", np.uint16, (count,))[:len(text)] = text
    np.save(f"{name}/val.npy", text)
    return name


def write_array(gigabytes: int) -> str:
    os.mkdir(name := f"{gigabytes}_GB_array")
    for part, count in ("train", gigabytes * 10**9 // (224 * 224 * 3) + 1), ("test", 200):
        np.lib.format.open_memmap(f"{name}/x_{part}.npy", "w+", np.uint8, (count, 224, 224, 3))
        np.save(f"{name}/y_{part}.npy", np.arange(count) % 10)
    return name


def print_memory_and_startup(data: str) -> None:
    """Prints peak memory and start-up time (until the metrics file opens) of the rank that needs more."""
    init_s = gossamer(f"init {data}")
    words = (f"./gossamer train {data}.ini --data.clients 2 --topology.name ring --algorithm.name sync_sgd "
             f"--client.local_steps 10 --run.rounds 1 --run.out {data}.run -qq")
    peak_kb = ticks = 0
    with subprocess.Popen([*MPIRUN, *words.split()], stdout=subprocess.DEVNULL) as job:
        while job.poll() is None:
            with contextlib.suppress(OSError, IndexError):  # a rank has ended
                for rank in Path(f"/proc/{job.pid}/task/{job.pid}/children").read_text().split():
                    status = Path(f"/proc/{rank}/status").read_text()
                    peak_kb = max(peak_kb, int(status.split("RssAnon:")[1].split()[0]))
                    if not Path(f"{data}.run/metrics.jsonl").exists():
                        ticks = max(ticks, sum(map(int, Path(f"/proc/{rank}/stat").read_text().split()[13:15])))
            time.sleep(0.005)
    if job.returncode != 0 or peak_kb == 0:
        raise RuntimeError(f"{data}: the job has failed, or /proc lists none of its ranks")
    print(f"{data}: {peak_kb * 1.024e-3:.0f} MB of anonymous memory per rank, "
          f"{ticks / os.sysconf('SC_CLK_TCK'):.1f} CPU s before the first step; init {init_s:.1f} CPU s", flush=True)


def export_pt2(module: torch.nn.Module, file: str) -> str:
    example = torch.zeros(2, 3, 224, 224)
    torch.export.save(torch.export.export(module, (example,), dynamic_shapes=[{0: torch.export.Dim.DYNAMIC}]), file)
    return file


def torchvision_crop_rate(files: list[Path], tuned: bool) -> float:
    """Returns crops per CPU second. Unless `tuned`, channels stay last, which slows Normalize. Pillow is slower yet."""
    crop = v2.Compose([v2.RandomResizedCrop(224), *[torch.Tensor.contiguous] * tuned, v2.RandomHorizontalFlip()])
    usual = v2.Compose([v2.ToDtype(torch.float32, scale=True), v2.Normalize(MEAN, DEVIATION, inplace=True)])
    mean, factor = 255 * torch.tensor(MEAN).view(3, 1, 1), 1 / (255 * torch.tensor(DEVIATION).view(3, 1, 1))
    batch = torch.empty(BATCH, 3, 224, 224)
    begin = time.process_time()
    for i in range(STEPS * BATCH):
        pixels = crop(io.decode_image(str(files[i % len(files)]), io.ImageReadMode.RGB))
        if tuned:
            batch[i % BATCH].copy_(pixels).sub_(mean).mul_(factor)
        else:
            batch[i % BATCH] = usual(pixels)
    return STEPS * BATCH / (time.process_time() - begin)


def write_cropping_config(photos: list[Path]) -> str:
    """Returns the configuration of a model that reads one pixel."""
    if os.path.exists("2000_pictures.ini"):
        return "2000_pictures.ini"
    data = write_pictures(photos, 2000, 10)
    module = torch.nn.Sequential(torch.nn.AvgPool2d(1, 224), torch.nn.Flatten(), torch.nn.Linear(3, 10))
    gossamer(f"init {data} --model.file {export_pt2(module, 'pixel.pt2')} {NORMALISED} --data.clients 1 --run.rounds 1 "
             f"--client.batch_size {BATCH} --client.random_resized_crop 0.08 --client.random_flip true")
    return f"{data}.ini"


def crops(photos: list[Path]) -> None:
    """Compares crops per CPU second with torchvision's. The time of a run of one step is subtracted."""
    config = write_cropping_config(photos)
    ratios: dict[str, list[float]] = {"usual": [], "tuned": []}
    for _ in range(TURNS):
        long, short = (gossamer(f"simulate {config} --client.local_steps {steps}") for steps in (STEPS + 1, 1))
        ours = STEPS * BATCH / (long - short)
        for name, turns in ratios.items():
            theirs = torchvision_crop_rate(photos, name == "tuned")
            turns.append(ours / theirs)
            print(f"pictures per CPU second: {ours:.0f}; {name} torchvision {theirs:.0f}", flush=True)
    for name, turns in ratios.items():
        print(f"ratio to {name} torchvision: {statistics.median(turns):.2f} ({min(turns):.2f} to {max(turns):.2f})")


def seconds_on_cores(config: str, count: int, steps: int) -> float:
    begin = time.monotonic()
    subprocess.run(f"mpirun --allow-run-as-root --mca btl self -n 1 --bind-to core --map-by slot:PE={count} ./gossamer "
                   f"train {config} --client.local_steps {steps} -qq".split(), check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - begin


def cores(photos: list[Path]) -> None:
    """Compares crops per second on one core and on two. The time of a run of one step is subtracted."""
    config, steps, ratios = write_cropping_config(photos), 3 * STEPS, []
    for _ in range(TURNS):
        one, two = (steps * BATCH / (seconds_on_cores(config, count, steps + 1) - seconds_on_cores(config, count, 1))
                    for count in (1, 2))
        ratios.append(two / one)
        print(f"pictures per second: {one:.0f} on one core, {two:.0f} on two", flush=True)
    print(f"ratio of two cores to one: {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")


def centre(photos: list[Path]) -> None:
    net = timm.create_model("resnet18.a1_in1k", pretrained=True).eval()
    recipe = timm.data.resolve_model_data_config(net)
    data = write_pictures(photos, 1000)
    gossamer(f"init {data} --model.file {export_pt2(net, 'resnet.pt2')} {NORMALISED} --data.clients 1 "
             f"--data.pictures.crop {recipe['crop_pct']} --server.evaluate never")
    gossamer(f"simulate {data}.ini --run.rounds 1 --client.local_steps 1 --client.lr 1e-30 --run.out unchanged")
    gossamer("predict --model unchanged/model.safetensors --model.file resnet.pt2 --input photos --out classes.csv")
    transform = timm.data.create_transform(**recipe)
    rows = list(csv.reader(Path("classes.csv").read_text().splitlines()))[1:]
    with torch.inference_mode():
        same = sum(int(label) == net(transform(Image.open(f"photos/{file}").convert("RGB"))[None]).argmax().item()
                   for label, _, file in rows)
    print(f"the class of timm's transform: {same} of {len(rows)} photos")


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=lambda name: Path(name).absolute())
    parser.add_argument("parts", nargs="+", choices=["growth", "full", "crops", "cores", "centre"])
    parser.add_argument("--photos", type=lambda name: Path(name).absolute())
    given = parser.parse_args()
    if "centre" in given.parts and not given.photos:
        parser.error("centre needs --photos")
    torch.set_num_threads(1)
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        os.symlink(given.program, "gossamer")
        photos = make_photos()
        if given.photos:
            os.mkdir("photos")
            photos = [Path(shutil.copy(file, "photos")) for file in sorted(given.photos.glob("*.[jJ][pP]*[gG]"))]
        print(f"JPEGs of {statistics.mean(file.stat().st_size for file in photos) / 1000:.0f} kB")
        if "growth" in given.parts:
            for data in (write_pictures(photos, 10_000), write_pictures(photos, 100_000),
                         write_tokens(10**8), write_tokens(10**9)):
                print_memory_and_startup(data)
        if "full" in given.parts:
            print_memory_and_startup(write_pictures(photos, 1_280_000))
            print_memory_and_startup(write_array(40))
        for part in crops, cores, centre:
            if part.__name__ in given.parts:
                part(photos)


if __name__ == "__main__":
    main()
