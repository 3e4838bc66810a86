"""LoRA on distilgpt2: each client is a character of Shakespeare's plays. Only the adapters travel."""

import argparse
import collections
import sys
from pathlib import Path

import peft
import torch
import transformers

import gossamer

BASE = "distilbert/distilgpt2"
CLIENTS, TOKENS = 8, 64


def speeches(file: Path) -> list[str]:
    """Returns the text of each of the characters who speak most."""
    if not file.is_file():
        sys.exit(f"{file} is missing; download the plays with: scripts/get_data.sh shakespeare {file.parent}")
    texts: dict[str, str] = collections.defaultdict(str)
    for speech in file.read_text(encoding="utf-8").split("\n\n"):
        texts[speech.partition(":")[0]] += speech + "\n\n"
    return sorted(texts.values(), key=len, reverse=True)[:CLIENTS]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="holds input.txt, the plays")
    parser.add_argument("keys", nargs="*", metavar="KEY=VALUE", help="such as run.rounds=20")
    args = parser.parse_args()
    texts = speeches(args.folder / "input.txt")
    tokenizer = transformers.AutoTokenizer.from_pretrained(BASE)
    pieces = [torch.tensor(tokenizer(text, verbose=False).input_ids).unfold(0, TOKENS, TOKENS) for text in texts]
    own, held_out = [rows[:-1] for rows in pieces], torch.stack([rows[-1] for rows in pieces])

    torch.manual_seed(0)
    # peft freezes the base model, and frozen tensors are never sent.
    net = peft.get_peft_model(transformers.AutoModelForCausalLM.from_pretrained(BASE),
                              peft.LoraConfig(r=8, lora_alpha=32, target_modules=["c_attn"], fan_in_fan_out=True))

    def train(work: gossamer.Work) -> None:
        work.load(net).train()
        optimizer = torch.optim.Adam([tensor for tensor in net.parameters() if tensor.requires_grad], lr=work.lr)
        rows = own[work.client]
        batches = rows[torch.randint(len(rows), (work.steps, 2))]
        total = 0.0
        for batch in batches:
            loss = net(batch, labels=batch).loss
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            total += loss.item()
        work.submit(net, metrics={"loss": total / len(batches)}, samples=2 * len(batches))

    @torch.no_grad()
    def test(model: torch.nn.Module) -> dict[str, float]:
        loss = model.eval()(held_out, labels=held_out).loss
        return {"loss": loss.item(), "perplexity": loss.exp().item()}

    print(f"perplexity before: {test(net)['perplexity']:.1f}")
    config = {"run.name": "lora", "run.rounds": 3, "cohort.size": 2, "client.lr": 0.003, "client.local_steps": 4}
    # workers=0 trains in this process, which saves a copy of the base model per worker.
    run = gossamer.simulate(train, net, examples=[len(rows) for rows in own], evaluate=test, workers=0,
                            config=[config, dict(key.partition("=")[::2] for key in args.keys)])
    print(run)
    last, size = run.records[-1], sum(tensor.nbytes for tensor in net.parameters())
    print(f"an upload has {last['bytes_up'] / last['clients'] / 1e6:.2f} MB, the model {size / 1e6:.0f} MB")
    print(f"perplexity after: {test(run.model)['perplexity']:.1f}")
    run.model.save_pretrained(str(run.folder / "adapter"))


if __name__ == "__main__":
    main()
