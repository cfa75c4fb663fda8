"""The sections of the results page, in order.

Each module has a TITLE, `run(setup)`, which returns figures that JSON can store, and
`render(figures, page)`, which must take every measured number from those figures.
"""

from typing import Any

from sections import (cpu, data_types, failover, features, idle_workers, latency, modules,
                      outliers, partition, restart, slow_disk, slow_sync, standby)

SECTIONS: dict[str, Any] = {
    "types": data_types, "slow-reads": slow_disk, "slow-sync": slow_sync, "cpu": cpu,
    "outliers": outliers, "latency": latency, "idle": idle_workers, "failover": failover,
    "partition": partition, "restart": restart, "features": features, "standby": standby,
    "modules": modules}
