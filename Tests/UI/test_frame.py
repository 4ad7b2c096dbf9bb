"""What all pages share: the menu, addresses, tables, dialogs and banners."""

import re
from datetime import UTC, datetime, timedelta

from harness import BrowserTest, expect, shell_job


class FrameTests(BrowserTest):
    configuration = 'ui {\n label { text = "<staging>" }\n}'

    def go(self, path):
        """Changes the address as Back and Forward do, which costs less than loading the UI again."""
        self.page.evaluate("path => { history.pushState(null, '', '/ui/' + path); dispatchEvent(new Event('popstate')) }", path)

    def test_the_whole_menu_and_every_section_fit_a_phone_in_the_dark(self):
        self.agent.register(shell_job("a-job-with-quite-a-long-name-that-has-to-wrap-somewhere", "sleep 600"))
        self.page.set_viewport_size({"width": 360, "height": 740})
        self.page.emulate_media(color_scheme="dark")
        self.visit("")
        self.see("<staging>", "header")
        expect(self.page.locator("body")).to_have_css("background-color", "rgb(22, 24, 28)")
        expect(self.page.locator("header label").get_by_text("Namespace")).to_be_visible()
        entries = self.page.locator(".sections a").all()
        self.assertEqual(len(entries), 13)
        for entry in entries:
            with self.subTest(name := entry.text_content()):
                self.button("Menu").click()
                expect(entry).to_be_in_viewport(ratio=1)
                entry.click()
                self.see(name, "h1")
                expect(entry).to_have_attribute("aria-current", "page")
                expect(self.page.locator(".loading")).to_have_count(0)
                self.assertEqual(self.page.locator(".notice.bad").all_inner_texts(), [])
                self.assertLessEqual(self.page.evaluate("document.documentElement.scrollWidth"), 360)

    def test_an_unknown_address_says_so_at_every_depth(self):
        self.expect_failures("400", "404")
        node = self.agent.call("GET", "/v1/nodes")[0]["ID"]
        self.visit("nonsense")
        paths = f"""
            servers/x servers/x/y servers/x/monitor/y clients/x clients/{node}/x clients/{node}/drivers/x topology/x evaluations/x
            intentions/x jobs/run/x services/a@default/x variables/x variables/var variables/new/x variables/var/a@default/x storage/x
            storage/plugins/a/x storage/volumes/csi/a@default/x administration/x administration/policies/a/x settings/x
            administration/namespaces/x administration/namespaces/default/x
        """
        for path in paths.split():
            with self.subTest(path):
                self.go(path)
                self.see("There is no such")

    def test_nothing_is_called_empty_while_it_loads(self):
        self.page.route("**/v1/**", lambda route: None)
        self.visit("")
        for path in "jobs services services/a@default intentions variables variables/var/a@default storage clients clients/a topology servers servers/a evaluations administration/namespaces administration/namespaces/a".split():
            with self.subTest(path):
                self.go(path)
                self.see("Loading…")
                self.assertEqual(self.page.locator(".empty").all_inner_texts(), [])
        self.page.unroute_all(behavior="ignoreErrors")

    def test_a_dialog_ends_with_its_page(self):
        self.visit("variables")
        self.link("Namespaces").click()
        self.button("Create namespace").click()
        expect(self.page.get_by_role("dialog")).to_be_visible()
        self.page.go_back()
        self.see("Variables", "h1")
        expect(self.page.locator("dialog")).to_have_count(0)
        # Nor does one open late, when what it has asked for arrives on another page.
        self.page.go_forward()
        held = []
        self.page.route("**/v1/nodes", lambda route: held.append(route))
        with self.page.expect_request("**/v1/nodes"):
            self.button("Create namespace").click()
        self.page.go_back()
        with self.page.expect_request_finished(lambda request: request.url.endswith("/v1/nodes")):
            held[0].continue_()
        self.link("Servers").click()
        self.see("leader", "table")
        expect(self.page.locator("dialog")).to_have_count(0)

    def test_tables_sort_by_value_and_across_the_servers_pages(self):
        for number in range(1, 28):
            self.agent.register(shell_job(f"job-{number}", "true", count=0))
        self.visit("jobs")
        first = self.page.locator("tbody a").first
        expect(first).to_have_text("job-27")
        self.button("Job").press("Enter")
        expect(self.page.locator("th[aria-sort=ascending]")).to_have_text("Job")
        expect(self.page.locator("tbody td:first-child a")).to_have_text([f"job-{number}" for number in range(1, 26)])
        self.page.keyboard.press("Space")
        expect(self.page.locator("th[aria-sort=descending]")).to_have_text("Job")
        expect(first).to_have_text("job-27")
        self.button("Submitted").click()
        expect(first).to_have_text("job-1")

    def test_a_banner_warns_of_certificates_that_expire(self):
        def certificate(name, days):
            end = (datetime.now(UTC) + timedelta(days=days, hours=1)).isoformat()
            return {"Kind": "server", "Name": name, "NodeID": "", "NotAfter": end, "Expiring": days < 30, "Fix": f"renew {name}"}

        with self.page.expect_response("**/v1/operator/certificates?expiring=true"):
            self.visit("servers")
        self.see("leader", "table")
        expect(self.page.locator(".expiry")).to_have_text("")
        answer = [certificate("soon", 3), certificate("next", 20), certificate("late", 300)]
        self.page.route("**/v1/operator/certificates", lambda route: route.fulfill(json=answer))
        self.page.route("**/v1/operator/certificates?expiring=true", lambda route: route.fulfill(json=answer[:2]))
        self.page.reload()
        self.see(re.compile("soon expires in 3 days, and 1 more.*renew soon"), ".expiry")
        expect(self.page.get_by_role("row", name=re.compile("^late"))).to_contain_text("valid")
