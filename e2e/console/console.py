"""The console as a user finds things in it: by role and label."""

import re

from harness import OUTPUT, ROOT
from playwright.sync_api import expect

AXE = ROOT / "broker/console/node_modules/axe-core/axe.min.js"


class Console:
    def __init__(self, context):
        self.errors = []
        self.allowed = []
        context.on("console", lambda entry: entry.type == "error" and self.errors.append(entry.text))
        context.on("weberror", lambda event: self.errors.append(str(event.error)))
        self.page = context.new_page()
        self.dialog = self.page.get_by_role("dialog")
        self.rows = self.page.locator("main tbody tr")
        self.detail = self.page.get_by_role("complementary", name="Message")
        self.body = self.detail.locator("pre")

    def allow_errors(self, pattern):
        """Chromium logs every failed request, including those that a test provokes."""
        self.allowed.append(pattern)

    def unexpected_errors(self):
        return [error for error in self.errors if not any(re.search(pattern, error) for pattern in self.allowed)]

    def open(self, broker, route="queues"):
        self.page.goto(f"{broker.console_url}#/{route}")

    def region(self, name):
        return self.page.get_by_role("region", name=name, exact=True)

    def button(self, name):
        return self.page.get_by_role("button", name=name, exact=True)

    def click(self, name):
        self.button(name).last.click()

    def follow(self, name):
        self.page.get_by_role("link", name=name).first.click()

    def field(self, label):
        return self.page.get_by_label(label, exact=True).last

    def confirm(self, verb):
        self.dialog.get_by_role("button", name=verb, exact=True).click()
        expect(self.dialog).to_have_count(0)

    def search(self, text):
        self.field("Search in messages").fill(text)
        self.click("Search")

    def find(self, text):
        self.field("Find a queue or message").fill(text)
        self.field("Find a queue or message").press("Enter")

    def show_manifest(self):
        self.region("Settings").get_by_text("Manifest", exact=True).click()

    def check_accessibility(self, name):
        """Runs axe-core on a dark phone and a light desktop, and leaves their screenshots."""
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(AXE.read_text())
        for theme, width in [("dark", 390), ("light", 1280)]:
            self.page.emulate_media(color_scheme=theme)
            self.page.set_viewport_size({"width": width, "height": 900})
            self.page.screenshot(path=OUTPUT / f"{name}-{theme}-{width}.png")
            violations = self.page.evaluate("axe.run({ resultTypes: ['violations'] }).then(run => run.violations)")
            findings = [
                (rule["id"], node["html"], node["failureSummary"]) for rule in violations for node in rule["nodes"]
            ]
            assert not findings, findings
            assert self.page.evaluate("document.documentElement.scrollWidth") == width

    def download(self, button):
        with self.page.expect_download() as download:
            self.click(button)
        return download.value.path().read_bytes()

    def shows(self, text):
        # The tooltip of a chart may have the same text, and is never visible.
        expect(self.page.get_by_text(text).filter(visible=True).first).to_be_visible()
