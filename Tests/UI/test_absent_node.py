"""Pages that are open while a second client is killed and comes back."""

import re
import subprocess

from harness import BrowserTest, agents, expect, shell_job


class AbsentNodeTests(BrowserTest):
    def start_client(self, configuration):
        command = [self.programs / "serai", "agent", "-config", configuration]
        client = subprocess.Popen(command, env=agents.ENVIRONMENT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addClassCleanup(client.wait)
        self.addClassCleanup(client.terminate)
        return client

    def test_a_log_goes_on_when_its_node_is_back(self):
        self.expect_failures("404", "500", "net")
        configuration, lines = self.agent.folder / "second.hcl", self.folder() / "lines"
        configuration.write_text(f"""
            name       = "second"
            datacenter = "far"
            data_dir   = "{self.agent.folder}/second"
            ports {{ http = 5646 }}
            client {{
              enabled       = true
              servers       = ["127.0.0.1:4647"]
              cgroup_parent = "{self.agent.folder.name.replace("agent.", "serai-bench-")}-second"
            }}
            plugin "raw_exec" {{
              config {{ enabled = true }}
            }}
        """)
        client = self.start_client(configuration)
        lines.write_text("before\n")
        job = shell_job("talker", f"tail -f {lines}") | {"Datacenters": ["far"]}
        job["TaskGroups"][0]["Tasks"][0]["Driver"] = "raw_exec"
        # However slowly the client starts again, its task is kept.
        job["TaskGroups"][0]["Disconnect"] = {"LostAfter": 3600 * 10**9, "Replace": False}
        self.agent.register(job)
        (allocation,) = self.allocations("talker", "running")
        self.visit(f"allocations/{allocation['ID']}/task/logs")
        self.see("before", ".log")

        client.kill()
        client.wait()
        self.see("Node second is not connected to a server.")
        with lines.open("a") as file:
            file.write("after\n")
        self.start_client(configuration)
        self.see("before\nafter", ".log")
        expect(self.page.get_by_role("alert")).to_have_count(0)

    def test_the_task_of_a_lost_allocation_is_not_shown_as_running(self):
        self.agent.register(shell_job("web", "sleep 600") | {"Datacenters": ["dc1"]})
        (stub,) = self.allocations("web", "running")
        self.visit(f"allocations/{stub['ID']}")
        self.see(re.compile("running.*Terminal"), "table")
        # The servers change only this when a node misses its heartbeats, which takes 20 s.
        lost = self.agent.call("GET", f"/v1/allocation/{stub['ID']}") | {"ClientStatus": "lost"}
        self.page.route(f"**/v1/allocation/{stub['ID']}", lambda route: route.fulfill(json=lost))
        self.page.reload()
        self.see("lost", "table")
        expect(self.link("Terminal")).to_have_count(0)
        self.link("task").click()
        expect(self.page.locator(".heading").first).to_have_text("tasklost")
