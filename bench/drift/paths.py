"""The figures of `run` that need generated data or a downloaded model: `python3 bench/drift/paths.py PROGRAM FOLDER`.

Only the standard library is used. Each figure is a difference between two runs, so starting up is not in it.
"""

import json
import os
import random
import re
import struct
import subprocess
import sys
import zlib
from pathlib import Path
from typing import Any

PROGRAM = str(Path(sys.argv[1]).resolve())
SIMULATE = "sim --threads 1 --kernels avx2 --runner direct --quiet"


def run(words: str, *wrapper: str) -> int:
    """The peak bytes of a command, whatever the allocator would keep."""
    environment = {**os.environ, "MIMALLOC_PURGE_DELAY": "0", "MIMALLOC_ALLOW_THP": "0"}
    with Path("log").open("w") as log:
        process = subprocess.Popen([*wrapper, PROGRAM, *words.split()], env=environment, stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(Path("log").read_text())
    return 1024 * usage.ru_maxrss


def instructions(words: str) -> int:
    """Of all threads of a command."""
    run(words, "valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=counts")
    return int(re.findall(r"summary: (\d+)", Path("counts").read_text())[0])


def scenario(**keys: Any) -> str:
    """Writes one with a single worker and round, and returns its file."""
    Path("s.yml").write_text(json.dumps({"topology": "flat(1)", "training": {"rounds": 1, "batch_size": 1}} | keys))
    return "s.yml"


def table(rows: int) -> str:
    """A log of eight columns."""
    generator = random.Random(1)
    cells = [",".join(f"{generator.random():.3f}" for _ in range(8)) for _ in range(997)]
    with Path("t.csv").open("w") as file:
        file.write("ts,a,b,c,d,e,f,g,h\n")
        file.writelines(f"{1_700_000_000 + row},{cells[row % 997]}\n" for row in range(rows))
    return "t.csv"


def photos(count: int) -> str:
    """A folder of PNG files in two classes."""
    for number in range(count):
        pixels = b"".join(b"\0" + random.Random(number + row).randbytes(300) for row in range(100))
        chunks = [b"IHDR" + struct.pack(">2I5B", 100, 100, 8, 2, 0, 0, 0), b"IDAT" + zlib.compress(pixels), b"IEND"]
        framed = (struct.pack(">I", len(own) - 4) + own + struct.pack(">I", zlib.crc32(own)) for own in chunks)
        file = Path(f"photos{count}/{number % 2}/{number}.png")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(b"\x89PNG\r\n\x1a\n" + b"".join(framed))
    return f"photos{count}"


def table_bytes(rows: int) -> int:
    """With bins and a validation split, as `init` writes them."""
    data = {"name": "table", "train": table(rows), "target": "a", "skip": "ts", "bins": 16, "validation": 0.15}
    return run(f"{SIMULATE} {scenario(dataset=data, model='linear')}")


def server_bytes(width: int) -> int:
    """With Adam and a checkpoint at every chance."""
    model, tiers = {"name": "mlp", "hidden": [width] * 2}, {"global": {"optimizer": "adam"}}
    return run(f"{SIMULATE} {scenario(model=model, tiers=tiers)} --set training.rounds=3 --checkpoint-every 1ms")


def main() -> None:
    """Prints a line for each figure."""
    os.chdir(sys.argv[2])
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
    print(f"bytes per row of a table,{(table_bytes(300_000) - table_bytes(100_000)) // 200_000}")
    print(f"bytes per parameter with checkpoints,{(server_bytes(3000) - server_bytes(2000)) // 5_000_000}")
    counts = [instructions(f"init --force --data {table(rows)} --anomalies") for rows in (1000, 1_101_000)]
    print(f"instructions per row: init of a long log,{(counts[1] - counts[0]) // 1_100_000}")

    images = {"name": "folders", "directory": photos(10), "resize": [64, 64]}
    resnet = {"name": "pretrained", "from": "timm/resnet18.a1_in1k"}
    run(f"{SIMULATE} {scenario(dataset=images, model=resnet)} --out resnet")
    counts = [instructions(f"predict resnet {photos(count)}") for count in (1, 3)]
    print(f"instructions per photo,{(counts[1] - counts[0]) // 2}")

    Path("text.txt").write_text("one two three four five six seven\n" * 30)
    Path("prompt.txt").write_text("One, two,\n")
    text = {"name": "documents", "train": "text.txt", "length": 8, "limit_test": 1}
    smol = {"name": "pretrained", "from": "HuggingFaceTB/SmolLM2-135M-Instruct", "quantise": 8}
    run(f"{SIMULATE} {scenario(dataset=text, model=smol)} --out smol")
    counts = [instructions(f"predict smol prompt.txt --max-tokens {count}") for count in (1, 5)]
    print(f"instructions per token at 8 bits,{(counts[1] - counts[0]) // 4}")


if __name__ == "__main__":
    main()
