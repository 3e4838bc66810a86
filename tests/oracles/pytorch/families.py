"""Tiny models of torchvision, timm and transformers, each written by gossamer.torch.save().

    PYTHONPATH=python python tests/oracles/pytorch/families.py build/release/gossamer [MODEL...]

A step without dropout, and the predictions after a step with it, equal PyTorch's; or save() names a difference.
"""
import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy
import timm
import torch
import transformers
from torchvision import models

import gossamer.torch
from pretrained import CLASSES, RATE, program_step

BATCH = 6
SHARE = 2e-3  # for the norm of the difference, as a share of the step's
BOUND = 1e-4  # for a probability
MOST_REFUSED = 2
SMALL = {"hidden_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2, "intermediate_size": 32}
TEXT = {"vocab_size": 30, "pad_token_id": 0, "bos_token_id": 1, "eos_token_id": 2}


def pictures(name="x", side=64):
    return {name: torch.randn(BATCH, 3, side, side)}


def tokens():
    mask = (torch.arange(7) < torch.randint(3, 8, (BATCH, 1))).long()
    return {"input_ids": torch.randint(3, 30, (BATCH, 7)) * mask, "attention_mask": mask}


def of_timm(name, **settings):
    return lambda: (timm.create_model(name, num_classes=CLASSES, **settings), pictures())


def of_transformers(name, inputs, **settings):
    kind = getattr(transformers, name)
    return lambda: (kind(kind.config_class(num_labels=CLASSES, **settings)), inputs())


def of_vision(make, **settings):
    return lambda: (make(num_classes=CLASSES, **settings), pictures())


def pixels():
    return pictures("pixel_values", 32)


def fcn(num_classes):
    body = models._utils.IntermediateLayerGetter(models.ResNet(models.resnet.BasicBlock, [1] * 4),
                                                 {"layer1": "aux", "layer2": "out"})
    head = models.segmentation.fcn.FCNHead
    return models.segmentation.FCN(body, head(128, num_classes), head(64, num_classes))


MODELS = {
    "resnet": of_vision(models.ResNet, block=models.resnet.BasicBlock, layers=[1] * 4),
    "densenet": of_vision(models.DenseNet, growth_rate=4, block_config=(2, 2), num_init_features=8, drop_rate=0.1),
    "squeezenet": of_vision(models.squeezenet1_1),
    "mobilenet_v3": of_vision(models.mobilenet_v3_small, width_mult=0.25),
    "vision_swin": of_vision(models.SwinTransformer, patch_size=[4, 4], embed_dim=8, depths=[2, 1], num_heads=[1, 2],
                             window_size=[4, 4]),
    "vision_vit": of_vision(models.VisionTransformer, image_size=64, patch_size=16, num_layers=2, num_heads=2,
                            hidden_dim=16, mlp_dim=32, dropout=0.1),
    "fcn": of_vision(fcn),
    "convnext": of_timm("test_convnext", drop_path_rate=0.1),
    "efficientnet": of_timm("test_efficientnet", drop_path_rate=0.1),
    "nfnet": of_timm("test_nfnet"),
    "deit": of_timm("deit_tiny_distilled_patch16_224", img_size=64, depth=2, embed_dim=24, drop_path_rate=0.1),
    "levit": of_timm("levit_128s", img_size=64, depth=(1, 1, 1)),
    "bert": of_transformers("BertForSequenceClassification", tokens, **SMALL, **TEXT),
    "gpt2": of_transformers("GPT2LMHeadModel", tokens, n_embd=16, n_layer=2, n_head=2, **TEXT),
    "llama": of_transformers("LlamaForSequenceClassification", tokens, num_key_value_heads=1, **SMALL, **TEXT),
    "bloom": of_transformers("BloomForSequenceClassification", tokens, hidden_size=16, n_head=2, **TEXT),
    "t5": of_transformers("T5ForConditionalGeneration", lambda: tokens() | {"decoder_input_ids": tokens()["input_ids"]},
                          d_model=16, d_kv=8, d_ff=32, num_layers=2, num_heads=2, **TEXT),
    "swin": of_transformers("SwinForImageClassification", pixels, image_size=32, embed_dim=8, depths=[2, 2],
                            num_heads=[1, 2], window_size=4),
    "segformer": of_transformers("SegformerForSemanticSegmentation", pixels, depths=[1] * 4, hidden_sizes=[8] * 4,
                                 num_attention_heads=[1] * 4, decoder_hidden_size=16),
    "beit": of_transformers("BeitForImageClassification", pixels, image_size=32, patch_size=8, **SMALL),
}


def logits_of(net, inputs):
    """With the classes last."""
    output = net(**inputs)
    logits = output.get("logits", output.get("out")) if isinstance(output, dict) else output
    return logits.movedim(1, -1) if logits.dim() == 4 else logits


def stop_dropout(net):
    for own in map(vars, net.modules()):
        own.update({name: 0.0 for name, value in own.items()
                    if type(value) is float and (name == "p" or "drop" in name)})


def gaps_of(program, name, folder):
    torch.manual_seed(1)
    net, inputs = MODELS[name]()
    for parameter in net.parameters():  # zeros would hide other gradients
        parameter.data += 0.02 * torch.randn_like(parameter)
    *shape, classes = logits_of(net, inputs).shape
    labels = torch.arange(numpy.prod(shape)).view(shape) % classes
    flags = [f"--data.classes={classes}", "--data.target=class" + "es" * (len(shape) > 1), "--run.overwrite=true"]

    gossamer.torch.save(net, **inputs, path=folder / "net.pt2")
    weights, test_loss = program_step(program, folder / "net.pt2", inputs, labels, *flags)
    net.load_state_dict(weights, strict=False)
    numpy.savez(folder / "new.npz", **inputs)
    subprocess.run([program, "predict", "--model=run/model.pt", "--input=new.npz", "--probabilities",
                    "--out=found.npy"], cwd=folder, check=True, stdout=subprocess.DEVNULL)
    logits, found = logits_of(net.eval(), inputs), torch.tensor(numpy.load(folder / "found.npy"))
    gap = max(((found if found.shape == logits.shape else found.movedim(1, -1)) - logits.softmax(-1)).abs().max(),
              abs(test_loss - torch.nn.functional.cross_entropy(logits.flatten(0, -2), labels.flatten())))

    stop_dropout(net.train())
    gossamer.torch.save(net, **inputs, path=folder / "net.pt2")
    weights, _ = program_step(program, folder / "net.pt2", inputs, labels, *flags)
    torch.nn.functional.cross_entropy(logits_of(net, inputs).flatten(0, -2), labels.flatten()).backward()
    torch.optim.SGD(net.parameters(), RATE).step()
    step = RATE * torch.stack([one.grad.norm() for one in net.parameters() if one.grad is not None]).norm()
    state = net.state_dict()
    distance = torch.stack([(values - state[key]).norm() for key, values in weights.items()]).norm()
    return float(distance / step), float(gap)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("models", nargs="*", default=list(MODELS), help=", ".join(MODELS))
    arguments, verdicts = parser.parse_args(), []
    for name in arguments.models:
        with tempfile.TemporaryDirectory() as folder:
            try:
                share, gap = gaps_of(arguments.program, name, Path(folder))
                verdict = "equal" if share <= SHARE and gap <= BOUND else "wrong"
                remark = f"{share:.2g} of the step, and {gap:.2g} in probabilities and test loss"
            except gossamer.UsageError as error:
                verdict, remark = "refused", error
            except (SystemExit, subprocess.CalledProcessError) as error:
                verdict, remark = "wrong", error
        verdicts.append(verdict)
        print(f"{name}: {verdict}: {remark}", flush=True)
    print(", ".join(f"{verdicts.count(verdict)} {verdict}" for verdict in ("equal", "refused", "wrong")))
    sys.exit("wrong" in verdicts or verdicts.count("refused") > MOST_REFUSED)


if __name__ == "__main__":
    main()
