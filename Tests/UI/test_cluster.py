"""Nodes, servers, services, variables and namespaces, and how the UI behaves as a web application."""

import json
import re
import sys
import urllib.request

from harness import ORIGIN, BrowserTest, agents, expect, serving, shell_job


def mesh_job(name, upstreams, count):
    job = shell_job(name, "sleep 600", count=count)
    proxy = {"Upstreams": [{"DestinationName": each, "LocalBindPort": 9000 + at} for at, each in enumerate(upstreams)]}
    service = {"Name": name, "PortLabel": "8000", "Connect": {"SidecarService": {"Proxy": proxy}}}
    job["TaskGroups"][0] |= {"Networks": [{"Mode": "bridge"}], "Services": [service]}
    return job


class ClusterTests(BrowserTest):
    configuration = """
        ui {
          consul { ui_url = "http://127.0.0.1:8500/ui" }
        }
    """

    def test_a_node_is_drained_and_made_eligible_again(self):
        self.agent.register(shell_job("web", "sleep 600"))
        (allocation,) = self.allocations("web", "running")
        self.visit("topology")
        self.see("1 allocation", ".heading")
        self.page.locator("canvas.map").first.click(position={"x": 0, "y": 10})
        self.see(allocation["Name"], "h1")
        self.link("Nodes").click()
        version = self.agent.call("GET", f"/v1/node/{allocation['NodeID']}")["Attributes"]["serai.version"]
        self.see(re.compile(rf"{re.escape(version)}.*Hz used.*20 MHz reserved of .*iB used.*32 MiB reserved of "), "tbody")
        self.link(allocation["NodeName"]).click()
        self.see(f"Serai version{version}", ".facts")
        self.see(re.compile("in use.*20 MHz reserved.*in use.*32 MiB reserved"), ".charts")
        self.button("Drain").click()
        self.see(re.compile(f"1 allocation has nowhere to go.*{allocation['ID'][:8]}"), "dialog")
        self.page.get_by_role("dialog").get_by_role("button", name="Drain").click()
        self.allocations("web", "complete")
        self.see("ineligible", ".heading")
        self.button("Make eligible").click()
        self.allocations("web", "running")
        self.link("Drivers and devices").click()
        expect(self.page.get_by_role("row", name=re.compile("^exec"))).to_contain_text("healthy")
        self.link("Servers").click()
        self.see("leader", "table")
        self.page.locator("tbody a").first.click()
        self.see("leader", ".facts")

    def test_a_variable_is_rows_of_masked_values(self):
        self.expect_failures("409", "404", "403")
        # Only a page of a loopback address or of HTTPS has the clipboard's API.
        self.visit("variables/new?path=app/db", f"http://{agents.HOST}:{agents.PORT}")
        self.assertFalse(self.page.evaluate("'clipboard' in navigator"))
        # At that address nobody is an operator.
        self.page.get_by_label("Secret ID").fill(self.agent.call("PUT", "/v1/acl/token", {"Type": "management"})["SecretID"])
        self.button("Sign in").click()
        field = self.page.get_by_role("dialog").get_by_label
        field("Key 1").fill("password")
        field("Value 1", exact=True).fill("a=b\nc")
        expect(field("Value 1", exact=True)).to_have_css("-webkit-text-security", "disc")
        self.button("Add row").click()
        self.page.keyboard.type("password")
        self.page.keyboard.press("Enter")
        self.see("Two rows have the key password", "dialog")
        field("Key 2").fill("user")
        self.page.keyboard.press("Enter")
        self.button("Copy password").click()
        self.assertNotIn("a=b", self.page.content())
        self.button("Show password").click()
        self.see("a=b c", "table")
        self.button("Edit").click()
        self.button("Remove row 1").click()
        field("Value 1", exact=True).press("Control+V")
        self.button("Save").click()
        expect(self.page.locator("tbody tr")).to_have_count(1)
        self.assertEqual(self.agent.call("GET", "/v1/var/app/db")["Items"], {"user": "a=b\nc"})
        for opens, confirms in (("Edit", "Save"), ("Delete", "Delete")):
            self.button(opens).click()
            expect(self.page.get_by_role("dialog")).to_be_visible()
            self.agent.call("PUT", "/v1/var/app/db", {"Items": {opens.lower(): "theirs"}})
            self.page.get_by_role("dialog").get_by_role("button", name=confirms).click()
            self.see("changed meanwhile", "dialog")
            self.page.keyboard.press("Escape")
            self.see(opens.lower(), "table")
        self.act("Delete")
        self.see("There are no variables")

    def test_a_variable_keeps_what_was_pasted_and_its_line_ends(self):
        self.agent.call("PUT", "/v1/var/mail/a", {"Items": {"text": "a\r\nb"}})
        self.agent.call("PUT", "/v1/var/mailer", {"Items": {"a": "b"}})
        for path in ("mail/a", "mailer"):
            self.addCleanup(self.serai, "var", "purge", path)
        self.visit("variables/path/mail")
        expect(self.page.locator("tbody a")).to_have_text(["mail/a"])
        self.link("mail/a").click()
        self.button("Edit").click()
        self.page.get_by_label("Value 1", exact=True).fill("a\nc")
        self.button("Add row").click()
        pasted = {"id": "12345678901234567890", "version": "1.10", "list": '[1.0, {"a": "}"}]'}
        text = "{" + "".join(f'"{key}": {value}, ' for key, value in pasted.items()) + r'"a:b": "\",\n"}'
        self.context.grant_permissions(["clipboard-read", "clipboard-write"])
        self.page.evaluate("text => navigator.clipboard.writeText(text)", text)
        self.page.get_by_label("Key 2").press("Control+V")
        expect(self.page.get_by_label("Key 5")).to_have_value("a:b")
        self.page.keyboard.press("Escape")
        self.see("not saved", "dialog")
        self.button("Save").click()
        expect(self.page.get_by_role("dialog")).to_have_count(0)
        self.assertEqual(self.agent.call("GET", "/v1/var/mail/a")["Items"], pasted | {"a:b": '",\n', "text": "a\r\nc"})

    def test_services_show_their_health_with_sidecars_folded_in(self):
        job = shell_job("shop", "sleep 600", count=2)
        check = {"Name": "alive", "Type": "tcp", "Interval": 1_000_000_000, "Timeout": 1_000_000_000}
        services = [{"Name": "checkout", "PortLabel": "http", "Checks": [check]}, {"Name": "cart", "Provider": "nomad"}]
        job["TaskGroups"][0] |= {"Networks": [{"DynamicPorts": [{"Label": "http"}]}], "Services": services[:1]}
        self.agent.register(job)
        job = shell_job("carts", "sleep 600")
        job["TaskGroups"][0]["Services"] = services[1:]
        self.agent.register(job)
        self.agent.register(mesh_job("api", [], count=1))
        self.visit("services")
        expect(self.page.locator("tbody tr")).to_have_text(
            [re.compile("^checkoutcritical.*alive.*0 of 2"), re.compile("^apipassing1 of 1.*with sidecar"), re.compile("^cartpassing1 of 1")]
        )
        self.visit("jobs/shop@default/services")
        expect(self.page.locator("tbody tr")).to_have_count(1)
        self.link("checkout").click()
        self.see(self.allocations("shop", "running", 2)[0]["ID"][:8], "table")
        self.see(re.compile("critical.*alive"), "table")

    def test_the_map_of_intentions_shows_an_upstream_that_none_allows(self):
        self.agent.register(mesh_job("shop", ["api", "db"], count=0))
        self.agent.call("PUT", "/v1/intentions", {"SourceName": "*", "DestinationName": "db", "Action": "deny"})
        self.visit("intentions")
        lines = self.page.locator(".calls title")
        expect(lines).to_have_text(["shop → api: allowed", "any service → db: denied", "shop → db: declared but denied"])
        self.see("1 call that no intention allows: shop → db")
        self.act("Create intention", {"Caller": "shop", "Service": "db"})
        expect(lines.first).to_have_text("shop → db: allowed")
        self.assertTrue(self.agent.call("GET", "/v1/intentions/check?source=shop&destination=db")["Allowed"])
        self.button("Create intention").click()
        self.page.get_by_label("Caller").fill("shop")
        self.page.get_by_role("dialog").get_by_label("Service").fill("db")
        self.page.locator("dialog [type=submit]").click()
        self.see("Change it in its row", "dialog")
        self.button("Cancel").click()
        self.act("Delete")
        expect(lines).to_have_count(2)
        self.assertEqual([each["SourceName"] for each in self.agent.call("GET", "/v1/intentions")], ["shop"])

    def test_a_namespace_is_created_changed_and_deleted(self):
        self.visit("administration/namespaces")
        self.button("Create namespace").click()
        self.page.get_by_label("Name", exact=True).fill("default")
        self.page.keyboard.press("Enter")
        self.see("exists already", "dialog")
        self.page.keyboard.press("Escape")
        self.act("Create namespace", {"Name": "pay", "Key 1": "owner", "Value 1": "ada"})
        self.link("pay").click()
        self.button("Edit").click()
        self.page.get_by_label("Limit drivers").check()
        self.page.get_by_role("group", name="Never these drivers").get_by_label("raw_exec").check()
        self.button("Save").click()
        self.see("Never these driversraw_exec", ".facts")
        self.assertEqual(self.agent.call("GET", "/v1/namespace/pay")["Meta"], {"owner": "ada"})
        self.act("Delete")
        self.assertNotIn("pay", [each["Name"] for each in self.agent.call("GET", "/v1/namespaces")])

    def test_a_namespace_shows_its_quota_and_policy_and_keeps_them_in_an_edit(self):
        limit = {"Region": self.agent.call("GET", "/v1/regions")[0], "RegionLimit": {"Storage": {"VariablesMB": 77}}}
        self.agent.call("PUT", "/v1/quota/small", {"Limits": [limit]})
        policy = {"Default": "deny", "Egress": ["*.example.org:443"]}
        self.agent.call("PUT", "/v1/namespace/walled", {"Quota": "small", "Isolation": "strict", "NetworkPolicy": policy})
        self.visit("administration/namespaces/walled")
        self.see("its own services, *.example.org:443")
        self.see("Variables, MB077")
        self.agent.call("PUT", "/v1/var/one?namespace=walled", {"Items": {"a": "b"}})
        self.see("Variables, MB177")
        self.button("Edit").click()
        self.page.get_by_label("Description").fill("edited")
        self.button("Save").click()
        self.see("edited", ".facts")
        self.assertEqual(self.agent.call("GET", "/v1/namespace/walled")["NetworkPolicy"], policy)
        self.page.close()
        for path in ("var/one?namespace=walled", "namespace/walled", "quota/small"):
            self.agent.call("DELETE", f"/v1/{path}")

    def test_the_logs_of_a_node_and_a_server_are_followed_at_a_level(self):
        node = self.agent.call("GET", "/v1/nodes")[0]["ID"]
        server = self.agent.call("GET", "/v1/agent/members")["Members"][0]["Name"]
        for page in (f"clients/{node}", f"servers/{server}"):
            self.visit(f"{page}/monitor?level=error")
            self.see("Waiting for the next line")
            with self.page.expect_response(re.compile("log_level=debug")):
                self.page.get_by_label("Level").select_option("debug")
            self.agent.call("GET", "/v1/status/peers")
            self.see("/v1/status/peers", ".log")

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
