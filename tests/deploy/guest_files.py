"""Builds what a guest boots from, out of Debian's packages, and keeps it in build/guest.

The first call of kernel(), base_archive() or debian_root() downloads packages, so make it before
entering a private network. Remove build/guest to get newer packages.
"""

import contextlib
import fcntl
import hashlib
import pathlib
import re
import shutil
import subprocess

from servers import ROOT
from support.programs import run

CACHE = ROOT / "build/guest"
RELEASE = "bookworm"
ROOT_PACKAGES = ("kmod", "busybox-static", "iproute2", "iptables", "catatonit")
BOOT_MODULES = ("virtio_pci", "virtio_blk", "virtio_net", "virtio_rng", "ext4", "xfs")


def cached(name, build):
    """Returns CACHE/name. If it is missing, `build` fills a directory that then gets this name."""
    CACHE.mkdir(parents=True, exist_ok=True)
    path, partial = CACHE / name, CACHE / f"{name}.partial"
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            print(f"building {path}", flush=True)
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(partial)
            partial.mkdir()
            build(partial)
            partial.rename(path)
    return path


def kernel():
    """A directory with Debian's cloud kernel, its modules and a static busybox."""
    def build(directory):
        package = re.search(r"Depends: (linux-image-\S+)",
                            run("apt-cache", "depends", "linux-image-cloud-amd64")).group(1)
        run("apt-get", "download", "-o", "APT::Sandbox::User=root", package, "busybox-static",
            cwd=directory)
        for archive in list(directory.glob("*.deb")):
            run("dpkg-deb", "--extract", archive, directory)
            archive.unlink()
        version = package.removeprefix("linux-image-")
        run("depmod", "--basedir", directory, version)
        (directory / f"boot/vmlinuz-{version}").rename(directory / "vmlinuz")
    return cached("kernel", build)


def bootstrap(target, packages=()):
    run("mmdebstrap", "--quiet", "--variant=minbase", "--dpkgopt=force-unsafe-io",
        *(f"--include={package}" for package in packages), RELEASE, target)


def base_archive():
    """A tar file of a minimal Debian, which can replace a base image."""
    return cached("base", lambda directory: bootstrap(directory / "base.tar")) / "base.tar"


def debian_root(packages=()):
    """A disk image of Debian with `packages`. The directory that it was made of is `.parent/root`,
    from which make_disk() can make a variant."""
    def build(directory):
        root = directory / "root"
        bootstrap(root, [*ROOT_PACKAGES, *packages])
        run("cp", "-a", kernel() / "lib/modules", root / "usr/lib/")
        make_disk(directory / "root.img", root)
    digest = hashlib.sha256(" ".join(sorted(packages)).encode()).hexdigest()
    return cached(f"root-{digest[:8]}", build) / "root.img"


def make_disk(image, directory, size="8G"):
    """Makes a sparse ext4 image with the contents of `directory`."""
    run("mke2fs", "-q", "-F", "-t", "ext4", "-O", "^has_journal", "-d", directory, image, size)
    return image


def with_libraries(program, path):
    """The `files` of make_initramfs() that let `program` run as `path`."""
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", program))
    return {path: program, **{library: library for library in libraries}}


def make_initramfs(archive, files=None):
    """Packs busybox, guest_init.sh, the drivers and `files`, a map of guest paths to ours."""
    version = next((kernel() / "lib/modules").iterdir()).name
    needed = run("modprobe", "--dirname", kernel(), "--set-version", version, "--show-depends",
                 "--all", "crc32c_generic", *BOOT_MODULES)
    modules = dict.fromkeys(re.findall(r"^insmod (\S+)", needed, re.M))
    contents = {"/init": pathlib.Path(__file__).with_name("guest_init.sh"),
                "/bin/busybox": kernel() / "bin/busybox",
                **{f"/modules/{order:02}.ko": module for order, module in enumerate(modules)},
                **(files or {})}
    tree = archive.with_suffix(".tree")
    for path, source in contents.items():
        target = tree / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
    names = "".join(f"{path.relative_to(tree)}\n" for path in sorted(tree.rglob("*")))
    with archive.open("wb") as output:
        subprocess.run([kernel() / "bin/busybox", "cpio", "-o", "-H", "newc"], check=True, cwd=tree,
                       input=names.encode(), stdout=output, stderr=subprocess.DEVNULL)
    shutil.rmtree(tree)
    return archive
