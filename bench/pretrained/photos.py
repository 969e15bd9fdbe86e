"""Photos through ResNet-18 on one core, in turns with timm: `python bench/pretrained/photos.py PROGRAM`.

Both decode, resize and encode 96 JPEGs of 500 x 375 pixels. Only hcddl's time includes its start. Fails above 1.2 of timm's time.
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import numpy as np
import timm
import torch
from PIL import Image

MODEL = "timm/resnet18.a1_in1k"
PHOTOS, BATCH, TURNS = 96, 8, 3


def main(program: str, folder: Path) -> None:
    """Prints each turn, and the median ratio."""
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
    torch.set_num_threads(1)
    files = [folder / f"photos/{number % 2}/{number}.jpg" for number in range(PHOTOS)]
    for number, file in enumerate(files):
        file.parent.mkdir(parents=True, exist_ok=True)
        pixels = np.random.default_rng(number).integers(0, 255, (40, 50, 3), dtype=np.uint8)
        Image.fromarray(pixels).resize((500, 375)).save(file, quality=90)

    def run(words: str) -> None:
        subprocess.run([program, *words.split()], cwd=folder, check=True, capture_output=True)

    run(f"init --data photos --model {MODEL}")
    run("sim scenario.yml --out run --set training.rounds=1 --set dataset.limit_train=8 --set dataset.limit_test=2")
    model = timm.create_model(f"hf_hub:{MODEL}", pretrained=True).eval()
    untyped: Any = timm.data
    transform = untyped.create_transform(**untyped.resolve_model_data_config(model))
    ratios = []
    for _ in range(TURNS):
        start = time.perf_counter()
        run("predict run photos")
        ours = time.perf_counter() - start
        with torch.inference_mode():
            for first in range(0, PHOTOS, BATCH):
                model(torch.stack([transform(Image.open(file)) for file in files[first : first + BATCH]]))
        theirs = time.perf_counter() - start - ours
        print(f"hcddl {ours:.2f} s, timm {theirs:.2f} s", flush=True)
        ratios.append(ours / theirs)
    print(f"median ratio {statistics.median(ratios):.2f}")
    sys.exit(statistics.median(ratios) > 1.2)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(str(Path(sys.argv[1]).resolve()), Path(temporary))
