"""Hosts in network namespaces, so that the manual's addresses and ports work as they are written.

The calling process must be in a private network (support/private_network.py). It is the host of the
clients and of the load balancer, and a bridge connects it to the others.
"""

import contextlib
import os
import subprocess

from support.programs import run
from support.waiting import until

CLIENT_HOST = "10.0.0.9"
NOBODY = "02:00:00:00:00:ff"


class Host:
    def __init__(self, number):
        self.address, self.interface = f"10.0.0.{number}", f"host{number}"
        # The namespace lasts until this process reads the end of its input.
        self.holder = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE,
                                       start_new_session=True)
        namespace = f"/proc/{self.holder.pid}/ns/net"
        until(lambda: os.readlink(namespace) != os.readlink("/proc/self/ns/net"))
        self.prefix = ["nsenter", f"--net={namespace}"]
        ip(f"link add name {self.interface} master switch up type veth "
           f"peer name eth0 netns {self.holder.pid}")
        for line in (f"addr add {self.address}/24 dev eth0", "link set eth0 up", "link set lo up"):
            ip(line, self.prefix)


def ip(line, prefix=()):
    run(*prefix, "ip", *line.split())


@contextlib.contextmanager
def hosts(count):
    """Yields hosts with the addresses 10.0.0.1 and up."""
    ip("link add name switch address 02:00:00:00:00:09 up type bridge")
    ip(f"addr add {CLIENT_HOST}/24 dev switch")
    made = [Host(number) for number in range(1, count + 1)]
    try:
        yield made
    finally:
        for host in made:
            ip(f"link del {host.interface}")
            host.holder.communicate()
        ip("link del switch")


@contextlib.contextmanager
def cut_off(host, others):
    """Drops all packets between the host and the others. Clients still reach all of them."""
    pairs = [pair for other in others for pair in ((host, other), (other, host))]
    for source, target in pairs:
        ip(f"neigh replace {target.address} lladdr {NOBODY} dev eth0", source.prefix)
    try:
        yield
    finally:
        for source, target in pairs:
            ip(f"neigh del {target.address} dev eth0", source.prefix)
