"""Scripts with less usual loops, whose traits `shape` lists. Two ranks have 4 batches in each of 3 epochs."""

import contextlib
import importlib
import itertools

import accelerate
import torch
import transformers
from torch import nn
from torch.utils import data

import gossamer.torch.accelerate
import gossamer.torch.transformers
from groups import batch, small_net
from trainer_scripts import EPOCHS, momentum


class Rows(data.Dataset):
    """Its targets depend on the epoch, and in a worker on the worker's seed."""

    def __init__(self, count=32, epoch=0):
        self.inputs, self.targets = batch(0, 0, count)
        self.epoch = epoch

    def set_epoch(self, epoch):
        self.epoch = epoch

    def __len__(self):
        return len(self.inputs)

    def __getitem__(self, number):
        shift = torch.rand(()) if data.get_worker_info() else self.epoch / 4
        return {"input_ids": self.inputs[number], "targets": self.targets[number] + shift, "number": number}


class Reversed(data.DataLoader):
    def __iter__(self):
        return reversed(list(super().__iter__()))


class Rotating(data.Sampler):
    generator, epoch = None, 0

    def set_epoch(self, epoch):
        self.epoch = epoch

    def __len__(self):
        return 32

    def __iter__(self):
        return iter(torch.arange(32).roll(3 * self.epoch).tolist())


def loader_of(shape, rows):
    weighted = data.WeightedRandomSampler(range(1, 33), 32, generator=torch.Generator().manual_seed(1))
    sampler = weighted if "weighted" in shape else Rotating() if "rotating" in shape else None
    return (Reversed if "subclass" in shape else data.DataLoader)(rows, 4, sampler=sampler,
                                                                  num_workers=int("workers" in shape))


def loss_of(net, rows):
    return nn.functional.mse_loss(net(rows["input_ids"]), rows["targets"]) / 4


def train_in_turn(shape, index, optimizers, backward):
    """The optimizer that is listed last steps first."""
    for optimizer in reversed(optimizers):
        if ("rare" if optimizer is optimizers[0] else "rare_last") in shape and index % 2:
            continue
        if "accumulates" not in shape:
            optimizer.zero_grad()
        for _ in range(1 + ("twice" in shape)):
            backward()
        if "accumulates" not in shape or index % 2:
            optimizer.step()
    if "accumulates" in shape and index % 2:
        for optimizer in optimizers:
            optimizer.zero_grad()


def shaped_lightning(run, shape=(), package="lightning.pytorch"):
    pl, environments = map(importlib.import_module, [package, f"{package}.plugins.environments"])

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.backbone, self.automatic_optimization, self.looked = small_net(), False, 0

        def train_dataloader(self):
            loader = loader_of(shape, Rows(32 + 8 * self.current_epoch * ("grows" in shape), self.current_epoch))
            return [loader, loader] if "zip" in shape else loader

        def configure_optimizers(self):
            return [momentum(self.backbone[0]), momentum(self.backbone[2])]

        def training_step(self, rows, index):
            run.before_batch(4 * self.current_epoch + index, rows["number"])
            train_in_turn(shape, index, self.optimizers(), lambda: self.manual_backward(loss_of(self.backbone, rows)))

        def on_train_epoch_end(self):
            if "looks" in shape:
                self.looked = len(list(self.trainer.train_dataloader))

        on_train_start = on_train_epoch_end

    pl.seed_everything(3, workers=True, verbose=False)
    model, ours = Module(), importlib.import_module(f"gossamer.torch.{package.partition('.')[0]}")
    strategy = (ours.GossamerStrategy(run.address, run.config) if run.address else
                pl.strategies.DDPStrategy(cluster_environment=environments.LightningEnvironment()))
    trainer = pl.Trainer(strategy=strategy, accelerator="cpu", devices=1 if run.address else 2, barebones=True,
                         max_epochs=5 if "reloads" in shape else EPOCHS,
                         reload_dataloaders_every_n_epochs=2 * ("reloads" in shape),
                         callbacks=[pl.callbacks.BackboneFinetuning()] * ("unfreezes" in shape))
    trainer.fit(model)
    return model, trainer.global_step, model.looked


class WithLoss(nn.Module):
    def __init__(self):
        super().__init__()
        self.net = small_net()

    def num_parameters(self, **_):
        return 10

    def forward(self, input_ids, targets, number):
        return {"loss": loss_of(self.net, {"input_ids": input_ids, "targets": targets})}


def shaped_trainer(run, shape=()):
    module = gossamer.torch.transformers if run.address else transformers

    class Trainer(module.Trainer):
        def training_step(self, model, rows, *arguments):
            run.before_batch(self.state.global_step, rows["number"])
            if "twice" in shape or "zip" in shape:
                super().training_step(model, next(second) if "zip" in shape else rows, *arguments)
            if "looks" in shape:
                with torch.no_grad():
                    next(iter(self.callback_handler.train_dataloader))
            return super().training_step(model, rows, *arguments)

    arguments = module.TrainingArguments(
        "output", use_cpu=True, per_device_train_batch_size=4, gradient_accumulation_steps=2, disable_tqdm=True,
        num_train_epochs=EPOCHS, save_strategy="no", include_num_input_tokens_seen="all",
        train_sampling_strategy="sequential")
    trainer = Trainer(WithLoss(), arguments, train_dataset=Rows(),
                      optimizer_cls_and_kwargs=(torch.optim.SGD, {"lr": 0.1, "momentum": 0.9}),
                      **{"address": run.address, "config": run.config} if run.address else {})
    second = itertools.cycle(trainer.accelerator.prepare(loader_of((), Rows())))
    if "looks" in shape:
        next(iter(trainer.get_train_dataloader()))
    trainer.train()
    return trainer.model, trainer.state.num_input_tokens_seen, trainer.state.total_flos


def shaped_accelerate(run, shape=()):
    accelerator = (gossamer.torch.accelerate.Accelerator(run.address, run.config, cpu=True) if run.address
                   else accelerate.Accelerator(cpu=True))
    net = small_net()
    body, head, training, second, *optimizers = accelerator.prepare(
        net[:2], net[2], loader_of(shape, Rows(8 if "one_batch" in shape else 32)), loader_of((), Rows()),
        momentum(net[0]), momentum(net[2]))
    endless = itertools.cycle(second)
    if "looks" in shape:
        next(iter(training))
    if "counts" in shape:
        list(training)
    for epoch in accelerator.epochs(EPOCHS) if run.address else range(EPOCHS):
        if "sets_epoch" in shape:
            training.set_epoch(epoch + 2)
        if "late" in shape and epoch == 1:
            if "ends" in shape and run.address:
                accelerator.end_training()
            optimizers = [accelerator.prepare(momentum(net))]
        for index, rows in enumerate(itertools.chain(training, second if "chain" in shape else ())):
            index = training.taken - 1 if run.address else index
            run.before_batch(4 * epoch + index, rows["number"])
            with torch.no_grad() if "no_grad" in shape else contextlib.nullcontext():
                if "zip" in shape and index % 2:
                    next(endless)
                if "draws" in shape or ("looks" in shape and index == 1):
                    next(iter(second))
            if "evaluates" in shape:
                list(second)
            train_in_turn(shape, index, optimizers,
                          lambda: accelerator.backward(loss_of(nn.Sequential(body, head), rows)))
        if "reads" in shape:
            list(training)
    accelerator.set_trigger()
    results = accelerator.check_trigger(), accelerator.reduce(torch.ones(()), "sum" if "sums" in shape else "mean")
    accelerator.end_training()
    return net, *map(float, results)
