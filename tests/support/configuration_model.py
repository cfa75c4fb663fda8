"""Predicts a cluster's users and options from what an operator has done, by the manual's rules.

It knows nothing of the log or of single nodes' states: there is one set of users and one set of
options. Files are those of configured_clusters.py. It assumes that each step ends before the next
begins, and that a member has caught up before it stops.
"""

import copy
from dataclasses import dataclass, field

DEFAULT = "default"
# The values that the test gives to options, as CONFIG GET spells them, with the default first.
VALUES = {
    "maxmemory": ("0", "1073741824", "2147483648"),
    "maxmemory-policy": ("noeviction", "allkeys-lru", "volatile-ttl"),
    "once-retention": ("300", "400", "500"),
    "notify-keyspace-events": ("", "gE", "lK"),
    "timeout": ("0", "3600", "7200"),
    "hash-max-listpack-entries": ("512", "16", "32"),
    "sentinel-master-name": ("mymaster", "blue", "green"),
    "read-max-staleness": ("-1", "1000", "2000"),
    "protected-mode": ("yes", "no"),
    "http-commands": ("yes", "no"),
    "read-consistency": ("linearizable", "local"),
    "enable-debug-command": ("no", "yes", "local"),
}
STRICT = {"protected-mode": "yes", "http-commands": "no", "read-consistency": "linearizable",
          "enable-debug-command": "no"}
ONLY_IN_FILES = {"enable-debug-command"}
NOT_IN_MULTI = {"maxmemory", "maxmemory-policy", "once-retention"}


@dataclass
class User:
    on: bool = False
    nopass: bool = False
    passwords: set = field(default_factory=set)
    writes: bool = False
    revoked: set = field(default_factory=set)
    # The revoked passwords that an edit has removed, and that another edit may bring back.
    undoable: set = field(default_factory=set)
    # The revoked passwords for which the manual leaves open whether an edit brings them back.
    unspecified: set = field(default_factory=set)
    exists: bool = False

    def set_passwords(self, passwords, by_edit=False):
        removed = self.passwords - passwords
        self.revoked = (self.revoked | removed) - passwords
        self.undoable = (self.undoable | removed) - passwords if by_edit else set()
        self.unspecified = self.unspecified - passwords if by_edit else set()
        self.passwords, self.nopass = set(passwords), False

    def delete(self, by_edit=False):
        self.set_passwords(set(), by_edit)
        self.exists = self.on = self.writes = False

    def accepts(self, password):
        return self.on and (self.nopass or password in self.passwords)

    def takes_from_edit(self, password):
        return password not in self.revoked or password in self.undoable


def user_line(password, on=True, writes=True):
    return f"{'on' if on else 'off'} >{password} ~* +@read" + " +set" * writes


def parse_line(line):
    words = line.split()
    return words[1].removeprefix(">"), words[0] == "on", "+set" in words


def declared_users(file):
    return {name.removeprefix("user "): line for name, line in file.items()
            if name.startswith("user ")}


def configured(file, name):
    return file.get(name, VALUES[name][0])


class Model:
    """`files` has each member's file as of its last start by an operator, or CONFIG REWRITE."""

    def __init__(self, names, files):
        """Founders must agree on a user's line if they have one."""
        self.files = dict(enumerate(files, 1))
        self.users = {name: User() for name in names}
        passwords = {file["requirepass"] for file in files if file.get("requirepass")}
        self.users[DEFAULT] = User(True, not passwords, passwords, True, exists=True)
        for file in files:
            for name, line in declared_users(file).items():
                self._follow_line(name, line)
        # The values that each option may have, until the test has seen which one it has.
        self.options = {}
        # The lines of options in the files of clusters that this one was restored from.
        self.former_lines = set()
        for name, (default, *_) in VALUES.items():
            if any(configured(file, name) == STRICT.get(name) for file in files):
                self.options[name] = {STRICT[name]}
            else:
                self.options[name] = {file[name] for file in files if name in file} or {default}

    def edit(self, number, file):
        """A member restarts with this file."""
        old, self.files[number] = self.files[number], file
        for name in {*old, *file}:
            value = file.get(name)
            if value == old.get(name):
                continue
            if name == "requirepass":
                self._follow_requirepass(value)
            elif name.startswith("user "):
                self._follow_line(name.removeprefix("user "), value)
            elif name not in old and (name, value) in self.former_lines:
                # A former cluster's line that returns need not undo a CONFIG SET in the backup.
                self.options[name] = self.options[name] | {value}
            elif value is not None:
                self.options[name] = {value}
            elif (self.options[name] == {old[name]}
                  and all(other.get(name) != old[name] for other in self.files.values())):
                self.options[name] = {VALUES[name][0]}

    def adopt(self, number, file):
        """A node joins, replaces a member, or has saved the cluster's values."""
        self.files[number] = file

    def remove(self, number):
        del self.files[number]

    def config_set(self, name, value):
        if name == "requirepass":
            self.set_user(DEFAULT, ["resetpass", f">{value}"] if value else ["nopass"])
        else:
            self.options[name] = {value}

    def set_user(self, name, rules):
        user = self.users[name]
        user.exists = True
        for rule in rules:
            if rule in ("on", "off"):
                user.on = rule == "on"
                if not user.on:
                    user.undoable, user.unspecified = set(), set()
            elif rule in ("resetpass", "nopass"):
                user.set_passwords(set())
                user.nopass = rule == "nopass"
            elif rule.startswith(">"):
                user.set_passwords(user.passwords | {rule[1:]})
            elif rule.startswith("<"):
                user.set_passwords(user.passwords - {rule[1:]})
            elif rule in ("+set", "-set"):
                user.writes = rule == "+set"
            else:
                assert rule in ("~*", "+@read"), rule

    def restored(self, files):
        """The cluster after a backup of this one is restored by a node with the first file."""
        after, file = copy.deepcopy(self), files[0]
        after.files = dict(enumerate(files, 1))
        after.former_lines |= {(name, old[name]) for old in self.files.values() for name in old
                               if name in VALUES and name not in STRICT and name not in file}
        for name in VALUES:
            if STRICT.get(name) in (configured(file, name), *self.options[name]):
                after.options[name] = {STRICT[name]}
            elif name in file and all(old.get(name) != file[name] for old in self.files.values()):
                after.options[name] = {file[name]}
        if file.get("requirepass"):
            after._restore_password(after.users[DEFAULT], file["requirepass"])
        for name, line in declared_users(file).items():
            user, (password, on, writes) = after.users[name], parse_line(line)
            if user.exists:
                user.on, user.writes = user.on and on, user.writes and writes
            elif password in user.revoked:
                continue
            else:
                user.exists, user.on, user.writes = True, on, writes
            after._restore_password(user, password)
            user.unspecified |= user.undoable
        return after

    def _follow_requirepass(self, password):
        user = self.users[DEFAULT]
        if password and (user.nopass or user.takes_from_edit(password)):
            user.set_passwords({password}, by_edit=True)

    def _follow_line(self, name, line):
        user = self.users[name]
        if line is None:
            user.delete(by_edit=True)
            return
        password, on, writes = parse_line(line)
        if user.takes_from_edit(password):
            user.set_passwords({password}, by_edit=True)
            user.exists, user.on, user.writes = True, on, writes

    @staticmethod
    def _restore_password(user, password):
        if user.nopass or password not in user.revoked:
            user.set_passwords({password}, by_edit=True)
            user.unspecified |= user.undoable
