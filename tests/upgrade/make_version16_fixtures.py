"""Writes fixtures/version16.* with METASTORE, which must be 0.9.0 (`make upgrade-fixtures`)."""

import version16
from make_version10_fixtures import write_fixtures
from nodes import run_servers_in_the_future
from servers import end_on_signals

if __name__ == "__main__":
    end_on_signals()
    run_servers_in_the_future()
    write_fixtures(version16)
