"""Random edits, commands, restarts, joins, repairs and restores leave one configuration.

After each step, all members must have the users and options that support/configuration_model.py
predicts. The run has SEEDS seeds from SEED, of STEPS steps each. A seed goes through ROUND in
random orders. The default of STEPS exceeds its length, so that run has every kind of step.
"""

import copy
import itertools
import os
import random
import re
import unittest

import servers
from support.configuration_model import (DEFAULT, NOT_IN_MULTI, ONLY_IN_FILES, STRICT, VALUES,
                                         Model, declared_users, parse_line, user_line)
from support.configured_clusters import OPERATOR, ConfiguredCluster, accepts

SEED = int(os.environ.get("SEED", 1))
SEEDS = int(os.environ.get("SEEDS", 1))
STEPS = int(os.environ.get("STEPS", 48))
SHOP = "shop"
SHOP_LINE = f"user {SHOP}"
IDS = (1, 2, 3, 4)


def cluster_options():
    """Those of the reference. Only a node that was given the text of requirepass shows it."""
    reference = (servers.ROOT / "docs/operating/options.md").read_text()
    names = re.findall(r"^\| `([\w-]+)` \|[^|]*\|[^|]*\| cluster\b", reference, re.M)
    return sorted(set(names) - {"requirepass"})


class Run:
    """One seed. Each step does the same to the cluster and to the model."""

    def __init__(self, case, cluster, seed):
        self.case, self.cluster, self.random = case, cluster, random.Random(seed)
        self.compared = cluster_options()
        # With few options, the steps often meet at the same one.
        self.names = (self.random.sample(sorted(VALUES.keys() - STRICT.keys()), 3)
                      + self.random.sample(sorted(STRICT), 2))
        self.passwords = {DEFAULT: [], SHOP: []}
        self.steps, self.backups, self.history = [], [], {number: [] for number in IDS}
        self.given = {}  # the requirepass that each member was last given
        self.working, self.withdrawn, self.asked = set(), set(), set()
        self.model = self.untouched = None

    def run(self, count):
        self.found()
        self.check()
        self.back_up()
        rounds = (self.random.sample(ROUND, len(ROUND)) for _ in itertools.count())
        for step in itertools.islice(itertools.chain.from_iterable(rounds), count):
            step(self)
            self.check()

    def note(self, text):
        self.steps.append(f"{len(self.steps) + 1:3}. {text}")

    def check(self):
        self.check_options()
        self.check_logins()
        self.check_users()

    def check_options(self):
        first, *others = (self.cluster.options(number, *self.compared)
                          for number in self.cluster.nodes)
        for other in others:
            self.case.assertEqual(other, first, "the members differ in an option")
        for name, allowed in self.model.options.items():
            self.case.assertIn(first[name], allowed, f"the model has another {name}")
            self.model.options[name] = {first.pop(name)}
        self.untouched = self.untouched or first
        self.case.assertEqual(first, self.untouched, "an option has changed that nobody has set")

    def check_logins(self):
        logins = [(DEFAULT, None), *((user, password) for user in self.passwords
                                     for password in self.passwords[user])]
        first, *others = ({(user, password) for user, password in logins
                           if accepts(node, password, user)}
                          for node in self.cluster.nodes.values())
        for other in others:
            self.case.assertEqual(other, first, "the members differ in a login")
        self.check_revivals(first)
        self.case.assertEqual(first, {(user, password) for user, password in logins
                                      if self.model.users[user].accepts(password)},
                              "the cluster (first) and the model (second) differ in a login")

    def check_revivals(self, working):
        """This needs no model: a login returns only in a step that names it."""
        if (DEFAULT, None) in working:
            working = {(user, password) for user, password in working
                       if user != DEFAULT or password is None}
        self.case.assertEqual((working & self.withdrawn) - self.asked, set(),
                              "a withdrawn login works again unasked")
        self.withdrawn = (self.withdrawn | self.working) - working
        self.working, self.asked = working, set()

    def check_users(self):
        users = {name: user for name, user in self.model.users.items() if user.exists}
        lists = [self.cluster.call(number, "ACL", "LIST") for number in self.cluster.nodes]
        for each in lists:
            self.case.assertEqual(each, lists[0], "the members differ in a user")
        self.case.assertEqual({line.split()[1] for line in lists[0]}, {OPERATOR, *users},
                              "the model has other users")
        for name, user in users.items():
            verdict = self.cluster.call(min(self.cluster.nodes), "ACL", "DRYRUN", name, "SET", 1, 1)
            self.case.assertEqual(verdict == "OK", user.writes, f"whether {name} may write")

    def member(self):
        return self.random.choice(sorted(self.cluster.nodes))

    def chance(self, share):
        return self.random.random() < share

    def password(self, user):
        """A new one, or one of the last few."""
        used = self.passwords[user]
        if not used or self.chance(0.5):
            used.append(f"{user}-{len(used) + 1}")
            return used[-1]
        return self.random.choice(used[-4:])

    def line(self):
        return user_line(self.password(SHOP), self.chance(0.85), self.chance(0.7))

    def option(self, without=()):
        name = self.random.choice([name for name in self.names if name not in without])
        return name, self.random.choice(VALUES[name])

    def foreign_file(self):
        file = dict(self.option() for _ in range(self.random.randrange(5)))
        if self.chance(0.7):
            file["requirepass"] = self.password(DEFAULT)
        if self.chance(0.7):
            file[SHOP_LINE] = self.line()
        return file

    def any_file(self):
        """A foreign file, or one that some member has or has had."""
        if self.chance(0.5):
            return self.foreign_file()
        return self.random.choice([file for files in self.history.values() for file in files])

    def has_started(self, number, file):
        self.given[number] = file.get("requirepass", "")
        if self.history[number][-1:] != [file]:
            self.history[number].append(file)

    def found(self):
        files = [self.foreign_file()] * 3
        if self.chance(0.5):
            line = self.line()
            files = [{name: line if name == SHOP_LINE else value
                      for name, value in self.foreign_file().items()} for _ in files]
        self.note(f"found with {files}")
        self.cluster.found(*files)
        self.model = Model([SHOP], files)
        for number, file in enumerate(files, 1):
            self.has_started(number, file)

    def deploy(self, what, number, file):
        old, file = self.model.files[number], dict(file)
        for name, user, password in logins_of(file):
            if file[name] == old.get(name):
                continue
            if password in self.model.users[user].unspecified:
                self.passwords[user].append(new := f"{user}-{len(self.passwords[user]) + 1}")
                file[name], password = file[name].replace(password, new), new
            self.asked.add((user, password))
        kill = self.chance(0.25)
        self.note(f"{what} on node {number}{' after kill -9' * kill}: {old} becomes {file}")
        self.cluster.restart(number, file, kill)
        self.model.edit(number, file)
        self.has_started(number, file)

    def edit(self, name, value):
        number = self.member()
        self.deploy("edit", number, {**self.model.files[number], name: value})

    def edit_requirepass(self):
        self.edit("requirepass", self.password(DEFAULT) if self.chance(0.9) else "")

    def edit_user_line(self):
        self.edit(SHOP_LINE, self.line())

    def edit_option(self):
        self.edit(*self.option())

    def remove_lines(self):
        number = self.member()
        self.deploy("remove lines", number, {name: value for name, value
                                             in self.model.files[number].items()
                                             if self.chance(0.4)})

    def roll_back_file(self):
        number = self.member()
        if len(self.history[number]) == 1 or self.chance(0.5):
            self.deploy("edit", number, self.foreign_file())
            self.check()
        self.deploy("roll back", number, self.history[number][-2:][0])

    def copy_file(self):
        self.deploy("copy a file", self.member(), self.model.files[self.member()])

    def restart(self, kill=False):
        number = self.member()
        self.note(f"{'kill -9 and ' * kill}restart node {number}")
        self.cluster.restart(number, kill=kill)
        self.has_started(number, self.model.files[number])

    def crash(self):
        self.restart(kill=True)

    def config_set(self, *pairs, in_multi=False):
        """The check follows at once, because the reply must wait for all members."""
        number, command = self.member(), ("CONFIG", "SET", *itertools.chain(*pairs))
        self.note(f"{command} on node {number}{' inside MULTI' * in_multi}")
        if in_multi:
            replies = self.cluster.pipeline(number, "MULTI", "SET probe 1", command, "EXEC")
            self.case.assertEqual(replies[-1], ["OK", "OK"])
        else:
            self.case.assertEqual(self.cluster.call(number, *command), "OK")
        for name, value in pairs:
            self.model.config_set(name, value)
            if name == "requirepass":
                self.given[number] = value
                self.asked.add((DEFAULT, value or None))

    def requirepass(self):
        return "requirepass", self.password(DEFAULT) if self.chance(0.75) else ""

    def set_requirepass(self):
        self.config_set(self.requirepass())

    def set_options(self):
        self.config_set(*dict(self.option(ONLY_IN_FILES) for _ in range(2)).items())

    def set_inside_multi(self):
        pairs = [self.option(ONLY_IN_FILES | NOT_IN_MULTI), self.requirepass()]
        self.config_set(*self.random.sample(pairs, self.random.randint(1, 2)), in_multi=True)

    def rewrite(self):
        number = self.member()
        self.note(f"CONFIG REWRITE on node {number}")
        self.cluster.call(number, "CONFIG", "REWRITE")
        saved, file = self.cluster.read(number), dict(self.model.files[number])
        for name, (default, *_) in VALUES.items():
            (value,) = self.model.options[name]
            if name not in ONLY_IN_FILES and (name in file or value != default):
                file[name] = value
        if self.given[number] or "requirepass" in file:
            file["requirepass"] = self.given[number]
        self.case.assertEqual({name: in_bytes(value) for name, value in saved.items()
                               if name in (*VALUES, "requirepass", SHOP_LINE)}, file,
                              "CONFIG REWRITE has saved something else")
        self.cluster.catch_up()
        self.model.adopt(number, file)
        self.history[number].append(file)

    def set_user(self, name, rules):
        number = self.member()
        self.note(f"ACL SETUSER {name} {' '.join(rules)} on node {number}")
        self.cluster.call(number, "ACL", "SETUSER", name, *rules)
        self.cluster.catch_up()
        self.model.set_user(name, rules)
        self.asked |= {(name, rule[1:]) for rule in rules if rule.startswith(">")}
        if "nopass" in rules:
            self.asked.add((name, None))
        if "on" in rules:
            self.asked |= {(name, password) for password in self.model.users[name].passwords}

    def password_rules(self, name):
        choices = [[f">{self.password(name)}"]]
        choices.append(["resetpass", *choices[0]])
        choices += [[f"<{password}"] for password in sorted(self.model.users[name].passwords)[:1]]
        return choices

    def change_default(self):
        self.set_user(DEFAULT, self.random.choice([*self.password_rules(DEFAULT), ["nopass"]]))

    def change_shop(self):
        if self.model.users[SHOP].exists:
            rules = self.random.choice([*self.password_rules(SHOP), ["on"], ["off"], ["+set"],
                                        ["-set"]])
        else:
            rules = user_line(self.password(SHOP)).split()
        self.set_user(SHOP, rules)

    def delete_shop(self):
        number = self.member()
        self.note(f"ACL DELUSER {SHOP} on node {number}")
        self.cluster.call(number, "ACL", "DELUSER", SHOP)
        self.cluster.catch_up()
        self.model.users[SHOP].delete()

    def adopt(self, what, start, number, file):
        self.note(f"{what} node {number} with {file}")
        start(number, file)
        self.model.adopt(number, file)
        self.has_started(number, file)

    def join(self):
        if len(self.cluster.nodes) == len(IDS):
            self.remove_member()
            self.check()
        self.adopt("add", self.cluster.join, min(IDS - self.cluster.nodes.keys()), self.any_file())

    def remove_member(self):
        if len(self.cluster.nodes) < len(IDS):
            self.join()
            self.check()
        number = self.member()
        self.note(f"remove node {number}")
        self.cluster.remove(number)
        self.model.remove(number)

    def replace(self):
        self.adopt("replace", self.cluster.replace, self.member(), self.any_file())

    def repair(self, when, repair):
        """An edit that the repair finds in the file waits for the operator's next start."""
        number = self.member()
        own = self.model.files[number]
        file = self.any_file() if self.chance(0.5) else own
        self.note(f"node {number} repairs itself {when} with {file}")
        if file != own:
            self.cluster.write(number, file)
        repair(number)
        self.has_started(number, file)
        if file != own:
            self.check()
            self.deploy("start after the repair", number, self.random.choice([own, file]))

    def repair_at_start(self):
        self.repair("at its start", self.cluster.repair_at_start)

    def repair_while_running(self):
        self.repair("after a scrub", self.cluster.repair_while_running)

    def back_up(self):
        self.note(f"take backup {len(self.backups)}")
        self.backups.append((self.cluster.back_up(self.member()), copy.deepcopy(self.model),
                             self.working))

    def restore(self):
        index = self.random.randrange(len(self.backups))
        path, model, working = self.backups[index]
        files = [self.model.files[self.member()] if self.chance(0.5) else self.any_file()
                 for _ in range(3)]
        self.note(f"restore backup {index} with {files}")
        self.cluster.restore(path, *files)
        self.model = model.restored(files)
        # A restore asks for the backup's logins. The model decides which of them the file ends.
        self.asked = working | {(user, password) for _, user, password in logins_of(files[0])}
        for number, file in enumerate(files, 1):
            self.has_started(number, file)


QUICK_KINDS = (Run.edit_requirepass, Run.edit_user_line, Run.edit_option, Run.remove_lines,
               Run.set_requirepass, Run.set_options, Run.set_inside_multi, Run.rewrite,
               Run.change_default, Run.change_shop)
ROUND = (*QUICK_KINDS, *QUICK_KINDS, Run.roll_back_file, Run.copy_file, Run.restart, Run.crash,
         Run.delete_shop, Run.join, Run.remove_member, Run.replace, Run.repair_at_start,
         Run.repair_while_running, Run.back_up, Run.restore)


def logins_of(file):
    """The name of each line that has a password, with the user and the password."""
    logins = [(f"user {user}", user, parse_line(line)[0])
              for user, line in declared_users(file).items()]
    if file.get("requirepass"):
        logins.append(("requirepass", DEFAULT, file["requirepass"]))
    return logins


def in_bytes(value):
    return re.sub(r"^(\d+)gb$", lambda size: str(int(size[1]) << 30), value)


class ConfigurationModelTest(unittest.TestCase):
    maxDiff = None

    def test_all_members_follow_the_model(self):
        self.assertLessEqual(set(VALUES), set(cluster_options()))
        print(f"SEED={SEED} SEEDS={SEEDS} STEPS={STEPS}", flush=True)
        for seed in range(SEED, SEED + SEEDS):
            with self.subTest(seed=seed), servers.Servers() as started:
                run = Run(self, ConfiguredCluster(started), seed)
                try:
                    run.run(STEPS)
                except Exception as error:
                    error.add_note("\n".join([f"SEED={seed} SEEDS=1 STEPS={STEPS} repeats this:",
                                              *run.steps]))
                    raise
                finally:
                    run.cluster.kill_all()


if __name__ == "__main__":
    servers.end_on_signals()
    unittest.main(verbosity=2)
