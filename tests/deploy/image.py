"""Builds deploy/Dockerfile with buildah, which needs no container runtime and pulls no image.

A minimal Debian from mmdebstrap takes the place of the base image.
"""

import shutil
import subprocess

import guest_files
from servers import ROOT
from support.programs import run

BASE = "docker.io/library/debian:12-slim"


class Store:
    """A directory of images, in the layout of podman's /var/lib/containers/storage."""

    def __init__(self, directory):
        self.directory = directory
        self.path = directory / "storage"
        self.buildah = ["buildah", "--root", self.path, "--runroot", directory / "run",
                        "--storage-driver", "overlay"]

    def add_base(self):
        container = run(*self.buildah, "from", "scratch").strip()
        run(*self.buildah, "add", "--quiet", container, guest_files.base_archive(), "/")
        run(*self.buildah, "config", "--env", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", container)
        run(*self.buildah, "commit", "--quiet", "--rm", "--format", "docker", container, BASE)

    def add_pause(self, name):
        """Makes the image that holds a pod's namespaces."""
        container = run(*self.buildah, "from", "scratch").strip()
        run(*self.buildah, "copy", "--quiet", container, guest_files.kernel() / "bin/busybox", "/")
        run(*self.buildah, "config", "--entrypoint", '["/busybox", "sleep", "inf"]', container)
        run(*self.buildah, "commit", "--quiet", "--rm", "--format", "docker", container, name)

    def export(self, image, archive):
        """Writes the file that `docker save` would."""
        run(*self.buildah, "push", "--quiet", image,
            f"docker-archive:{archive}:docker.io/library/{image}")

    def build(self, arguments, prebuilt=None):
        """Takes the arguments of `docker build`. A `prebuilt` server replaces the first stage."""
        stage = ["--build-context", f"build={self.unpacked_tarball(prebuilt)}"] if prebuilt else []
        # Only Docker's format has a HEALTHCHECK. buildah looks for Dockerfile.dockerignore itself
        # only in later versions.
        subprocess.run([*self.buildah, "build", "--isolation", "chroot", "--format", "docker",
                        "--pull-never", "--ignorefile", "deploy/Dockerfile.dockerignore", *stage,
                        *arguments], check=True, cwd=ROOT)

    def tag(self, image, *names):
        run(*self.buildah, "tag", image, *names)

    def unpacked_tarball(self, server):
        stage = self.directory / "stage"
        shutil.rmtree(stage, ignore_errors=True)
        (stage / "opt/metastore").mkdir(parents=True)
        run("packaging/make_dist.sh", server, stage, cwd=ROOT)
        run("tar", "-xzf", next(stage.glob("*.tar.gz")), "--strip-components=1", "-C",
            stage / "opt/metastore")
        return stage
