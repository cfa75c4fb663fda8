"""The parts of the section `interfaces`."""
