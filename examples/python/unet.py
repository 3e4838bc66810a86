"""A U-Net with the Dice loss finds discs among squares. Each of four sites has its own contrast and noise."""

import argparse

import torch
from torch import nn

import gossamer

SIDE = 32
SITES = [(1.0, 0.1), (0.5, 0.15), (1.5, 0.4), (0.8, 0.25)]  # contrast and noise


def draw(count: int, contrast: float, noise: float) -> tuple[torch.Tensor, torch.Tensor]:
    """Returns pictures with a disc and a square, and the masks of the discs."""
    def shape(norm: float) -> torch.Tensor:
        grid = torch.cartesian_prod(torch.arange(SIDE), torch.arange(SIDE))
        centres, radii = 6 + (SIDE - 12) * torch.rand(count, 1, 2), 3 + 3 * torch.rand(count, 1)
        return torch.lt(torch.linalg.vector_norm(grid - centres, norm, dim=2), radii).view(count, 1, SIDE, SIDE)

    discs, squares = shape(2), shape(float("inf"))
    return contrast * (discs | squares) + noise * torch.randn(discs.shape), discs.float()


def block(inputs: int, outputs: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, padding=1), nn.GroupNorm(4, outputs), nn.ReLU(),
                         nn.Conv2d(outputs, outputs, 3, padding=1), nn.GroupNorm(4, outputs), nn.ReLU())


class UNet(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.down = nn.ModuleList([block(1, 8), block(8, 16)])
        self.bottom = block(16, 32)
        self.up = nn.ModuleList([block(32 + 16, 16), block(16 + 8, 8)])
        self.head = nn.Conv2d(8, 1, 1)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        skips = []
        for layer in self.down:
            skips.append(layer(x))
            x = nn.functional.max_pool2d(skips[-1], 2)
        x = self.bottom(x)
        for layer in self.up:
            x = layer(torch.cat([nn.functional.interpolate(x, scale_factor=2), skips.pop()], dim=1))
        return torch.sigmoid(self.head(x))


def dice(found: torch.Tensor, masks: torch.Tensor) -> torch.Tensor:
    return ((2 * (found * masks).sum((1, 2, 3)) + 1) / ((found + masks).sum((1, 2, 3)) + 1)).mean()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("keys", nargs="*", metavar="KEY=VALUE", help="such as compression.up=int8")
    args = parser.parse_args()
    torch.manual_seed(0)
    own, held_out = [draw(128, *site) for site in SITES], [draw(32, *site) for site in SITES]
    net = UNet()

    def train(work: gossamer.Work) -> None:
        work.load(net)
        optimizer = torch.optim.Adam(net.parameters(), lr=work.lr)
        if "optimizer" in work.state:  # each site keeps Adam's moments
            optimizer.load_state_dict(work.state["optimizer"])
        pictures, masks = own[work.client]
        losses = []
        for batch in torch.split(torch.randperm(len(pictures)), 8):
            loss = 1 - dice(net(pictures[batch]), masks[batch])
            optimizer.zero_grad()
            loss.backward()  # type: ignore[no-untyped-call]
            optimizer.step()
            losses.append(loss.item())
        work.state["optimizer"] = optimizer.state_dict()
        work.submit(net, metrics={"loss": sum(losses) / len(losses)})

    @torch.no_grad()
    def test(work: gossamer.Work) -> dict[str, float]:
        pictures, masks = held_out[work.client]
        found = work.load(net)(pictures)
        return {"loss": 1 - dice(found, masks).item(), "dice": dice(found.round(), masks).item(),
                "examples": len(pictures)}

    config = {"run.name": "unet", "run.rounds": 12, "cohort.fraction": 1, "client.lr": 0.003,
              "server.evaluate": "clients"}
    run = gossamer.simulate(train, net, examples=[len(pictures) for pictures, _ in own], evaluate_client=test,
                            config=[config, dict(key.partition("=")[::2] for key in args.keys)])
    print(run.curve("dice"), run, sep="\n")


if __name__ == "__main__":
    main()
