"""Builds the site, and checks what a reader gets. It needs `tools/install_packages site`."""
import json
import os
import re
import subprocess
import unittest
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

import yaml

ROOT = Path(__file__).resolve().parents[2]
SITE = ROOT / "build/site"
REPOSITORY = "https://example.org/lockd"


class Page(HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.anchors, self.links, self.resources, self.open_tags = set(), [], [], []
        self.text = self.prose = ""
        self.feed(path.read_text("utf-8"))

    def handle_starttag(self, tag, attributes):
        values = dict(attributes)
        self.anchors.update((values.get("id"), values.get("name")))
        if target := values.get("href") or values.get("src"):
            (self.links if tag == "a" or values.get("rel") == "canonical" else self.resources).append(target)
        if tag in ("p", "li", "td", "code"):
            self.open_tags.append(tag)

    def handle_endtag(self, tag):
        if self.open_tags[-1:] == [tag]:
            self.open_tags.pop()

    def handle_data(self, data):
        self.text += data
        if self.open_tags and self.open_tags[-1] != "code":
            self.prose += data


def broken_links(pages):
    for path, page in pages.items():
        for link in page.links + page.resources:
            parts = urlsplit(link)
            target = (path.parent / unquote(parts.path)).resolve() if parts.path else path
            if parts.scheme or path.name == "404.html":  # Its links start at the root of the server.
                continue
            if not target.exists() or (parts.fragment and target in pages and unquote(parts.fragment) not in pages[target].anchors):
                yield f"{path.name}: {link}"


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subprocess.run(["mkdocs", "build", "--strict"], cwd=ROOT, env=os.environ | {"REPO_URL": REPOSITORY}, check=True)
        cls.pages = {path: Page(path) for path in SITE.rglob("*.html")}
        cls.manual = {path: page for path, page in cls.pages.items() if not path.is_relative_to(SITE / "cpp-reference")}

    def test_no_link_is_broken(self):
        self.assertEqual(list(broken_links(self.pages)), [])

    def test_a_missing_file_or_heading_is_noticed(self):
        page = Page(SITE / "index.html")
        page.links += ["nothing.html", "concepts.html#nothing"]
        self.assertEqual(list(broken_links({**self.pages, SITE / "index.html": page})),
                         ["index.html: nothing.html", "index.html: concepts.html#nothing"])

    def test_nothing_is_loaded_from_another_host(self):
        self.assertEqual([link for page in self.pages.values() for link in page.resources if urlsplit(link).netloc], [])
        self.assertEqual([path.name for path in ROOT.glob("docs/**/*.md") if "```mermaid" in path.read_text()], [],
                         "the theme would fetch a script for these diagrams")

    def test_every_page_is_in_the_navigation(self):
        navigation = str(yaml.load((ROOT / "mkdocs.yml").read_text(), yaml.BaseLoader)["nav"])
        names = [str(path.relative_to(ROOT / "docs")) for path in ROOT.glob("docs/**/*.md")]
        self.assertEqual([name for name in names if f"'{name}'" not in navigation], [])

    def test_no_list_table_link_or_code_block_is_shown_as_markdown(self):
        for path, page in self.manual.items():
            self.assertEqual(re.findall(r"(?m)^ *(?:- |\d+\. |\|).*|.*(?:```|\]\().*", page.prose), [], path)

    def test_the_downloads_link_to_the_releases_of_the_repository(self):
        self.assertIn(f"{REPOSITORY}/releases", self.pages[SITE / "install.html"].links)

    def test_the_home_page_leads_to_the_readme(self):
        self.assertIn("The lockd manual", self.pages[SITE / "index.html"].text)
        self.assertIn("overview.html", self.pages[SITE / "index.html"].links)
        self.assertIn("./tools/run", self.pages[SITE / "overview.html"].text)

    def test_the_theme_has_the_hooks_that_keep_prompts_and_output_from_being_copied(self):
        for name, pattern in (("data-md-copying", "assets/javascripts/bundle*.js"), ('class="gp"', "tutorial.html"),
                              ('class="go"', "tutorial.html")):
            self.assertTrue(any(name in path.read_text("utf-8") for path in SITE.glob(pattern)), name)

    def test_the_search_finds_a_flag_and_a_class(self):
        entries = json.loads((SITE / "search/search_index.json").read_text())["docs"]
        self.assertIn("reference/lockd.html", [entry["location"] for entry in entries if "--data-dir" in entry["text"]])
        self.assertIn("cpp.html#classes", [entry["location"] for entry in entries if "DistributedLock" in entry["text"]])

    def test_the_cpp_reference_has_the_comments_of_the_headers(self):
        for name, comment in (("distributed__lock_8h", "A DistributedLock is one hold"),  # at the top of a file
                              ("classlockd_1_1DistributedLock", "Releases the lock and leaves this object empty"),
                              ("structlockd_1_1AcquireResult", "set with kGranted"),  # after a member
                              ("lockd_8h", "Returns the version of the library")):
            self.assertIn(comment, self.pages[SITE / f"cpp-reference/{name}.html"].text)

    def test_functions_that_share_a_comment_all_have_it(self):
        text = self.pages[SITE / "cpp-reference/classlockd_1_1BlockingSession.html"].text
        self.assertGreaterEqual(text.count("These block for at most the operation timeout"), 3)


if __name__ == "__main__":
    unittest.main()
