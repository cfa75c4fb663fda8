"""What the source says about state-machine versions, so that no test repeats it."""

import pathlib
import re
import subprocess

from servers import ROOT, metastore_binary


def newest_machine_version():
    headers = "".join(path.read_text() for path in ROOT.glob("src/engine/core/*_version*.h"))
    return max(map(int, re.findall(r"uint8_t k\w+ = (\d+);", headers)))


def commands_after(version):
    """A call of each command in the table that a cluster of this version must refuse."""
    program = pathlib.Path(metastore_binary()).with_name("reference")
    rows = map(str.split, subprocess.check_output([program, "versions"], text=True).splitlines())
    return [words for since, *words in rows if int(since) > version]
