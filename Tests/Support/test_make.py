#!/usr/bin/env python3
"""Tests of the makefiles, their scripts and .ci/run. Each runs in a folder of its own, and builds and installs nothing."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROJECT: Path = Path(__file__).resolve().parents[2]

# Every target that a release has had.
RELEASED_TARGETS: list[str] = """
    bench bench-acl bench-batch bench-bridge bench-cluster bench-cni bench-docker bench-floors bench-gpu bench-isolation
    bench-limits bench-logs bench-neighbours bench-nomad bench-policy bench-proxy bench-pull bench-raft bench-running
    bench-scheduler bench-sweep bench-timeline bench-ui bench-update bench-writer build build-tests chaos check-floor
    check-fuzz clean commit-header csi-crashes deb deb-setup dist docs failover format function-order fuzz-autoscaler
    fuzz-catalog fuzz-cdi fuzz-cloud fuzz-cni fuzz-consensus fuzz-consul fuzz-diagnosis fuzz-dns fuzz-gossip fuzz-grpc
    fuzz-hcl fuzz-images fuzz-jwt fuzz-login fuzz-plugins fuzz-policy fuzz-proxy fuzz-records fuzz-supervisor fuzz-text
    fuzz-transfer fuzz-transport help help-all install leak lint lint-ui network-leaks package-files peers race record-docker
    release rpm run setup sim sim-bugs soak static-libraries tarball test test-acl-nomad test-cni-nomad test-debuggers
    test-docker test-far test-gpu test-gpu-programs test-hosts test-ingress test-install test-isolation test-jobs-nomad
    test-long test-make test-mesh test-metrics-nomad test-nomad test-numbers test-old-libraries test-oracles test-packages
    test-plugins test-pytorch test-regions test-regions-nomad test-resolvers test-seeds test-terraform test-tools
    test-tutorials test-ui test-upgrade test-v2 test-v2-run tour tour-nomad ui uninstall unit v2-setup volume-moves
""".split()


class FolderTest(unittest.TestCase):
    """Runs commands in an empty folder, where stand-ins note their calls."""

    def setUp(self) -> None:
        self.top: Path = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder: Path = self.top / "checkout"
        self.folder.mkdir()
        (self.top / "bin").mkdir()
        (self.top / "calls").touch()

    def stand_in(self, name: str, script: str = "") -> Path:
        program = self.top / "bin" / name
        program.write_text(f'#!/bin/bash\necho "{name} $*" >>{self.top}/calls\n{script}\n')
        program.chmod(0o755)
        return program

    def take_calls(self, name: str) -> list[str]:
        """The arguments of a stand-in's calls since the last look."""
        calls = (self.top / "calls").read_text().splitlines()
        (self.top / "calls").write_text("")
        return [call.removeprefix(f"{name} ") for call in calls if call.startswith(f"{name} ")]

    def output(self, *command: str | Path, fails: bool = False, **variables: str) -> str:
        environment = {"PATH": f"{self.top}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}"} | variables
        result = subprocess.run(command, cwd=self.folder, env=environment, text=True, capture_output=True)
        self.assertEqual(result.returncode != 0, fails, result)
        return result.stdout + result.stderr


class TargetTests(FolderTest):
    def plan(self, *arguments: str, fails: bool = False) -> str:
        return self.output("make", "--dry-run", "-C", PROJECT, f"BUILD={self.folder}", "VERSION=1", *arguments, fails=fails)

    def packages(self, *arguments: str) -> set[str]:
        lines = [line.split() for line in self.plan(*arguments).splitlines() if "install-packages.sh" in line]
        return {package for line in lines for package in line[1:]}

    def test_every_released_target_runs_scripts_that_exist(self) -> None:
        self.plan("no-such-target", fails=True)
        for word in self.plan(*RELEASED_TARGETS).split():
            if word.startswith(("Tests/", "debian/")) and word.endswith((".sh", ".py")):
                self.assertTrue(os.access(PROJECT / word, os.X_OK), word)

    def test_a_first_job_needs_few_packages(self) -> None:
        packages = self.packages("run", "build", "install")
        self.assertIn("libseccomp-dev", packages)
        self.assertLessEqual(len(packages), 25)

    def test_setup_installs_all_that_ci_needs(self) -> None:
        self.assertEqual(self.packages("CI=true", "setup"), self.packages("CI=true", "test", "lint", "check-fuzz", "test-cgroups"))

    def test_a_filter_builds_and_fetches_only_what_its_tests_need(self) -> None:
        for pattern in ["PreemptionSearchTests", "^SchedulerTests.PreemptionSearchTests/theSacrifice"]:
            plan = self.plan("test", f"FILTER={pattern}")
            self.assertIn("SERAI_TARGETS=SchedulerTests ", plan)
            self.assertNotIn("fetch-tool.sh", plan)
        self.assertIn("fetch-tool.sh", self.plan("test", "FILTER=HelloJobTests"))

    def test_run_keeps_the_flags_of_an_earlier_build(self) -> None:
        self.assertIn("-wmo", self.plan("run"))
        (self.folder / "debug.yaml").write_text('args: ["swiftc","-wmo"]')
        self.assertIn("-wmo", self.plan("run"))
        (self.folder / "debug.yaml").write_text('args: ["swiftc"]')
        self.assertNotIn("-wmo", self.plan("run"))

    def test_the_upgrade_starts_from_the_last_release(self) -> None:
        changelog = (PROJECT / "CHANGELOG.md").read_text()
        commits = re.findall(r"^\| [\d.]+ \| `([0-9a-f]+)` \|", changelog, re.MULTILINE)
        self.assertIn(f"Released/build.sh {commits[0]} ", self.plan("test-upgrade"))

    def test_one_failed_simulation_fails_the_run_but_stops_no_other(self) -> None:
        command = [PROJECT / "Tests/Support/run-simulations.sh", self.stand_in("sim", '[ "$2" != 1 ]')]
        self.output(*command, "--seed 1", "--seed 2", "--seed 3", fails=True)
        self.assertEqual(len(self.take_calls("sim")), 3)
        self.output(*command, "--seed 2", "--seed 3")


class PackageTests(FolderTest):
    def setUp(self) -> None:
        super().setUp()
        self.script: str = shutil.copy(PROJECT / "debian/build/install-packages.sh", self.folder)
        self.stand_in("dpkg-query", "echo present installed; echo removed config-files")
        self.stand_in("apt-get", "echo apt runs")
        self.stand_in("id", "echo 0")

    def test_missing_packages_are_named_first_and_installed_once(self) -> None:
        output = self.output(self.script, "present", "removed", "new", "new", "other/present", "first/second")
        self.assertEqual(output.splitlines()[0], "Installing 3 missing packages: removed new first")
        self.assertRegex(self.take_calls("apt-get")[-1], "^install .* --no-upgrade removed new first$")

    def test_without_root_the_command_is_printed(self) -> None:
        self.stand_in("id", "echo 1000")
        self.assertEqual(self.output(self.script, "present"), "")
        self.assertRegex(self.output(self.script, "new", fails=True), "sudo apt-get install .* new")
        self.assertEqual(self.take_calls("apt-get"), [])


class LongTests(FolderTest):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "source").write_text("first")
        self.output("git", "init")
        self.output("git", "add", "source")
        self.output("git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "first")
        self.stand_in("make")

    def parts_run(self, *arguments: str, fails: bool = False, **variables: str) -> list[str]:
        self.output(PROJECT / "Tests/Support/long-tests.py", "results", *arguments, fails=fails, **variables)
        return [call.split()[-1] for call in self.take_calls("make")]

    def test_it_resumes_with_untried_parts_and_then_failed_ones(self) -> None:
        self.stand_in("make", '[ "$2" != a ]')
        self.assertEqual(self.parts_run("a", "b", fails=True), ["a", "b"])
        self.stand_in("make")
        self.assertEqual(self.parts_run("a", "b", "c"), ["c", "a"])
        self.assertEqual(self.parts_run("a", "b", "c"), [])

    def test_an_unfinished_run_is_no_success(self) -> None:
        self.assertEqual(self.parts_run("a", "b", "--minutes=0", fails=True), ["a"])
        self.assertEqual(self.parts_run("a", "b", "--minutes=0"), ["b"])

    def test_a_result_holds_only_for_its_sources_and_settings(self) -> None:
        self.parts_run("a")
        self.assertEqual(self.parts_run("a", MAKEFLAGS=r" -- LONG_TESTS=a\ b"), [])
        self.assertEqual(self.parts_run("a", MAKEFLAGS=" -- HOSTS=small"), ["a"])
        (self.folder / "source").write_text("second")
        self.assertEqual(self.parts_run("a"), ["a"])


class CITests(FolderTest):
    def setUp(self) -> None:
        super().setUp()
        shutil.copytree(PROJECT / ".ci", self.folder / ".ci")
        self.stand_in("apt-get")
        self.stand_in("make", 'echo "oracles: ${SERAI_ORACLES:-none}"; [[ $* != ${FAILING:-} ]]')

    def test_without_the_shared_folder_it_says_what_it_skips(self) -> None:
        self.assertIn("Skipped", self.output(".ci/run").splitlines()[-1])
        self.assertIn("-o build-tests test", self.take_calls("make"))

    def test_with_the_shared_folder_nothing_may_be_missing(self) -> None:
        (self.top / "shared/oracles").mkdir(parents=True)
        (self.top / "shared/oracles/build.sh").write_text("touch built")
        self.assertIn("released is missing", self.output(".ci/run", fails=True))

        (self.top / "shared/released").mkdir()
        self.assertNotRegex(self.output(".ci/run"), "Skipped|oracles: none")
        self.assertTrue((self.folder / "built").exists())

    def test_a_failure_of_any_phase_fails_the_run(self) -> None:
        for arguments in ["build-inputs", "build-tests", "setup", "lint*", "test-tools", "*check-fuzz", "*test-cgroups", "* test"]:
            with self.subTest(arguments):
                self.assertIn("FAILED", self.output(".ci/run", fails=True, FAILING=arguments))


if __name__ == "__main__":
    unittest.main()
