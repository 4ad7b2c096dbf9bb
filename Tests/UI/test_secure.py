"""The ways into the UI of a cluster that `setup cluster` has made: the proxy of `serai ui`, and the manual's nginx block."""

import contextlib
import http.client
import json
import os
import pty
import re
import shlex
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import ClassVar
from urllib.parse import urlsplit

from harness import REPOSITORY, TIMEOUT_MILLISECONDS, BrowserTest, agents, serving, shell_job
from playwright.sync_api import expect


class SecureClusterTests(BrowserTest):
    has_acls = True
    cluster: ClassVar[Path]
    variables: ClassVar[dict[str, str]]

    @classmethod
    def setUpClass(cls) -> None:
        expect.set_options(timeout=TIMEOUT_MILLISECONDS)
        cls.cluster = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "cluster"
        setup = [cls.programs / "serai", "setup", "cluster", "-in-place", "-output", cls.cluster]
        subprocess.run(setup, check=True, stdout=subprocess.DEVNULL)
        cls.variables = dict(re.findall(r"export (\w+)=(\S+)", (cls.cluster / "cli/env.sh").read_text()))
        tls = ssl.create_default_context(cafile=cls.variables["NOMAD_CACERT"])
        tls.load_cert_chain(cls.variables["NOMAD_CLIENT_CERT"], cls.variables["NOMAD_CLIENT_KEY"])
        configuration = re.sub(r"data_dir .*", "", (cls.cluster / "local/serai.hcl").read_text())
        cls.agent = cls.enterClassContext(agents.running_agent(cls.programs / "serai", configuration, has_acls=True, tls=tls))

    @contextlib.contextmanager
    def proxy(self, *arguments: str, **variables: str) -> Iterator[str]:
        """Runs a command at a terminal, and gives the URL that it prints."""
        environment = agents.ENVIRONMENT | self.variables | {"NOMAD_TOKEN": agents.ROOT_TOKEN} | variables
        ours, theirs = pty.openpty()
        command = [self.programs / "serai", *arguments]
        with open(ours) as screen, subprocess.Popen(command, env=environment, stdin=theirs, stdout=theirs, stderr=theirs) as process:
            os.close(theirs)
            try:
                yield next(line.split()[-1] for line in screen if "URL for web UI" in line)
            finally:
                process.terminate()

    def browser_program(self) -> tuple[str, Path]:
        """A value for BROWSER, and the file in which it leaves its URL."""
        folder = self.folder()
        (folder / "browser").write_text(f'#!/bin/sh\nprintf %s "$1" >{folder}/new && mv {folder}/new {folder}/opened\n')
        (folder / "browser").chmod(0o755)
        return str(folder / "browser"), folder / "opened"

    def status(self, url: str, path: str, **headers: str) -> int:
        with contextlib.closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)) as connection:
            connection.request("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
            return connection.getresponse().status

    def start_job(self) -> str:
        self.agent.register(shell_job("a/b", "touch /local/in; tail -f /local/in"))
        return self.allocations("a/b", "running")[0]["ID"]

    def use_everything(self, origin: str, allocation: str) -> None:
        """A WebSocket, a stream, a change and a blocking query."""
        self.visit(f"allocations/{allocation}/task/exec", origin)
        self.type_in_terminal("echo through-$((6*7)) | tee -a /local/in")
        self.see("through-42", ".xterm")
        self.link("Logs").click()
        self.see("through-42", ".log")
        self.serai("alloc", "exec", allocation, "/bin/busybox", "sh", "-c", "echo later >>/local/in", **self.variables)
        self.see("later", ".log")
        self.link("a/b").click()
        self.act("Scale", {"Count": "2"})
        self.see(self.allocations("a/b", "running", 2)[0]["ID"][:8])
        self.see(self.allocations("a/b", "running", 2)[1]["ID"][:8])

    def test_the_proxy_signs_in_also_through_a_forwarded_port(self):
        allocation = self.start_job()
        with self.proxy("ui", "-show-url", "-port", "8646", "a/b") as url:
            # Like `ssh -L`, it passes bytes on from another port.
            self.enterContext(serving(["busybox", "nc", "-ll", "-p", "9000", "-e", "busybox", "nc", "127.0.0.1", "8646"], 9000))
            self.page.goto(url.replace("127.0.0.1:8646", "localhost:9000"))
            self.see("a/b", ".heading")
            self.assertEqual(self.page.url, "http://localhost:9000/ui/jobs/a%2Fb@default")
            self.page.goto(url)
            self.see("a/b", ".heading")
            self.use_everything("http://127.0.0.1:8646", allocation)
            self.assertNotIn(agents.ROOT_TOKEN, json.dumps(self.context.storage_state()))
            self.page.close()

    def test_the_proxy_refuses_all_but_its_own_page(self):
        self.expect_failures("403", "404", "net")
        program, opened = self.browser_program()
        with self.proxy("ui", BROWSER=program) as printed:
            self.agent.require("the browser is started", opened.exists)
            url = opened.read_text()
            self.page.goto(url)
            self.see("Bootstrap Token", "body")
            key = self.page.evaluate("localStorage['serai.proxy']")
            (cookie,) = (f"{each['name']}={each['value']}" for each in self.context.cookies())
            own = {"X_Serai_Proxy_Key": key, "X_Nomad_Token": key}
            self.assertEqual(self.status(url, "/v1/jobs", **own), 200)
            self.assertEqual(self.status(url, "/v1/jobs", Host="rebound.test", **own), 403)
            self.assertEqual([self.status(url, path) for path in ("/ui/", "/v1/status/leader")], [403, 403])
            # The server of any other loopback port is sent the cookie.
            paths = ("/ui/", "/v1/status/leader", "/ui/../v1/status/leader")
            self.assertEqual([self.status(url, path, Cookie=cookie) for path in paths], [200, 403, 403])

            self.enterContext(serving([sys.executable, "-m", "http.server", "-b", "127.0.0.1", "-d", self.folder(), "8081"], 8081))
            self.page.goto("http://127.0.0.1:8081/")
            target = f"http://{urlsplit(url).netloc}/v1/status/leader?proxy_key={key}"
            with self.page.expect_response(target) as response:
                self.page.evaluate("url => fetch(url, {mode: 'no-cors', credentials: 'include'})", target)
            self.assertEqual(response.value.status, 403)

            # Somebody has read the link on the browser's command line.
            self.assertEqual(self.status(url, "/ui/?" + urlsplit(url).query), 403)
            self.assertEqual(self.status(url, "/v1/jobs", **own), 403)
            self.page.goto(printed)
            self.see("Bootstrap Token", "body")
            self.page.close()

    def test_commands_lead_to_the_proxy_and_print_no_link_that_fails(self):
        self.expect_failures("403")
        job = self.folder() / "job.json"
        job.write_text(json.dumps({"Job": shell_job("web", "sleep 600")}))
        program, opened = self.browser_program()
        errors = self.serai("job", "run", "-detach", "-ui", "-json", str(job), BROWSER=program, **self.variables).stderr
        self.assertNotIn("https://", errors)
        self.assertFalse(opened.exists())
        with self.proxy(*shlex.split(re.search(r"Web UI: serai (.*)", errors)[1]), PATH="", NOMAD_TOKEN=agents.ROOT_TOKEN) as url:
            self.assertIn("/ui/jobs/web@default?", url)
        with self.proxy("job", "status", "-ui", "web", BROWSER=program):
            self.agent.require("the browser is started", opened.exists)
            self.page.goto(opened.read_text())
            self.see("web", ".heading")
            self.page.goto("about:blank")
        with self.proxy("ui", "-show-url", NOMAD_TOKEN="") as url:
            self.page.goto(url)
            self.sign_in()
            self.page.close()
        direct = self.serai("ui", "-proxy=false", "-show-url", **self.variables).stdout
        self.assertEqual(direct, f"URL for web UI: {self.variables['NOMAD_ADDR']}/ui/\n")

    def test_a_script_gets_the_url_at_once_unless_it_asks_for_the_proxy(self):
        # No agent listens at the second address.
        for address in (self.variables["NOMAD_ADDR"], "https://127.0.0.1:8647"):
            shown = self.serai("ui", "-show-url", **self.variables | {"NOMAD_ADDR": address})
            self.assertEqual(shown.stdout, f"URL for web UI: {address}/ui/\n")
            self.assertIn("-proxy", shown.stderr)
        for flag in ("-proxy", "-port=8646"):
            command = [self.programs / "serai", "ui", "-show-url", flag]
            with subprocess.Popen(command, env=agents.ENVIRONMENT | self.variables, stdout=subprocess.PIPE, text=True) as process:
                try:
                    url = process.stdout.readline().split()[-1]
                    self.assertEqual(self.status(url, "/ui/?" + urlsplit(url).query), 200)
                finally:
                    process.terminate()

    def sign_in(self) -> None:
        self.page.get_by_label("Secret ID").fill(agents.ROOT_TOKEN)
        self.button("Sign in").click()
        self.see("Bootstrap Token", "body")

    def test_behind_the_documented_nginx_with_an_outage(self):
        self.expect_failures("403", "net")
        folder = self.folder()
        server = re.search(r"```nginx\n(.*?)```", (REPOSITORY / "docs/operate/ui.md").read_text(), re.S)[1]
        # Only the places of the files differ.
        server = server.replace("/etc/nginx/serai", f"{self.cluster}/cli")
        server = server.replace("/etc/ssl/certs/serai.pem", f"{self.cluster}/local/tls/global-server-nomad.pem")
        server = server.replace("/etc/ssl/private/serai.key", f"{self.cluster}/local/tls/global-server-nomad-key.pem")
        paths = "".join(f"{kind}_temp_path {folder};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (folder / "nginx.conf").write_text(f"daemon off; user root; pid {folder}/pid; events {{}} http {{ access_log off; {paths} {server} }}")
        nginx = [self.nginx, "-e", "stderr", "-c", folder / "nginx.conf"]
        self.context = self.enterContext(contextlib.closing(self.browser.new_context(ignore_https_errors=True)))
        self.context.set_default_timeout(TIMEOUT_MILLISECONDS)
        self.page = self.new_page()
        allocation = self.start_job()
        with serving(nginx, 443):
            self.visit("", "https://127.0.0.1")
            self.sign_in()
            self.use_everything("https://127.0.0.1", allocation)
        self.see("No connection to the cluster")
        self.see(allocation[:8])
        self.agent.call("DELETE", "/v1/job/a%2Fb")
        with serving(nginx, 443):
            self.see("stopped", ".heading")
            expect(self.page.locator(".outage")).to_have_text("")
