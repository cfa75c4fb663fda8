"""Three hosts in network namespaces, behind a router that can mistreat one of them.

The calling process is the router and the clients' host, so faults affect only the traffic between
members. It must run in user, network and mount namespaces of its own.
"""

import contextlib
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

MEMBERS = (1, 2, 3)
PEER_PORT = 2380
Process = subprocess.Popen[bytes]
Fault = Callable[[int, Process], contextlib.AbstractContextManager[None]]


def host(member: int) -> str:
    return f"192.0.2.{16 * member + 2}"


def inside(member: int) -> list[str]:
    """The prefix that runs a command on that host."""
    return ["nsenter", f"--net=/run/netns/n{member}"]


def run(*commands: str) -> None:
    for command in commands:
        subprocess.run(command.split(), check=True)


def create() -> None:
    run("mount -t tmpfs none /run", "ip link set lo up")
    with open("/proc/sys/net/ipv4/ip_forward", "w") as forwarding:
        forwarding.write("1")
    for n in MEMBERS:
        router = f"192.0.2.{16 * n + 1}"
        run(f"ip netns add n{n}", f"ip link add v{n} type veth peer name eth netns n{n}",
            f"ip addr add {router}/28 dev v{n}", f"ip link set v{n} up",
            f"ip -n n{n} addr add {host(n)}/28 dev eth", f"ip -n n{n} link set eth up",
            f"ip -n n{n} link set lo up", f"ip -n n{n} route add default via {router}")
    run("nft add table ip t", "nft add chain ip t f { type filter hook forward priority 0 ; }")


@contextlib.contextmanager
def dropping(*matches: str) -> Iterator[None]:
    run(*(f"nft add rule ip t f {match} drop" for match in matches))
    try:
        yield
    finally:
        run("nft flush chain ip t f")


def both_ways(member: int, match: str) -> contextlib.AbstractContextManager[None]:
    return dropping(*(f"ip {side} {host(member)} {match}" for side in ("saddr", "daddr")))


def busiest_connection(member: int) -> contextlib.AbstractContextManager[None]:
    listing = subprocess.run([*inside(member), "ss", "-HtinO", "state", "established"], check=True,
                             capture_output=True, text=True).stdout
    peers = [host(other) for other in MEMBERS if other != member]
    rows = [line for line in listing.splitlines() if any(f"{peer}:" in line for peer in peers)]
    busiest = max(rows, key=lambda row: sum(
        map(int, re.findall(r"bytes_(?:sent|received):(\d+)", row))))
    own, other = re.findall(r"192\.0\.2\.\d+:(\d+)", busiest)[:2]
    return dropping(f"tcp sport {own} tcp dport {other}", f"tcp sport {other} tcp dport {own}")


@contextlib.contextmanager
def throttled(process: Process) -> Iterator[None]:
    done = threading.Event()

    def throttle() -> None:
        while not done.is_set():
            process.send_signal(signal.SIGSTOP)
            time.sleep(0.09)
            process.send_signal(signal.SIGCONT)
            time.sleep(0.01)

    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


FAULTS: dict[str, Fault] = {
    "mtu": lambda member, _: both_ways(member, "meta length > 1400"),
    "connection": lambda member, _: busiest_connection(member),
    "one-way": lambda member, _: dropping(f"ip saddr {host(member)} tcp dport {PEER_PORT}"),
    "loss": lambda member, _: both_ways(member, "numgen random mod 100 < 15"),
    "cpu": lambda _, process: throttled(process),
}
