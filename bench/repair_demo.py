"""Flips a bit in a file of the leader while a client writes through each of three nodes.

Nobody restarts or repairs anything. These are the lines that the damaged node logs.
"""

import re

from driver import servers
from support.damage import Drill, damage_value
from support.waiting import leader_of

STEPS = re.compile(r"T([\d:.]+) \w ((?:this node is damaged|the state machine's database failed|"
                   r"transferring|restarting|this node serves no|receiving|replaced|serving R).*)")
WIDTH = 96


def show(drill: Drill, finder: str) -> None:
    leader = leader_of(drill.nodes)
    logged = leader.output.stat().st_size
    print(f"A {finder} finds the damage:", flush=True)
    drill.round([leader], finder, lambda node: damage_value(node, "table:77"))
    text = leader.output.read_bytes()[logged:].decode().replace(f"{leader.data}/", "")
    for time, message in STEPS.findall(text):
        print(f"  {time} {message if len(message) <= WIDTH else message[:WIDTH - 3] + '...'}")


def main() -> None:
    print(__doc__)
    with servers.Servers() as group, Drill(group).under_load() as drill:
        for finder in ("scrub", "read"):
            show(drill, finder)
    tally = drill.tally
    longest_s = max(max(pauses_s) for pauses_s in tally.pauses_s.values())
    print(f"\n{tally.repairs} repairs, {tally.operator_steps} operator steps. "
          f"{tally.acknowledged} writes acknowledged, {tally.lost} lost, {tally.wrong} wrong "
          f"replies. Longest pause on a good member: {longest_s:.2f} s.")


if __name__ == "__main__":
    servers.end_on_signals()
    main()
