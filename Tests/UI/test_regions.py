"""Two federated regions: the agent that serves the UI is in east, and a server with a client of its own is west."""

import signal
import subprocess
import tempfile
from pathlib import Path

from harness import BrowserTest, agents, expect, shell_job


def raw_job(name, script):
    job = shell_job(name, script)
    job["TaskGroups"][0]["Tasks"][0]["Driver"] = "raw_exec"
    return job


class RegionTests(BrowserTest):
    configuration = 'region = "east"\nplugin "raw_exec" {\n config { enabled = true }\n}'

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (folder / "west.hcl").write_text(f"""
            region   = "west"
            data_dir = "{folder}/data"
            ports {{
              http = 5646
              rpc  = 5647
              serf = 5648
            }}
            server {{
              server_join {{ retry_join = ["127.0.0.1:4648"] }}
            }}
            client {{ cgroup_parent = "{cls.agent.folder.name.replace("agent.", "serai-bench-")}-west" }}
            advertise {{
              rpc  = "127.0.0.1"
              serf = "127.0.0.1"
            }}
        """)
        command = [cls.programs / "serai", "agent", "-dev", "-config", folder / "west.hcl"]
        cls.west = subprocess.Popen(command, env=agents.ENVIRONMENT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        cls.addClassCleanup(cls.west.wait)
        cls.addClassCleanup(cls.west.terminate)
        cls.agent.require("west has a node", lambda: [n["Status"] for n in cls.agent.call("GET", "/v1/nodes?region=west")] == ["ready"], 60)

    def choose(self, region):
        self.page.get_by_label("Region").select_option(region)

    def test_the_switch_shows_and_follows_the_other_region(self):
        self.agent.register(raw_job("eastern", "sleep 600"))
        # East's log gets ahead of west's, whose changes must be seen all the same.
        for number in range(60):
            self.agent.call("PUT", "/v1/namespace/default", {"Description": str(number)})
        self.visit("jobs")
        self.see("eastern")
        self.choose("west")
        expect(self.page.locator("main")).not_to_contain_text("eastern")
        self.agent.register(raw_job("western", "echo in $NOMAD_REGION; sleep 600") | {"Region": "west"})
        # Sooner than the blocking query of the region before would have ended.
        expect(self.page.locator("main")).to_contain_text("western", timeout=15_000)
        self.link("western").click()
        self.see("1 running")
        (allocation,) = self.agent.call("GET", "/v1/job/western/allocations?region=west")
        self.visit(f"allocations/{allocation['ID']}/task/exec")
        self.type_in_terminal("echo $NOMAD_REGION-$((6*7))")
        self.see("west-42", ".xterm")
        self.link("Logs").click()
        self.see("in west", ".log")

        self.expect_failures("500", "404", "net")
        self.west.send_signal(signal.SIGSTOP)
        try:
            self.see('No path to region "west"', ".outage")
            self.link("Jobs").click()
            self.choose("east")
            self.see("eastern")
            expect(self.page.locator(".outage")).to_have_text("")
        finally:
            self.west.send_signal(signal.SIGCONT)

    def test_a_plan_is_not_run_in_another_region(self):
        self.visit("jobs/run")
        self.button("Plan").click()
        self.see("Plan for hello")
        self.choose("west")
        self.see("Run a job")
        expect(self.button("Run")).to_have_count(0)

    def test_a_multiregion_deployment_is_started_and_unblocked(self):
        job = raw_job("both", "sleep 600")
        job["TaskGroups"][0]["Constraints"] = [{"LTarget": "${node.region}", "Operand": "=", "RTarget": "east"}]
        self.agent.register(job | {"Multiregion": {"Strategy": {"MaxParallel": 1}, "Regions": [{"Name": "west"}, {"Name": "east"}]}})
        self.visit("jobs/both@default")
        self.see('pending, waiting for region "west"')
        self.act("Start now")
        self.see('complete, waiting for region "west"')
        self.act("Unblock")
        self.see("healthy", ".heading")
        self.act("Stop in all regions")
        self.assertTrue(self.agent.call("GET", "/v1/job/both?region=west")["Stop"])
