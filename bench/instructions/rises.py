"""How far the instructions of a load may exceed those of the previous release."""

from dataclasses import dataclass

from .budgets import TOLERANCE_PERCENT


@dataclass(frozen=True)
class Rise:
    percent: float
    gain: str  # what users get for it


# By load. Empty this when the previous release changes.
ACCEPTED: dict[str, Rise] = {
    "MULTI-single": Rise(3.5, "Each transaction is checked for whether it changes nothing or only "
                              "publishes, and then does not wait for a sync."),
}


def is_allowed(load: str, now: float, before: float) -> bool:
    rise = ACCEPTED.get(load)
    percent = rise.percent if rise and rise.gain else TOLERANCE_PERCENT
    return now <= before * (100 + percent) / 100
