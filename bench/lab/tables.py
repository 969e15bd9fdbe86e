"""Generated tables for sites."""

import csv
import random
from pathlib import Path

from hosts import Json

FEATURES = [f"x{index}" for index in range(32)]
CLASSES = [f"c{index}" for index in range(8)]


def write_sites(folder: Path, sites: int, rows: int) -> Json:
    """Writes overlapping Gaussian classes, in other proportions at each site. Returns the scenario's keys for them."""
    draw = random.Random(0)
    centres = {name: [draw.gauss(0, 0.5) for _ in FEATURES] for name in CLASSES}
    for site in range(sites):
        (folder / f"site{site}").mkdir(parents=True)
        weights = [6 if index % sites == site else 1 for index in range(len(CLASSES))]
        for part, count in ("train", rows), ("test", rows // 2):
            with (folder / f"site{site}/{part}.csv").open("w", newline="") as file:
                table = csv.writer(file)
                table.writerow([*FEATURES, "label"])
                for label in draw.choices(CLASSES, weights, k=count):
                    table.writerow([*(round(draw.gauss(mean, 1), 3) for mean in centres[label]), label])
    # Private training needs a schema that does not depend on the rows.
    schema = {"classes": CLASSES, "features": [{"name": name, "mean": 0, "std": 1} for name in FEATURES]}
    dataset = {"name": "table", "train": "train.csv", "test": "test.csv", "label": "label", "schema": schema}
    return {"sites": str(folder), "dataset": dataset}
