"""The code blocks of the pages in docs/using."""

import re

from servers import ROOT


def blocks(page):
    return re.findall(r"^```\w*\n(.*?)^```", (ROOT / "docs/using" / page).read_text(), re.M | re.S)


def split(block, prompt):
    """The commands of a transcript, and its other lines."""
    lines = block.splitlines()
    return ([line.removeprefix(prompt) for line in lines if line.startswith(prompt)],
            [line for line in lines if not line.startswith(prompt)])
