"""What plugins bring to a node: a GPU from the test device plugin, and volumes from the test CSI plugin and from mkdir."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import REPOSITORY, BrowserTest, expect, shell_job


class PluginTests(BrowserTest):
    @classmethod
    def setUpClass(cls):
        folder = cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (folder / "plugins").mkdir()
        (folder / "plugins/gpus").symlink_to(cls.programs / "serai-device-test")
        group = {"Vendor": "acme", "Type": "gpu", "Name": "A1"}
        statistics = {
            "Summary": {"Unit": "MiB", "IntNumeratorVal": 1024, "IntDenominatorVal": 8192},
            "Stats": {"Attributes": {"GPU utilization": {"Unit": "%", "IntNumeratorVal": 37}}},
        }
        (folder / "groups.json").write_text(json.dumps([group | {"Instances": [{"ID": "G0", "Healthy": True}]}]))
        (folder / "statistics.json").write_text(json.dumps([group | {"InstanceStats": {"G0": statistics}}]))
        (folder / "reserve-G0.json").write_text("{}")
        cls.configuration = f"""
            plugin_dir = "{folder}/plugins"
            plugin "gpus" {{
              config {{ folder = "{folder}" }}
            }}
            plugin "raw_exec" {{
              config {{ enabled = true }}
            }}
        """
        super().setUpClass()

    def test_a_gpu_is_listed_and_charted(self):
        job = shell_job("train", "sleep 600")
        job["TaskGroups"][0]["Tasks"][0]["Resources"]["Devices"] = [{"Name": "acme/gpu", "Count": 1}]
        self.agent.register(job)
        (allocation,) = self.allocations("train", "running")
        self.visit(f"allocations/{allocation['ID']}/task")
        self.see("A1 G0 37 % of 100 %")
        self.see("A1 G0 memory 1 GiB of 8 GiB")
        expect(self.page.locator("canvas[width]")).to_have_count(4)
        self.visit(f"clients/{allocation['NodeID']}/drivers")
        self.see("acme/gpu/A1")
        self.act("Disable", {"Reason": "loud fan"})
        self.see("disabled: loud fan")
        self.act("Enable")
        expect(self.button("Enable")).to_have_count(0)

    def test_a_host_volume_shows_who_uses_it(self):
        capabilities = [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]
        self.visit("storage")
        self.see("There are no dynamic host volumes")
        self.agent.call("PUT", "/v1/volume/host/create", {"Volume": {"Name": "data", "PluginID": "mkdir", "RequestedCapabilities": capabilities}})
        job = shell_job("db", "sleep 600")
        job["TaskGroups"][0]["Volumes"] = {"data": {"Name": "data", "Type": "host", "Source": "data"}}
        self.agent.register(job)
        self.link("data").click()
        self.see("ready", ".heading")
        self.see(self.allocations("db", "running")[0]["ID"][:8], "table")

    def test_a_csi_volume_and_its_plugin_are_shown(self):
        sources = REPOSITORY / "Tests/Support/CSI"
        shutil.copy(sources / "plugin.py", self.store)
        subprocess.run(["protoc", "-I", sources, f"--python_out={self.store}", "csi.proto"], check=True)
        job = shell_job("plugin", "")
        job["TaskGroups"][0]["Tasks"][0] |= {
            "Driver": "raw_exec",
            "Config": {"command": "/usr/bin/python3", "args": [f"{self.store}/plugin.py", str(self.store), "node"]},
            "CSIPluginConfig": {"ID": "loop", "Type": "monolith", "HealthTimeout": 120_000_000_000},
            "Resources": {"CPU": 100, "MemoryMB": 256},
        }
        self.agent.register(job)
        self.agent.require("the plugin is healthy", lambda: self.agent.call("GET", "/v1/plugin/csi/loop")["ControllersHealthy"] == 1, 120)
        capabilities = [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]
        volume = {"ID": "disk", "Name": "disk", "PluginID": "loop", "RequestedCapacityMin": 8 << 20, "RequestedCapabilities": capabilities}
        self.agent.call("PUT", "/v1/volume/csi/disk/create", {"Volumes": [volume]})
        self.visit("storage")
        self.link("disk").click()
        self.see("schedulable", ".heading")
        self.link("loop").click()
        self.see("controller", "table")
        self.see("running")
