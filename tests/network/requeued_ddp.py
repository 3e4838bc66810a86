"""A rank of slurm_ddp_test.sh: requeued_ddp.py ADDRESS KEYS FOLDER [STEP]. The job's first run stalls after STEP."""
import hashlib
import os
import signal
import sys
from pathlib import Path

import torch

import gossamer.torch

address, keys, folder, *stall = sys.argv[1:]
folder = Path(folder)
restarts = int(os.environ.get("SLURM_RESTART_COUNT", 0))
torch.manual_seed(0)
x = torch.randn(256, 16)
data = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(x, x[:, :4].argmax(1)), 8, shuffle=True)
net = torch.nn.Sequential(torch.nn.Linear(16, 32), torch.nn.BatchNorm1d(32), torch.nn.Tanh(), torch.nn.Linear(32, 4))
optimizer = torch.optim.Adam(net.parameters(), lr=0.01)
scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 3, 0.9)
config = {"security": {"key_file": f"{keys}/secret", "clients": f"{keys}/clients", "server_key": f"{keys}/server.pub"}}
saved = torch.load(folder / "checkpoint.pt") if (folder / "checkpoint.pt").exists() else None
ddp = gossamer.torch.DistributedDataParallel(net, address, [optimizer], [scheduler], config, checkpoint=saved)
first_step = ddp.steps
loader = gossamer.torch.DistributedLoader(data, ddp)
for _ in loader.epochs(5):
    for inputs, labels in loader:
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(ddp(inputs), labels).backward()
        optimizer.step()
        scheduler.step()
        if ddp.rank == 0 and ddp.steps % 10 == 0:
            torch.save(ddp.checkpoint(), folder / "new.pt")
            os.replace(folder / "new.pt", folder / "checkpoint.pt")
        if ddp.rank == 0 and not restarts and [str(ddp.steps)] == stall:
            (folder / "stalled").touch()
            signal.pause()
ddp.close()
model = hashlib.sha256(b"".join(tensor.numpy().tobytes() for tensor in net.state_dict().values())).hexdigest()
(folder / f"rank{ddp.rank}").write_text(f"steps {first_step} to {ddp.steps} of {ddp.world_size} ranks: {model}\n")
