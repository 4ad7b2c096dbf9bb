"""Signing in and managing access, on an agent with ACLs."""

import re

from harness import ORIGIN, BrowserTest, expect, serving, shell_job


class AccessTests(BrowserTest):
    has_acls = True

    def sign_in(self, secret):
        self.page.get_by_label("Secret ID").fill(secret)
        self.button("Sign in").click()

    def test_a_weak_token_sees_what_it_may_not_do_and_why(self):
        self.agent.call("PUT", "/v1/acl/policy/viewer", {"Name": "viewer", "Rules": 'namespace "default" { policy = "read" }'})
        weak = self.agent.call("PUT", "/v1/acl/token", {"Name": "<b>weak", "Type": "client", "Policies": ["viewer"]})
        self.agent.register(shell_job("web", "echo secret; sleep 600"))
        (allocation,) = self.allocations("web", "running")
        self.visit("jobs/web@default")
        self.sign_in(weak["SecretID"])
        self.see("<b>weak", "header")
        expect(self.button("Stop")).to_be_disabled()
        expect(self.button("Stop")).to_have_attribute("title", "Your token lacks submit-job in namespace default.")
        self.button("Restart").press("Enter")
        self.see("lacks alloc-lifecycle", ".toasts")
        task = f"allocations/{allocation['ID']}/task"
        lacking = {
            "jobs/web@default/runs": "read-logs", f"{task}/logs": "read-logs", f"{task}/fs": "read-fs", f"{task}/exec": "alloc-exec",
            "": "node:read", "topology": "node:read", "servers": "operator:read", "storage": "plugin:list",
            "administration": "management token", "intentions": "operator:read", "servers/a/monitor": "agent:read",
            f"clients/{allocation['NodeID']}/monitor": "agent:read",
        }  # fmt: skip
        for path, right in lacking.items():
            self.visit(path)
            self.see(right)
        self.link("Namespaces").click()
        self.see("default", "table")
        expect(self.button("Create namespace")).to_be_disabled()
        self.assertIn("403", self.serai("job", "history", "-runs", "web", NOMAD_TOKEN=weak["SecretID"]).stderr)
        self.expect_failures("403")
        self.agent.call("DELETE", f"/v1/acl/token/{weak['AccessorID']}")
        self.see("has expired or was deleted")
        self.sign_in("00000000-0000-0000-0000-000000000001")
        expect(self.page.locator(".toasts .bad")).to_be_visible()

    def test_no_page_speaks_for_what_the_token_may_not_read(self):
        self.agent.call("PUT", "/v1/namespace/hidden", {"Name": "hidden"})
        rules = 'namespace "default" {\n policy = "write"\n variables {\n path "own/*" { capabilities = ["list"] }\n }\n}'
        self.agent.call("PUT", "/v1/acl/policy/own", {"Name": "own", "Rules": rules})
        weak = self.agent.call("PUT", "/v1/acl/token", {"Type": "client", "Policies": ["own"]})
        self.agent.register(shell_job("broken", "exit 1") | {"Namespace": "hidden"})
        readable = "in the namespaces that your token may read"
        self.visit("")
        self.sign_in(weak["SecretID"])
        self.see(f"There are no jobs {readable}.")
        self.see("Permitted", "header")
        pages = {"jobs": "no jobs", "services": "registered", "storage": "no CSI volumes", "evaluations?search=broken": "no such evaluations"}
        for path, lack in pages.items():
            self.visit(path)
            self.see(f"{lack} {readable}.")
        self.visit("variables")
        self.see("no variables here that your token may list")
        self.agent.register(shell_job("web", "sleep 600") | {"Name": "Shop front"})
        self.visit("jobs")
        self.see("Shop front", "table")
        self.link("Overview").click()
        self.see(f"No job is failing or blocked {readable}. Your token may not read the health of nodes or servers.")
        self.page.goto(self.serai("ui", "-authenticate", "-show-url").stdout.split()[-1])
        self.see("broken@hidden")
        self.page.get_by_label("Namespace").select_option("default")
        expect(self.page.locator("main .notice.good")).to_have_text("No job is failing or blocked in namespace default.")

    def test_a_manager_makes_a_policy_a_role_and_a_token_that_opens_a_terminal(self):
        self.agent.register(shell_job("web", "sleep 600"))
        self.page.goto(self.serai("ui", "-authenticate", "-show-url").stdout.split()[-1])
        self.see("Bootstrap Token", "header")
        self.assertNotIn("ott", self.page.url)
        self.link("Access").click()
        self.button("Create policy").click()
        self.page.get_by_label("Name", exact=True).fill("operator")
        self.page.locator("dialog .CodeMirror", has_text="default").click()
        self.page.keyboard.press("Control+A")
        self.page.keyboard.insert_text('namespace "*" { policy = "write" }')
        self.see("write", "dialog .CodeMirror")
        self.page.locator("dialog [type=submit]").click()
        self.link("operator").click()
        self.act("Edit", {"Description": "Runs jobs"})
        self.see("Runs jobs")
        self.link("Policies").click()
        self.link("Roles").click()
        self.act("Create role", {"Name": "on-call", "operator": True})
        self.see("on-call")
        self.link("Tokens").click()
        self.act("Create token", {"Name": "pager", "on-call": True, "Lifetime": "0.5d"})
        self.see("in 11 h", ".facts")
        self.context.grant_permissions(["clipboard-read", "clipboard-write"])
        self.button("Copy secret ID").click()
        expect(self.button("Copied")).to_be_visible()
        secret = self.page.evaluate("navigator.clipboard.readText()")
        self.assertNotIn(secret, self.page.content())
        self.link("Bootstrap Token").click()
        self.button("Sign out").click()
        self.sign_in(secret)
        self.see("pager", "header")
        self.visit(f"allocations/{self.allocations('web', 'running')[0]['ID']}/task/exec")
        self.type_in_terminal("echo sum-$((6*7))")
        self.see("sum-42", ".xterm")

    def test_saving_undoes_no_change_that_was_made_meanwhile(self):
        bound = {"Namespace": "default", "JobID": "web", "Group": "", "Task": ""}
        self.agent.call("PUT", "/v1/acl/policy/raced", {"Name": "raced", "Rules": 'node { policy = "read" }', "JobACL": bound})
        role = self.agent.call("PUT", "/v1/acl/role", {"Name": "raced", "Policies": [{"Name": "raced"}]})["ID"]
        token = self.agent.call("PUT", "/v1/acl/token", {"Type": "client", "Policies": ["raced"]})["AccessorID"]
        self.page.goto(self.serai("ui", "-authenticate", "-show-url").stdout.split()[-1])
        self.see("Bootstrap Token", "header")
        records = (("tokens", f"token/{token}", "Name"), ("roles", f"role/{role}", "Description"), ("policies", "policy/raced", "Description"))
        for tab, record, field in records:
            route = f"/v1/acl/{record}"
            self.visit(f"administration/{tab}/{record.split('/')[1]}")
            self.button("Edit").click()
            expect(self.page.get_by_role("dialog")).to_be_visible()
            self.agent.call("PUT", route, self.agent.call("GET", route) | {field: "theirs"})
            self.button("Save").click()
            self.see("changed meanwhile", "dialog")
            self.button("Cancel").click()
            self.see("theirs")
            self.act("Edit", {field: "ours"})
            self.assertEqual(self.agent.call("GET", route)[field], "ours")
        self.see("Attached tojob web", ".facts")

    def test_an_oidc_provider_signs_the_user_in(self):
        self.enterContext(serving([self.oidc_provider, "--port", "9400"], 9400))
        settings = {
            "OIDCDiscoveryURL": "http://127.0.0.1:9400", "OIDCClientID": "serai", "OIDCClientSecret": "secret",
            "BoundAudiences": ["serai"], "AllowedRedirectURIs": [f"{ORIGIN}/ui/settings/tokens"],
        }  # fmt: skip
        self.agent.call("PUT", "/v1/acl/auth-method", {"Name": "sso", "Type": "OIDC", "TokenLocality": "local", "MaxTokenTTL": "1h", "Config": settings})
        self.agent.call("PUT", "/v1/acl/binding-rule", {"AuthMethod": "sso", "BindType": "management"})
        # The provider's form names a style sheet on the Internet.
        self.context.route(re.compile("^https://"), lambda route: route.fulfill(body="", headers={"Access-Control-Allow-Origin": "*"}))
        self.visit("")
        self.button("Sign in with sso").click()
        self.page.locator("input[name=sub]").fill("ada")
        self.errors.clear()
        self.page.keyboard.press("Enter")
        self.see("Capacity reserved")
        self.see("sso", "header")
