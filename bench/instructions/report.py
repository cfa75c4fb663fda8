"""Formats counts as a table, and as profiles. All figures are per command."""

from . import roles
from .count import Count

FIRST_LEVEL_MISSES = ("I1mr", "D1mr", "D1mw")
LAST_LEVEL_MISSES = ("ILmr", "DLmr", "DLmw")
MAX_FUNCTION_WIDTH = 150
MIN_SYSTEM_CALLS = 0.02


def line(name: str, cells: list[str]) -> str:
    return f"{name:<15}" + "".join(f"{cell:>9}" for cell in cells)


def heading(with_caches: bool, with_redis: bool) -> str:
    return line("load", ["total", *roles.ENTRIES, "allocs", "wake-ups", "syscalls",
                         *(["L1 miss", "LL miss"] if with_caches else []),
                         *(["Redis", "ratio"] if with_redis else [])])


def row(name: str, count: Count, with_caches: bool, redis: Count | None) -> str:
    costs = {"allocations": count.allocations, **count.entry_costs}
    cells = [f"{count.instructions:,}",
             *(f"{part / count.commands:,.0f}" for part in roles.by_role(count.graph).values()),
             *(f"{costs[unit]:.2f}" if unit in costs else "-"
               for unit in ("allocations", "wake-ups", "system calls"))]
    if with_caches:
        cells += [f"{count.per_command(*misses):.1f}"
                  for misses in (FIRST_LEVEL_MISSES, LAST_LEVEL_MISSES)]
    if redis:
        cells += [f"{redis.instructions:,}", f"{count.instructions / redis.instructions:.2f}"]
    return line(name, cells)


def profile(count: Count, functions: int) -> str:
    """The functions with the most instructions of their own, and how often each is called."""
    lines = []
    for function, instructions in count.graph.top(functions):
        calls = sum(count.graph.calls[function].values()) / count.commands
        lines.append(f"{instructions / count.commands:12.1f} {calls:7.2f} calls  "
                     + shorten(function))
    if count.before_flush:
        for function, total in count.before_flush.system_calls.most_common():
            if (calls := total / count.commands) >= MIN_SYSTEM_CALLS:
                lines.append(f"{calls:20.2f} system calls in {shorten(function)}")
    return "\n".join(lines) + "\n"


def shorten(function: str) -> str:
    for long, short in (
            ("std::__cxx11::basic_string<char, std::char_traits<char>, std::allocator<char> >",
             "string"),
            ("std::basic_string_view<char, std::char_traits<char> >", "string_view"),
            ("(anonymous namespace)::", ""), ("metastore::", "")):
        function = function.replace(long, short)
    return function[:MAX_FUNCTION_WIDTH]
