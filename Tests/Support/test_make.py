#!/usr/bin/env python3
"""Tests of the makefiles, their scripts and .ci/run. Each runs in a folder of its own, and builds and installs nothing."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROJECT: Path = Path(__file__).resolve().parents[2]

TABLES: list[str] = ["bench", "fuzz", "lint", "test-long"]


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

    def commit(self) -> None:
        self.output("git", "init", "--initial-branch=main")
        self.output("git", "add", ".")
        self.output("git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "a commit")


class TargetTests(FolderTest):
    def make(self, *arguments: str, fails: bool = False, **variables: str) -> str:
        command = ["make", "--no-print-directory", "-C", PROJECT, f"BUILD={self.folder}", "VERSION=1"]
        return self.output(*command, *arguments, fails=fails, **variables)

    def plan(self, *arguments: str, fails: bool = False, **variables: str) -> str:
        return self.make("--dry-run", *arguments, fails=fails, **variables)

    def listed(self, *arguments: str) -> list[str]:
        return [line.split()[0] for line in self.make(*arguments).splitlines()]

    def whole_plan(self) -> str:
        """The commands of every target, and of every name."""
        plans = [self.plan(*self.listed("help-all"))]
        plans += [self.plan("test-long", f"NAME={name}") for name in self.listed("test-long", "NAME=list")]
        return "".join(plans).replace("\\\n", "")

    def packages(self, *arguments: str) -> set[str]:
        lines = [line.split() for line in self.plan(*arguments).splitlines() if "install-packages.sh" in line]
        return {package for line in lines for package in line[1:]}

    def test_every_target_runs_scripts_that_exist(self) -> None:
        calls = set(re.findall(r"(python3 -\w )?(?<!\S)((?:Tests|debian)/\S+\.(?:sh|py))\s", self.whole_plan()))
        self.assertLessEqual({("", "Tests/Benchmarks/nomad.py"), ("", "Tests/Fuzz/run.sh"), ("", "Tests/Hosts/Install/run.sh")}, calls)
        for interpreter, script in calls:
            self.assertTrue(os.access(PROJECT / script, os.R_OK if interpreter else os.X_OK), script)

    def test_a_name_selects_one_entry_and_is_no_target(self) -> None:
        self.assertEqual(re.findall(r"Tests/Benchmarks/\S+", self.plan("bench", "NAME=nomad")), ["Tests/Benchmarks/nomad.py"])
        self.assertEqual(re.findall(r"run\.sh \S+", self.plan("fuzz", "NAME=hcl")), ["run.sh hcl"])
        self.assertRegex(self.plan("test-long", "NAME=chaos"), "--build-tests.*\nSERAI_CHAOS_SECONDS=300 ")
        for target in ["bench-nomad", "fuzz-hcl", "chaos"]:
            self.plan(target, fails=True)

    def test_an_unknown_name_is_refused_with_the_list(self) -> None:
        for target in TABLES:
            names = self.make(target, "NAME=list")
            self.assertRegex(names, r"\A([a-z0-9-]+ +\S.*\n){5,}\Z")
            self.assertRegex(self.plan(target, "NAME=%", fails=True), rf"\A{re.escape(names)}.*has no NAME=%")

    def test_a_name_comes_only_from_the_command_line_and_goes_no_further(self) -> None:
        self.assertIn("shellcheck", self.plan("lint", NAME="this-host"))
        flags = self.make("--eval=flags: ; @echo $$MAKEFLAGS", "flags", "NAME=slow", "HOSTS=small").split()
        self.assertIn("HOSTS=small", flags)
        self.assertNotIn("NAME=slow", flags)

    def test_every_fuzzer_has_a_name_and_is_a_long_test(self) -> None:
        fuzzers = sorted(source.parent.name.lower() for source in PROJECT.glob("Tests/Fuzz/*/*.swift"))
        self.assertEqual(self.listed("fuzz", "NAME=list"), fuzzers)
        self.assertLessEqual({"chaos", "v2-exec", *(f"fuzz-{name}" for name in fuzzers)}, set(self.plan("test-long").split()))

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

    def test_no_build_folder_gets_two_sets_of_flags(self) -> None:
        plan = self.whole_plan() + self.plan("CI=true", "test") + self.plan("INCREMENTAL=1", "run", "test")
        flags_by_folder: dict[tuple[str, bool], set[str]] = {}
        for flags in re.findall(r"(?m)^(?!Tests/Support/Released).*\bswift build (.*?)(?:2>&1|&&|$)", plan):
            path = re.search(r"--(?:scratch|package)-path (\S+)", flags)
            compiler_flags = " ".join(re.sub(r"--build-tests|--product \S+", "", flags).split())
            flags_by_folder.setdefault((path[1] if path else "", "-c release" in flags), set()).add(compiler_flags)

        self.assertIn("-wmo", "".join(flags_by_folder["", False]))
        self.assertGreaterEqual(len(flags_by_folder), 6)
        for folder, flags in flags_by_folder.items():
            self.assertEqual(len(flags), 1, (folder, flags))

    def test_an_incremental_build_runs_its_own_programs(self) -> None:
        plan = self.plan("INCREMENTAL=1", "run", "test", "check", "check-fuzz")
        self.assertIn(f"{self.folder}/incremental/debug/seraiPackageTests.xctest", plan)
        self.assertNotRegex(plan, f"{self.folder}/debug|-wmo|-debug-info-format")

    def test_only_a_release_build_records_the_commit(self) -> None:
        self.assertNotIn("commit.h", self.plan("setup", "run", "build", "docs", "test"))
        self.assertIn("commit.h", self.plan("release"))

    def test_the_package_can_list_the_programs_that_tests_start(self) -> None:
        command = ["swift", "package", "--package-path", PROJECT, "--scratch-path", self.folder, "dump-package"]
        for variables, is_listed in [({}, False), ({"SERAI_LIST_USED": "1"}, True)]:
            package, _ = json.JSONDecoder().raw_decode(self.output(*command, HOME=str(self.top), **variables))
            tests = next(target for target in package["targets"] if target["name"] == "IntegrationTests")
            self.assertEqual({"byName": ["CommandLine", None]} in tests["dependencies"], is_listed)

    def test_the_upgrade_starts_from_the_last_release(self) -> None:
        changelog = (PROJECT / "CHANGELOG.md").read_text()
        commits = re.findall(r"^\| [\d.]+ \| `([0-9a-f]+)` \|", changelog, re.MULTILINE)
        self.assertIn(f"Released/build.sh {commits[0]} ", self.plan("test-long", "NAME=upgrade"))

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
        self.commit()
        self.stand_in("make")

    def parts_run(self, *arguments: str, fails: bool = False, **variables: str) -> list[str]:
        self.output(PROJECT / "Tests/Support/long-tests.py", "results", *arguments, fails=fails, **variables)
        return [call.split("NAME=")[-1] for call in self.take_calls("make")]

    def test_it_resumes_with_untried_parts_and_then_failed_ones(self) -> None:
        self.stand_in("make", '[ "$3" != NAME=a ]')
        self.assertEqual(self.parts_run("a", "b", fails=True), ["a", "b"])
        self.stand_in("make")
        self.assertEqual(self.parts_run("a", "b", "c"), ["c", "a"])
        self.assertEqual(self.parts_run("a", "b", "c"), [])

    def test_a_part_is_a_long_test_or_a_fuzzer(self) -> None:
        self.output(PROJECT / "Tests/Support/long-tests.py", "results", "chaos", "fuzz-hcl")
        self.assertEqual([call.split()[1:] for call in self.take_calls("make")], [["test-long", "NAME=chaos"], ["fuzz", "NAME=hcl"]])

    def test_an_unfinished_run_is_no_success(self) -> None:
        self.assertEqual(self.parts_run("a", "b", "--minutes=0", fails=True), ["a"])
        self.assertEqual(self.parts_run("a", "b", "--minutes=0"), ["b"])

    def test_a_result_holds_only_for_its_sources_and_settings(self) -> None:
        self.parts_run("a")
        self.assertEqual(self.parts_run("a", MAKEFLAGS=r" -- LONG_TESTS=a\ b"), [])
        self.assertEqual(self.parts_run("a", MAKEFLAGS=" -- HOSTS=small"), ["a"])
        (self.folder / "source").write_text("second")
        self.assertEqual(self.parts_run("a"), ["a"])


class CheckTests(FolderTest):
    """`make check` in a small package, in which High imports Low, and Low imports the shim CLow."""

    NEEDS: dict[str, list[str]] = {
        "CShims/CLow": [],
        "Sources/Low": ["CLow"],
        "Sources/High": ["CLow", "Low"],
        "Tests/LowTests": ["CLow", "Low"],
        "Tests/HighTests": ["CLow", "Low", "High"],
        "Tests/LayoutTests": [],
        "Tests/DocumentationTests": [],
        "Tests/IntegrationTests": ["CLow", "Low", "High"],
    }
    SUITES: dict[str, str] = {
        "LowTests.QuickTests": "",
        "LowTests.SearchTests": "",
        "HighTests.TopTests": "",
        "DocumentationTests.LinkTests": "",
        "IntegrationTests.JobTests": "Registry.start()",
        "IntegrationTests.PageTests": 'read("docs/page.md")',
        "IntegrationTests.ReleasedDataTests": "",
    }

    def setUp(self) -> None:
        super().setUp()
        targets = [
            {
                "name": Path(folder).name,
                "path": folder,
                "type": "test" if folder.endswith("Tests") else "regular",
                "dependencies": [{"byName": [name, None]} for name in needs],
            }
            for folder, needs in self.NEEDS.items()
        ]
        (self.top / "package.json").write_text(json.dumps({"targets": targets}))
        self.stand_in("swift", f'if [ $1 = package ]; then cat {self.top}/package.json; else [ "${{FAILING:-}}" != swift ]; fi')
        for name in ["make", "runner"]:
            self.stand_in(name, f'[ "${{FAILING:-}}" != {name} ]')

        for suite, body in self.SUITES.items():
            self.change(f"Tests/{suite.replace('.', '/')}.swift", f"@Suite struct {suite.split('.')[1]} {{\n  @Test func a() {{ {body} }}\n}}")
        self.change("CShims/CLow/low.c", '#include "../shared.h"')
        self.change("Sources/High/Old.swift")
        self.commit()

    def change(self, path: str, line: str = "// Changed.") -> None:
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        with (self.folder / path).open("a") as file:
            print(line, file=file)

    def check(self, base: str = "main", fails: bool = False, **variables: str) -> str:
        (self.top / "calls").write_text("")
        command = [PROJECT / "Tests/Support/check.py", "--base", base, "--long", "LowTests.SearchTests", "--", "runner"]
        return self.output(*command, fails=fails, **variables)

    def suites_run(self, base: str = "main") -> set[str]:
        self.check(base)
        _, only, _, skip = self.take_calls("runner")[0].split()
        return {suite.split(".")[1] for suite in self.SUITES if re.search(only, suite) and not re.search(skip, suite)}

    def test_a_file_selects_the_suites_that_it_can_affect(self) -> None:
        for path, suites in {
            "LICENSE": set(),
            "Sources/High/Old.swift": {"TopTests"},
            "Sources/Low/New.swift": {"QuickTests", "TopTests"},
            "Sources/High/State/Migration/Formats.swift": {"TopTests", "ReleasedDataTests"},
            "CShims/shared.h": {"QuickTests", "TopTests"},
            "Tests/LowTests/SearchTests.swift": {"QuickTests", "SearchTests"},
            "Tests/IntegrationTests/JobTests.swift": {"JobTests"},
            "Tests/IntegrationTests/Registry.swift": {"JobTests"},
            "docs/page.md": {"LinkTests", "PageTests"},
            "docs/other.md": {"LinkTests"},
        }.items():
            with self.subTest(path):
                self.change(path)
                self.assertEqual(self.suites_run(), suites)
            self.commit()

    def test_the_change_begins_where_the_branch_left_its_base(self) -> None:
        self.output("git", "branch", "topic")
        self.change("Sources/Low/OnMain.swift")
        self.commit()

        self.output("git", "switch", "topic")
        (self.folder / "Sources/High/Old.swift").unlink()
        self.commit()
        self.assertEqual(self.suites_run(), {"TopTests"})
        self.assertEqual(self.suites_run("HEAD"), set())
        self.assertIn("BASE=", self.check("gone", fails=True))

    def test_it_builds_and_lints_only_what_it_selects(self) -> None:
        self.change("Sources/High/New.swift")
        self.change("script.sh")
        self.assertRegex(self.check(), "test targets: +HighTests LayoutTests\n")
        self.assertEqual(
            [call.removeprefix("--no-print-directory ") for call in self.take_calls("make")],
            ["lint NAME=shell", "selected-tests TEST_TARGETS=High HighTests IntegrationTests LayoutTests"],
        )

        self.check()
        self.assertEqual(self.take_calls("swift")[-1], "format lint --strict --parallel Sources/High/New.swift")

    def test_a_failure_of_any_step_fails_the_check(self) -> None:
        self.change("Sources/High/New.swift")
        for program, step in {"swift": "swift format lint", "make": "the build", "runner": "the tests"}.items():
            self.assertIn(f"failed in: {step}.", self.check(fails=True, FAILING=program))


class RunnerTests(FolderTest):
    def setUp(self) -> None:
        super().setUp()
        self.bundle: Path = self.stand_in("bundle", '[ $3 = --list-tests ] && echo "A.B/c() A.B/d() E.F/g()" || echo "Ran 1 test"')
        self.stand_in("unshare", 'shift 5; exec "$@"')

    def run_with(self, test: str, fails: bool = False) -> str:
        (self.folder / "smoke").write_text(f"# A comment.\n\n{test}\n")
        options = ["--log=log", "--processes=1", "--only=^E", "--also=smoke", "--alone", "NotBuilt.Suite"]
        return self.output(PROJECT / "Tests/Support/run-tests.py", self.bundle, *options, fails=fails)

    def test_a_listed_test_runs_without_the_rest_of_its_suite(self) -> None:
        self.run_with("A.B/c()")
        filters = [call.split()[-1] for call in self.take_calls("bundle") if "--filter" in call]
        self.assertEqual([test for test in ["A.B/c()", "A.B/d()", "E.F/g()"] if re.search("|".join(filters), test)], ["A.B/c()", "E.F/g()"])

    def test_a_listed_test_that_has_gone_fails_the_run(self) -> None:
        self.assertIn("no such test: A.B/gone()", self.run_with("A.B/gone()", fails=True))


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
