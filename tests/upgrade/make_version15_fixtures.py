"""Writes fixtures/version15.* with METASTORE, which must be 0.8.0 (`make upgrade-fixtures`)."""

import version15
from make_version10_fixtures import write_fixtures
from nodes import run_servers_in_the_future
from servers import end_on_signals

if __name__ == "__main__":
    end_on_signals()
    run_servers_in_the_future()
    write_fixtures(version15)
