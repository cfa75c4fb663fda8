"""Data directories, backups and log archives of release 0.5.0 open with all their state."""

import version11_fixtures_test as previous
import version12
from version10_fixtures_test import main


class Version12FixturesTest(previous.Version11FixturesTest):
    data = version12


if __name__ == "__main__":
    main()
