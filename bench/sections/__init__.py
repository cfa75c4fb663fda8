"""The sections of the benchmark, in order.

Each module has a TITLE, `run(setup)`, which returns figures that JSON can store, and
`render(figures, page)`, which must take every measured number from those figures. It may have
SIZES, which `--size` overrides. Instead of `run`, a long section may have `parts(setup)`, whose
figures are stored separately (see parts.py).
"""

from typing import Any

from sections import (applications, broad_queries, callers, commands, cpu, data_types,
                      every_feature, failover, features, fixed_rate, http_commands, idle_workers,
                      large_data, latency, majority, memory, modules, outliers, partition, prefixes,
                      queues, restart, shards, sick_members, slow_disk, slow_sync, standby, text,
                      vector_churn, vectors)

SECTIONS: dict[str, Any] = {
    "applications": applications, "callers": callers, "majority": majority, "types": data_types,
    "queues": queues, "commands": commands, "slow-reads": slow_disk,
    "memory": memory, "size": large_data, "slow-sync": slow_sync, "cpu": cpu,
    "outliers": outliers, "latency": latency, "fixed-rate": fixed_rate, "idle": idle_workers,
    "failover": failover, "partition": partition, "sick": sick_members, "restart": restart,
    "features": features, "prefixes": prefixes, "http": http_commands,
    "standby": standby, "shards": shards,
    "modules": modules, "broad": broad_queries, "text": text, "vectors": vectors,
    "churn": vector_churn, "interfaces": every_feature}
# These help a user to decide or to size a cluster, and each release measures them in one run.
PUBLISHED = ("applications", "callers", "majority", "types", "queues", "slow-reads", "memory",
             "latency", "fixed-rate", "failover", "partition", "restart")
