"""A real agent and a real Chromium for the browser tests. Everything runs in namespaces without a route out."""

import contextlib
import os
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import quote

from playwright.sync_api import Browser, ConsoleMessage, Locator, Page, expect, sync_playwright

REPOSITORY: Path = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(REPOSITORY / "Tests/Benchmarks"))

import agents  # noqa: E402

if "SERAI_UI_DIR" in os.environ:
    agents.ENVIRONMENT["SERAI_UI_DIR"] = os.environ["SERAI_UI_DIR"]

ORIGIN: str = f"http://127.0.0.1:{agents.PORT}"
# Long enough for a heavily loaded machine; nothing waits for it when all is well.
TIMEOUT_MILLISECONDS: int = 60_000


@contextlib.contextmanager
def chromium() -> Iterator[Browser]:
    """Debian's Chromium, without its background traffic."""
    with sync_playwright() as playwright:
        flags = ["--no-sandbox", "--disable-background-networking", "--disable-gpu"]
        with contextlib.closing(playwright.chromium.launch(executable_path="/usr/bin/chromium-headless-shell", args=flags)) as browser:
            yield browser


@contextlib.contextmanager
def serving(command: list[str | Path], port: int) -> Iterator[None]:
    """Runs a server for as long as the block lasts."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            if not agents.wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, 60):
                raise TimeoutError(f"{command[0]} does not listen on port {port}")
            yield
        finally:
            process.terminate()


def shell_job(name: str, script: str, kind: str = "service", count: int = 1) -> dict[str, Any]:
    """A job whose task runs a shell script, is never restarted, and is healthy as soon as it runs."""
    job = agents.busybox_job(name, ["sh", "-c", script], kind, count)
    group = job["TaskGroups"][0]
    group["RestartPolicy"] = {"Attempts": 0, "Mode": "fail"}
    group["ReschedulePolicy"] = {"Attempts": 0, "Unlimited": False}
    if kind == "service":
        group["Update"] = {"MinHealthyTime": 1_000_000, "MaxParallel": count}
    return job


class BrowserTest(unittest.TestCase):
    """One agent for each class, and a fresh browser profile for each test. A console error fails the test."""

    # Set before any test runs.
    browser: ClassVar[Browser]
    programs: ClassVar[Path]
    nginx: ClassVar[Path]
    oidc_provider: ClassVar[Path]

    configuration: ClassVar[str] = ""
    has_acls: ClassVar[bool] = False
    agent: ClassVar[agents.Agent]

    @classmethod
    def setUpClass(cls) -> None:
        expect.set_options(timeout=TIMEOUT_MILLISECONDS)
        cls.agent = cls.enterClassContext(agents.running_agent(cls.programs / "serai", cls.configuration, has_acls=cls.has_acls))

    def setUp(self) -> None:
        self.errors: list[str] = []
        self.expected_statuses: set[str] = set()
        self.context = self.browser.new_context(viewport={"width": 1280, "height": 800})
        self.context.set_default_timeout(TIMEOUT_MILLISECONDS)
        self.addCleanup(self.purge_jobs)
        self.addCleanup(self.context.close)
        self.page: Page = self.new_page()

    def tearDown(self) -> None:
        self.assertEqual(self.errors, [])

    def new_page(self) -> Page:
        page = self.context.new_page()
        page.on("console", self.note)
        page.on("pageerror", lambda error: self.errors.append(f"{error} {error.stack}"))
        return page

    def note(self, message: ConsoleMessage) -> None:
        failure = re.match(r"Failed to load resource: (?:.*status of (\d+)|(net))", message.text)
        if message.type == "error" and not (failure and (failure[1] or failure[2]) in self.expected_statuses):
            self.errors.append(f"{message.text} at {message.location['url']}")

    def expect_failures(self, *statuses: str) -> None:
        """Chromium logs every failed request. These HTTP statuses, or "net", are what this test provokes."""
        self.expected_statuses.update(statuses)

    def purge_jobs(self) -> None:
        for job in self.agent.call("GET", "/v1/jobs?namespace=*"):
            self.agent.call("DELETE", f"/v1/job/{quote(job['ID'], safe='')}?purge=true&namespace={job['Namespace']}")
        self.agent.require("all allocations are gone", lambda: not self.agent.call("GET", "/v1/allocations?namespace=*"))

    def visit(self, path: str, origin: str = ORIGIN) -> None:
        self.page.goto(f"{origin}/ui/{path}")

    def button(self, name: str) -> Locator:
        return self.page.get_by_role("button", name=name, exact=True)

    def link(self, name: str) -> Locator:
        return self.page.get_by_role("link", name=name, exact=True).first

    def act(self, name: str, values: dict[str, str | bool] | None = None) -> None:
        """Presses a button, fills in its dialog and confirms it."""
        self.button(name).first.click()
        dialog = self.page.get_by_role("dialog")
        for label, value in (values or {}).items():
            field = dialog.get_by_label(label, exact=True)
            field.set_checked(value) if isinstance(value, bool) else field.fill(value)
        dialog.locator("[type=submit]").click()
        expect(dialog).to_have_count(0)

    def see(self, text: str | re.Pattern[str], within: str = "main") -> None:
        expect(self.page.locator(within).first).to_contain_text(text)

    def allocations(self, job: str, status: str, count: int = 1) -> list[dict[str, Any]]:
        """Waits until the job has `count` allocations in `status`, and returns them."""

        def matching() -> list[dict[str, Any]]:
            return [each for each in self.agent.call("GET", f"/v1/job/{quote(job, safe='')}/allocations") if each["ClientStatus"] == status]

        self.agent.require(f"{count} allocations of {job} are {status}", lambda: len(matching()) == count, 60)
        return matching()

    def serai(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        environment = agents.ENVIRONMENT | {"NOMAD_TOKEN": agents.ROOT_TOKEN if self.has_acls else ""} | variables
        return subprocess.run([self.programs / "serai", *arguments], env=environment, capture_output=True, text=True, check=False)

    def folder(self) -> Path:
        return Path(self.enterContext(tempfile.TemporaryDirectory()))

    def type_in_terminal(self, line: str) -> None:
        self.button("Connect").click()
        self.page.locator(".xterm-helper-textarea").wait_for(state="attached")
        self.page.keyboard.type(line + "\n")
