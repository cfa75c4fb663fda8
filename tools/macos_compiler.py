#!/usr/bin/env python3
"""Stands in for a Mac's C++ compiler in `make macos-check`.

It compiles with clang and the headers of macOS that zig ships, and links with lld. Only libSystem
and libc++ exist as Mach-O here. The other libraries that a link names are left out, and every
symbol that is then missing must be one that Debian's build of them exports.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

TOOLS = Path(os.environ.get("MACOS_TOOLS", "build/macos-tools")).resolve()
ZIG, LLVM = TOOLS / "zig/ziglang", TOOLS / "llvm/bin"
VERSION = "15.0"
HEADERS = ["lib/libcxx/include", "lib/libcxxabi/include", "lib/include",
           "lib/libc/include/any-darwin-any"]
# zig has no __config_site. The annotations report what this version of macOS lacks.
LIBCXX = """ABI_VERSION=1 ABI_NAMESPACE=__1 HAS_THREADS=1 HAS_MONOTONIC_CLOCK HAS_TERMINAL
    HAS_MUSL_LIBC=0 HAS_VENDOR_AVAILABILITY_ANNOTATIONS=1 HAS_FILESYSTEM=1 HAS_RANDOM_DEVICE
    HAS_LOCALIZATION HAS_UNICODE HAS_WIDE_CHARACTERS PSTL_BACKEND_SERIAL
    HARDENING_MODE=_LIBCPP_HARDENING_MODE_NONE
    ASSERTION_SEMANTIC_DEFAULT=_LIBCPP_ASSERTION_SEMANTIC_IGNORE""".split()


def output(*command: object, text: str = "") -> list[str]:
    return subprocess.run(list(map(str, command)), input=text, text=True, check=True,
                          stdout=subprocess.PIPE).stdout.splitlines()


def compile_with(arguments: list[str]) -> None:
    # zig's <float.h> works only once: either for <cfloat>, or for the constants of <cmath>.
    os.execv(ZIG / "zig", [
        "zig", "clang", "--driver-mode=g++", "-target", f"arm64-apple-macos{VERSION}", "-nostdinc",
        "-nostdinc++", *(f"-isystem{ZIG / path}" for path in HEADERS),
        *(f"-D_LIBCPP_{setting}" for setting in LIBCXX), "-include", "float.h",
        "-DINFINITY=__builtin_inff()", '-DNAN=__builtin_nanf("")', *arguments])


def plain_names(symbols: list[str]) -> list[str]:
    """Without parameters and template arguments, which differ between the C++ libraries."""
    names = []
    for name in output(LLVM / "llvm-cxxfilt", "-n", text="\n".join(symbols) + "\n"):
        while name != (shorter := re.sub(r"<[^<>]*>|\[abi:\w+\]", "", name)):
            name = shorter
        name = name.partition("(")[0]
        names.append(name if " for " in name or "operator" in name else name.rpartition(" ")[2])
    return names


def exports_of(library: str) -> set[str]:
    for suffix, table in ("so", "--dynamic"), ("a", "--extern-only"):
        (path,) = output("g++", f"-print-file-name=lib{library}.{suffix}")
        if Path(path).is_absolute():
            lines = output(LLVM / "llvm-nm", "--quiet", "--defined-only", "-j", table, path)
            return set(plain_names([line.partition("@")[0] for line in lines]))
    sys.exit(f"Debian's lib{library} is not installed")


def link(arguments: list[str]) -> None:
    if refused := [word for word in arguments if word.startswith(("-Wl,", "-Xlinker", "-l:"))]:
        sys.exit(f"these options are for GNU's linker: {' '.join(refused)}")
    target = arguments[arguments.index("-o") + 1]
    output(LLVM / "ld64.lld", "-arch", "arm64", "-platform_version", "macos", VERSION, VERSION,
           "-undefined", "dynamic_lookup", "-o", target, TOOLS / "libSystem.tbd",
           TOOLS / "libcxx/lib/libc++.1.dylib",
           *(word for word in arguments if word.endswith((".o", ".a"))))
    missing = [line.split()[-4].removeprefix("_") for line in output(LLVM / "llvm-nm", "-m", target)
               if line.endswith("(dynamically looked up)")]
    libraries = {word[2:] for word in arguments if word.startswith("-l")} - {"m", "pthread", "dl"}
    exported = {name for library in libraries for name in exports_of(library)}
    if unknown := sorted(set(plain_names(missing)) - exported - {""}):
        os.remove(target)
        sys.exit(f"neither macOS nor a declared library exports: {', '.join(unknown)}")


if __name__ == "__main__":
    links = "-o" in sys.argv and not {"-c", "-E", "-MM"} & set(sys.argv)
    (link if links else compile_with)(sys.argv[1:])
