#!/usr/bin/python3
"""manual.py OUTPUT VERSION: build the HTML manual with Sphinx and MyST, in the root of the work tree.

There are two books, each with its own navigation and search: docs/ and docs/internals/.
The pages are plain Markdown.  A book's navigation is taken from the lists in its README.md.

The exit code is 1 if Sphinx warns, if a page is in no list, if a link or a search term
has no target, or if a page would load anything from another host.
"""

import json
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from functools import partial
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from docutils import nodes
from sphinx.application import Sphinx
from sphinx.util.docutils import docutils_namespace

BOOKS = {"docs": "manual", "docs/internals": "internals"}

# The pages outside docs/, and their places in the result.
OTHER_PAGES = {
    "README.md": "overview.html",
    "CHANGELOG.md": "release-notes.html",
    "CONTRIBUTING.md": "internals/contributing.html",
}

SEARCH_TERMS = "docs/search-terms.txt"

LOCAL_LINK = re.compile(r"(!?)(\[[^\]]*\])\(([^):#]+)(#[^)]*)?\)")
LIST_ITEM = re.compile(r"( *)- \[(.*?)\]\((.*?)\)")

STYLE = """
.wy-side-nav-search { position: sticky; top: 0; }
.wy-menu-vertical a { scroll-margin-top: 12em; }
#search-results a { font-weight: bold; }
.wy-nav-content { max-width: 62em; }
.wy-table-responsive table td, .wy-table-responsive table th { white-space: normal; }
.rst-content table.docutils td { vertical-align: top; }
.rst-content .text-left { text-align: left; }
.rst-content .text-right { text-align: right; }
.rst-content code.literal { color: inherit; font-size: 85%; border: 0; padding: 0 2px; background: #0000000d; }
.rst-content p code.literal .pre { white-space: nowrap; }
.rst-content div[class^=highlight] pre { font-size: 13px; }
"""

SETTINGS: dict[str, object] = {
    "extensions": ["myst_parser", "sphinx_rtd_theme"],
    "myst_all_links_external": True,  # they can lead to the other book; see rewrite_links()
    "highlight_language": "none",
    "smartquotes": False,  # it would turn the hyphens of an option into a dash
    "html_theme": "sphinx_rtd_theme",
    "html_theme_options": {"navigation_depth": 3, "sticky_navigation": False},
    "html_static_path": ["_static"],
    "html_css_files": ["manual.css"],
    "html_copy_source": False,
    "html_show_copyright": False,
    "html_use_index": False,
}

# The phrases for each pair of HTML page and anchor.
Terms = dict[tuple[str, str], list[str]]


def place_of(file: str) -> str:
    """Return the path in the result for a file of the work tree."""
    if file in OTHER_PAGES:
        return OTHER_PAGES[file]
    if file.startswith("docs/") and file.endswith(".md"):
        return file.removeprefix("docs/").removesuffix(".md").replace("README", "index") + ".html"
    return f"files/{file}.txt"  # a browser would download other types instead of showing them


def target_of(page: str, link: str) -> str:
    """Return the file of the work tree to which a link in a page leads."""
    return os.path.normpath(Path(page).parent / link)


def link_to(page: str, file: str) -> str:
    """Return the link from a page to a file in the result."""
    return os.path.relpath(place_of(file), Path(place_of(page)).parent)


def write(path: Path, contents: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(contents)


def rewrite_links(page: str, source: Path, output: Path) -> str:
    """Return a page with the links of the result.  Copies its pictures to source, and its examples to output."""

    def rewrite(match: re.Match[str]) -> str:
        is_picture, text, link, anchor = match.groups("")
        file = target_of(page, link)
        if not os.path.isfile(file):
            sys.exit(f'{page}: link "{link}" has no target')
        if is_picture:
            write(source / file, Path(file).read_bytes())
            return f"!{text}(/{file})"
        if place_of(file).startswith("files/"):
            write(output / place_of(file), Path(file).read_bytes())
            anchor = ""
        return f"{text}({link_to(page, file)}{anchor})"

    return LOCAL_LINK.sub(rewrite, Path(page).read_text("utf-8"))


def read_navigation(index: str) -> dict[str, list[str]]:
    """Return the toctree directives for each page that has others below it in the lists of index."""
    trees: dict[tuple[str, str], list[str]] = {}
    caption = chapter = ""
    for line in Path(index).read_text("utf-8").splitlines():
        if line.startswith("## "):
            caption = f":caption: {line[3:]}\n"
        elif item := LIST_ITEM.match(line):
            indent, title, link = item.groups()
            page = target_of(index, link)
            chapter = chapter if indent else page
            entry = f"{title} </{link_to(index, page).removesuffix('.html')}>\n"
            trees.setdefault((chapter, "") if indent else (index, caption), []).append(entry)

    directives: dict[str, list[str]] = {}
    for (page, caption), entries in trees.items():
        directives.setdefault(page, []).append(f"\n```{{toctree}}\n:hidden:\n{caption}\n{''.join(entries)}```\n")
    return directives


def add_anchors(_app: Sphinx, document: nodes.document) -> None:
    """Give each heading the anchor that it has in Markdown.  That of docutils drops underscores and leading digits."""
    for section in document.findall(nodes.section):
        anchor = re.sub(r"[^\w -]", "", section[0].astext().lower()).replace(" ", "-")
        if anchor not in document.ids:
            section["ids"].append(anchor)
            document.ids[anchor] = section


def raise_navigation(_app: Sphinx, document: nodes.document) -> None:
    """Put the pages below a chapter beside its sections, not into the last one."""
    for tree in list(document.findall(nodes.compound)):
        tree.parent.remove(tree)
        document.next_node(nodes.section).append(tree)


def texts_of(node: nodes.Node) -> Iterator[str]:
    """Yield the paragraphs, commands and table rows of a section, without its subsections."""
    for child in node.children:
        if isinstance(child, nodes.row):
            yield " | ".join(cell.astext() for cell in child.children)
        elif isinstance(child, (nodes.paragraph, nodes.literal_block)):
            yield child.astext()
        elif not isinstance(child, (nodes.section, nodes.thead)):
            yield from texts_of(child)


def read_search_terms() -> Terms:
    """Return the phrases of SEARCH_TERMS for each pair of HTML page and anchor."""
    terms: Terms = {}
    page = ""
    for line in Path(SEARCH_TERMS).read_text("utf-8").splitlines():
        if line.endswith(".md"):
            page = place_of(target_of(SEARCH_TERMS, line))
        elif line.startswith("#"):
            anchor, phrases = line[1:].split(": ", 1)
            terms.setdefault((page, anchor), []).extend(phrases.split("; "))
    return terms


def sections_of(app: Sphinx, terms: Terms) -> Iterator[dict[str, object]]:
    """Yield what manual-search.js needs to know of each section of a book.  Removes the terms that it uses."""
    pages = {f"{name}.html": app.env.get_doctree(name) for name in sorted(app.env.found_docs)
             if name != "index" and "orphan" not in app.env.metadata[name]}
    labels: dict[tuple[str, str], set[str]] = {}
    for page, document in pages.items():
        for link in document.findall(nodes.reference):
            url = urlsplit(link.get("refuri", ""))
            target = target_of(page, url.path) if url.path else page
            labels.setdefault((target, url.fragment), set()).add(link.astext())

    for page, document in pages.items():
        top = document.next_node(nodes.section)
        for section in document.findall(nodes.section):
            anchors = [""] if section is top else section["ids"]
            yield {"url": f"{page}#{section['ids'][0]}", "page": top[0].astext(),
                   "heading": section[0].astext(), "texts": list(texts_of(section)),
                   "phrases": [phrase for anchor in anchors for phrase in terms.pop((page, anchor), ())],
                   "labels": sorted({label for anchor in anchors for label in labels.get((page, anchor), ())})}


def add_search(terms: Terms, app: Sphinx, name: str, *_: object) -> None:
    """Load manual-search.js in the search page, after Sphinx's scripts."""
    if name == "search":
        script = f"const SECTIONS = {json.dumps(list(sections_of(app, terms)))};\n"
        write(Path(app.outdir) / "_static/manual-sections.js", script.encode())
        write(Path(app.outdir) / "_static/manual-search.js", Path("scripts/manual-search.js").read_bytes())
        app.add_js_file("manual-sections.js", defer="defer")
        app.add_js_file("manual-search.js", defer="defer")


def build_book(directory: str, version: str, terms: Terms, source: Path, output: Path) -> bool:
    """Build one book, with source as an empty working directory.  Returns whether there was no warning."""
    index = f"{directory}/README.md"
    navigation = read_navigation(index)
    for page in [*map(str, Path("docs").rglob("*.md")), *OTHER_PAGES]:
        if place_of(page).startswith("internals/") != (directory == "docs/internals"):
            continue
        text = rewrite_links(page, source, output) + "".join(navigation.get(page, []))
        write((source / link_to(index, page)).with_suffix(".md"), text.encode())

    title = f"patroni_bgw {version} {BOOKS[directory]}"
    settings = SETTINGS | {"project": title, "html_title": title}
    write(source / "conf.py", "".join(f"{name} = {value!r}\n" for name, value in settings.items()).encode())
    write(source / "_static/manual.css", STYLE.encode())
    with docutils_namespace():
        app = Sphinx(str(source), str(source), str((output / place_of(index)).parent), str(source / ".doctrees"),
                     "html", status=None, warningiserror=True, keep_going=True)
        app.connect("doctree-read", add_anchors)
        app.connect("doctree-read", raise_navigation, priority=0)
        app.connect("html-page-context", partial(add_search, terms))
        app.build()
    return not app.statuscode


class Page(HTMLParser):
    """The anchors of an HTML file, and its links as pairs of tag and URL."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.links: set[tuple[str, str]] = set()
        self.feed(file.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.update(value or "" for name, value in attrs if name == "id")
        self.links.update((tag, value or "") for name, value in attrs if name in ("href", "src"))


def broken_links(output: Path) -> Iterator[str]:
    """Yield a message for each link that a reader without a network could not rely on."""
    pages = {str(file): Page(file) for file in output.rglob("*.html")}
    for file, page in sorted(pages.items()):
        for tag, link in sorted(page.links):
            url = urlsplit(link)
            target = target_of(file, unquote(url.path)) if url.path else file
            if url.scheme or url.netloc:
                if tag != "a":
                    yield f'{file}: "{link}" would be loaded from another host'
            elif not (url.fragment in pages[target].anchors if target in pages else os.path.isfile(target)):
                yield f'{file}: link "{link}" has no target'


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    output = Path(sys.argv[1]).resolve()
    terms = read_search_terms()
    problems = []
    for directory in BOOKS:
        with tempfile.TemporaryDirectory() as source:
            if not build_book(directory, sys.argv[2], terms, Path(source), output):
                problems.append(f"{directory}: Sphinx has reported warnings")
    problems += [f'{SEARCH_TERMS}: {page} has no section "{anchor}"' for page, anchor in terms]
    problems += broken_links(output)
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
