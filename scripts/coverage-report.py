"""coverage-report.py LCOV LIST: print the coverage of each folder of the product.

The functions that never ran are written to LIST.  LCOV has the format of geninfo(1).
"""

import os
import sys
from collections import defaultdict
from dataclasses import dataclass, field


@dataclass
class Source:
    """Whether each line, and each function by its first line, has run.

    The functions that one macro generates, such as the accessors of records, count as one.
    """

    lines: dict[int, bool] = field(default_factory=dict)
    functions: dict[int, bool] = field(default_factory=dict)
    names: dict[int, str] = field(default_factory=dict)


def read_sources(path: str) -> dict[str, Source]:
    """Return the product's files by their path in the tree."""
    sources: dict[str, Source] = defaultdict(Source)
    source = Source()
    starts: dict[str, int] = {}

    with open(path, encoding="utf-8") as file:
        for line in file:
            kind, _, text = line.rstrip("\n").partition(":")
            first, _, second = text.partition(",")
            if kind == "SF":
                source = sources[os.path.relpath(text)]
            elif kind == "FN":
                starts[second] = int(first)
            elif kind == "FNDA":
                # An inline function has a copy, "FILE:NAME", in each file that uses it.
                start = starts[second]
                source.names[start] = second.rpartition(":")[2]
                source.functions[start] = source.functions.get(start, False) or first != "0"
            elif kind == "DA":
                source.lines[int(first)] = second != "0"
    return {name: sources[name] for name in sorted(sources) if name.startswith(("src/", "patroni_bgw.c"))}


def share(results: list[bool]) -> str:
    """Format how many of the results are true."""
    return f"{sum(results):6} of {len(results):6} {100 * sum(results) / max(len(results), 1):5.1f} %"


def print_row(title: str, sources: list[Source]) -> None:
    """Print the sums of the sources."""
    functions = [has_run for source in sources for has_run in source.functions.values()]
    lines = [has_run for source in sources for has_run in source.lines.values()]

    print(f"{title:16}{share(functions):>26}{share(lines):>28}")


def main(lcov: str, listing: str) -> None:
    """Print the table, and write the list."""
    sources = read_sources(lcov)
    folders: dict[str, list[Source]] = defaultdict(list)

    for name, source in sources.items():
        folders["/".join(name.split("/")[:2]) if "/" in name else "src/backend"].append(source)
    print(f"{'folder':16}{'functions':>26}{'lines':>28}")
    for folder in sorted(folders):
        print_row(folder, folders[folder])
    print_row("all", list(sources.values()))
    with open(listing, "w", encoding="utf-8") as file:
        for name, source in sources.items():
            for line, has_run in sorted(source.functions.items()):
                if not has_run:
                    print(f"{name}:{line}: {source.names[line]}", file=file)
    print(f"The functions that never ran are in {listing}.")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], sys.argv[2])
