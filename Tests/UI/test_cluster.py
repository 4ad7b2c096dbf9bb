"""Nodes, servers, variables and storage, and how the UI behaves as a web application."""

import json
import re
import sys
import urllib.request

from harness import ORIGIN, REPOSITORY, BrowserTest, expect, serving, shell_job


class ClusterTests(BrowserTest):
    configuration = """
        ui {
          label { text = "<staging>" }
          consul { ui_url = "http://127.0.0.1:8500/ui" }
        }
    """

    def test_a_node_is_drained_and_made_eligible_again(self):
        self.agent.register(shell_job("web", "sleep 600"))
        (allocation,) = self.allocations("web", "running")
        self.visit("topology")
        self.see("1 allocation", ".heading")
        self.page.locator("canvas.map").click(position={"x": 0, "y": 10})
        self.see(allocation["ID"][:8], "h1")
        self.link("Nodes").click()
        self.link(allocation["NodeName"]).click()
        self.act("Drain")
        self.allocations("web", "complete")
        self.see("ineligible", ".heading")
        self.button("Make eligible").click()
        self.allocations("web", "running")
        self.link("Drivers and devices").click()
        expect(self.page.get_by_role("row", name=re.compile("^exec"))).to_contain_text("healthy")
        self.link("Servers").click()
        self.see("leader", "table")

    def test_a_variable_is_not_fetched_until_asked_for(self):
        self.expect_failures("409")
        self.visit("variables")
        self.act("Create variable", {"Path": "app/db", "Items": "password=a=b"})
        self.see("The values are hidden")
        requests = []
        self.page.on("request", lambda request: requests.append(request.url))
        self.page.reload()
        self.see("The values are hidden")
        self.assertEqual([url for url in requests if "/v1/var/" in url], [])
        self.button("Show values").click()
        self.see("a=b")
        self.button("Edit").click()
        expect(self.page.get_by_label("Items")).to_have_value("password=a=b")
        self.agent.call("PUT", "/v1/var/app/db", {"Items": {"password": "theirs"}})
        self.page.get_by_role("dialog").get_by_role("button", name="Edit").click()
        self.see("changed meanwhile", "dialog")
        self.page.keyboard.press("Escape")
        self.act("Edit", {"Items": "password=mine"})
        self.assertEqual(self.agent.call("GET", "/v1/var/app/db")["Items"], {"password": "mine"})
        self.page.reload()
        self.act("Delete")
        self.see("There are no variables")

    def test_a_service_of_the_built_in_catalog_shows_its_failing_check(self):
        job = shell_job("shop", "sleep 600")
        check = {"Name": "alive", "Type": "tcp", "Interval": 1_000_000_000, "Timeout": 1_000_000_000}
        service = {"Name": "checkout", "PortLabel": "http", "Checks": [check]}
        job["TaskGroups"][0] |= {"Networks": [{"DynamicPorts": [{"Label": "http"}]}], "Services": [service]}
        self.agent.register(job)
        self.visit("jobs/shop@default/services")
        self.link("checkout").click()
        self.see(re.compile("unhealthy.*alive"), "table")
        self.see(self.allocations("shop", "running")[0]["ID"][:8], "table")

    def test_the_namespace_switcher_narrows_lists(self):
        self.agent.call("PUT", "/v1/namespace/team", {"Name": "team"})
        self.agent.register(shell_job("theirs", "true", count=0) | {"Namespace": "team"})
        self.agent.register(shell_job("ours", "true", count=0))
        self.visit("jobs")
        expect(self.page.locator("tbody tr")).to_have_count(2)
        self.page.get_by_label("Namespace").select_option("team")
        expect(self.page.locator("tbody tr")).to_have_count(1)
        self.link("theirs").click()
        self.see("scaled to 0", ".heading")

    def test_every_section_fits_a_phone_in_the_dark(self):
        self.agent.register(shell_job("a-job-with-quite-a-long-name-that-has-to-wrap-somewhere", "sleep 600"))
        self.page.set_viewport_size({"width": 360, "height": 740})
        self.page.emulate_media(color_scheme="dark")
        self.visit("")
        self.see("<staging>", "header")
        expect(self.page.locator("body")).to_have_css("background-color", "rgb(22, 24, 28)")
        for name in self.page.locator(".sections a").all_inner_texts():
            with self.subTest(name):
                self.link(name).click()
                self.see(name, "h1")
                expect(self.page.locator(".loading")).to_have_count(0)
                self.assertEqual(self.page.locator(".notice.bad").all_inner_texts(), [])
                self.assertLessEqual(self.page.evaluate("document.documentElement.scrollWidth"), 360)

    def test_behind_the_documented_nginx_with_an_outage(self):
        self.expect_failures("net")
        folder = self.folder()
        server = re.search(r"```nginx\n(.*?)```", (REPOSITORY / "docs/operate/ui.md").read_text(), re.S)[1]
        server = re.sub(r"listen .*;", "listen 127.0.0.1:8080;", re.sub(r"ssl_.*;", "", server))
        paths = "".join(f"{kind}_temp_path {folder};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (folder / "nginx.conf").write_text(f"daemon off; user root; pid {folder}/pid; events {{}} http {{ access_log off; {paths} {server} }}")
        nginx = [self.nginx, "-e", "stderr", "-c", folder / "nginx.conf"]
        self.agent.register(shell_job("a/b", "touch /local/in; tail -f /local/in"))
        (allocation,) = self.allocations("a/b", "running")
        with serving(nginx, 8080):
            self.visit(f"allocations/{allocation['ID']}/task/exec", "http://127.0.0.1:8080")
            self.type_in_terminal("echo through-$((6*7)) | tee -a /local/in")
            self.see("through-42", ".xterm")
            self.link("Logs").click()
            self.see("through-42", ".log")
            self.link("a/b").click()
            self.act("Scale", {"Count": "2"})
            self.see("2 running")
        self.see("No connection to the cluster")
        self.see("2 running")
        self.agent.call("DELETE", "/v1/job/a%2Fb")
        with serving(nginx, 8080):
            self.see("stopped", ".heading")
            expect(self.page.locator(".outage")).to_have_text("")

    def test_a_page_holds_one_connection_and_asks_nobody_else(self):
        self.agent.register(shell_job("web", "sleep 600"))
        seen, waiting = [], set()
        self.page.on("request", lambda request: (seen.append(request.url), waiting.add(request)))
        self.page.on("requestfinished", lambda request: waiting.discard(request))
        self.visit("jobs/web@default")
        self.see("healthy", ".heading")

        def is_quiet():
            self.page.wait_for_timeout(50)
            return ["/v1/status/indexes" in request.url for request in waiting] == [True]

        self.agent.require("only the blocking query is open", is_quiet, 60)
        self.assertEqual([url for url in seen if not url.startswith(ORIGIN)], [])

    def test_a_page_of_another_origin_changes_nothing(self):
        self.expect_failures("403", "404", "net")
        self.enterContext(serving([sys.executable, "-m", "http.server", "-b", "127.0.0.1", "-d", self.folder(), "8081"], 8081))
        self.page.goto("http://127.0.0.1:8081/")
        body = json.dumps({"Job": shell_job("planted", "true")})
        with self.page.expect_response(f"{ORIGIN}/v1/jobs") as response:
            self.page.evaluate("([url, body]) => fetch(url, {method: 'POST', mode: 'no-cors', body})", [f"{ORIGIN}/v1/jobs", body])
        self.assertEqual((response.value.status, self.agent.call("GET", "/v1/jobs")), (403, []))
        with urllib.request.urlopen(ORIGIN) as page:
            self.assertIn("frame-ancestors 'none'", page.headers["Content-Security-Policy"])

    def test_commands_print_and_open_links(self):
        folder = self.folder()
        (folder / "job.json").write_text(json.dumps({"Job": shell_job("web", "sleep 600")}))
        (folder / "browser").write_text(f'#!/bin/sh\necho "$1" >{folder}/new && mv {folder}/new {folder}/opened\n')
        (folder / "browser").chmod(0o755)
        run = ("job", "run", "-detach", "-json", str(folder / "job.json"))
        self.assertIn(f"{ORIGIN}/ui/jobs/web@default", self.serai(*run).stderr)
        self.assertEqual(self.serai(*run, NOMAD_CLI_SHOW_HINTS="false").stderr, "")
        allocation = self.allocations("web", "running")[0]["ID"]
        self.assertEqual(self.serai("ui", "-show-url", allocation[:8]).stdout, f"URL for web UI: {ORIGIN}/ui/allocations/{allocation}\n")
        self.assertIn("Found no browser", self.serai("ui", PATH="").stderr)
        self.assertEqual(self.serai("job", "status", "-ui", "we", BROWSER=str(folder / "browser")).returncode, 0)
        self.agent.require("the browser is started", (folder / "opened").exists)
        self.assertEqual((folder / "opened").read_text(), f"{ORIGIN}/ui/jobs/web@default\n")
