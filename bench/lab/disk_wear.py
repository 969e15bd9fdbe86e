"""Measures what a hub and its sites write to their block devices, in a run whose rounds take five minutes.

Fails above 250 MB a day, or if a firewall that forgets idle connections has delayed a round.
"""

import sys
import time

from services import HUB, SITES, Services, wait_until

WARM_UP_S = 240
MEASURED_S = 900
MB_PER_DAY_MAX = 250


def written(lab: Services, host: str) -> int:
    lab.on(host, "sync -f .")
    lab.do("written", host)
    return int((lab.out / "log.txt").read_text().split()[-1])


def main() -> None:
    lab = Services(__doc__)
    with lab.running():
        lab.start("run", "300s", 4)
        time.sleep(WARM_UP_S)
        before = {host: written(lab, host) for host in [HUB, *SITES]}
        time.sleep(MEASURED_S)
        rates = {host: (written(lab, host) - before[host]) / 1e6 * 86_400 / MEASURED_S for host in before}
        for host, rate in rates.items():
            print(f"{SITES.get(host, 'hub')}: {rate:.0f} MB a day", flush=True)
        wait_until(lambda: not lab.units(HUB), 90)
    sys.exit(max(rates.values()) > MB_PER_DAY_MAX)


if __name__ == "__main__":
    main()
