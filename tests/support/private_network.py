"""Gives a test its own loopback interface, so that it can use the documented ports."""

import fcntl
import os
import socket
import struct
import subprocess
import sys

INSIDE = "METASTORE_TEST_PRIVATE_NETWORK"
SIOCSIFFLAGS = 0x8914
SIOCSIFADDR = 0x8916
IFF_UP = 1


def enter():
    """Restarts this program in a new network namespace. False if the system allows none."""
    if INSIDE in os.environ:
        with socket.socket() as control:
            fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        return True
    unshare = ["unshare", "--net"] + (["--map-root-user"] if os.geteuid() else [])
    if subprocess.run([*unshare, "true"], capture_output=True).returncode:
        return False
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})


def add_address(address):
    """Gives the private network a second address, which does not count as loopback."""
    assert INSIDE in os.environ
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFADDR, struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET,
                                                      socket.inet_aton(address)))


def is_free(port):
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True
