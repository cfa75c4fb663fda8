"""Runs metaStore's subcommands and other programs. Arguments may be of any type."""

import contextlib
import os
import pathlib
import subprocess

from servers import metastore_binary


def command_line(*args):
    return [metastore_binary(), *map(str, args)]


def open_files(pid):
    """What the descriptors of a process refer to, without those that it closes meanwhile."""
    targets = []
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(link))
    return targets


def cli(*args, timeout_s=600, merged=False, input=None, **options):
    """Returns the CompletedProcess, with texts. With `merged`, stdout has the errors too."""
    done = subprocess.run(command_line(*args), input=input, timeout=timeout_s, check=False,
                          stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT if merged else subprocess.PIPE, **options)
    done.stdout, done.stderr = done.stdout.decode(), (done.stderr or b"").decode()
    return done


def tool(*args, timeout_s=None, **options):
    """Returns the exit code and all that the subcommand printed."""
    done = cli(*args, timeout_s=timeout_s, **options)
    return done.returncode, done.stdout + done.stderr


def checked_tool(*args, code=0, **options):
    """Returns all that the subcommand printed, and fails if it exits with another code."""
    actual, output = tool(*args, **options)
    if actual != code:
        raise AssertionError(f"{args} exited with {actual} instead of {code}:\n{output}")
    return output


def spawn(case, command, **options):
    """Starts any program, which is killed when the test case ends."""
    process = case.enterContext(subprocess.Popen(command, **options))
    case.addCleanup(process.kill)
    return process


def run(*command, **options):
    """Returns the standard output of any program, which must succeed."""
    return subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE,
                          text=True, **options).stdout
