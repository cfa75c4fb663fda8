"""Stands in for a volume provisioner: it gives each new claim a volume."""

import threading


class Provisioner:
    def __init__(self, plane, make_volume):
        """`make_volume` takes the volume's name, and returns the fields that say where it is."""
        self.api, self.make_volume = plane.api, make_volume
        self.volumes = set()
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()

    def run(self):
        while not self.stopping.wait(0.5):
            for claim in self.api("GET", "/api/v1/persistentvolumeclaims")["items"]:
                self.provision(claim)

    def provision(self, claim):
        reference = {key: claim["metadata"][key] for key in ("name", "namespace", "uid")}
        name = "volume-" + reference["uid"]
        if name not in self.volumes:
            self.volumes.add(name)
            self.api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
                "capacity": claim["spec"]["resources"]["requests"], "claimRef": reference,
                "accessModes": claim["spec"]["accessModes"], **self.make_volume(name)}})
