"""Running, watching and changing jobs, on an agent without ACLs."""

import json
import re
from urllib.parse import quote

from harness import BrowserTest, expect, shell_job

SOURCE = """variable "word" {}
job "typed" {
  group "g" {
    task "t" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "i=0; while true; do i=$((i+1)); echo ${var.word} $i; echo noise; sleep 0.2; done"]
      }
    }
  }
}
"""


class JobTests(BrowserTest):
    def write(self, source):
        self.page.locator(".CodeMirror").click()
        self.page.keyboard.press("Control+a")
        self.page.keyboard.insert_text(source)

    def test_the_queue_and_the_chain_follow_a_dependency(self):
        self.agent.register(shell_job("second", "true", "batch") | {"Dependency": {"Jobs": [{"Name": "first"}]}})
        self.visit("queue")
        self.see('job "first" to be successful')
        self.link("second").click()
        self.see("is not registered")
        self.agent.register(shell_job("first", "true", "batch"))
        self.allocations("second", "complete")
        self.link("Queue").click()
        self.see("No jobs are waiting")
        self.see("100 %")

    def test_a_job_from_the_editor_runs_and_its_log_is_followed(self):
        self.expect_failures("400")
        self.visit("")
        self.link("Run your first job").click()
        self.write(SOURCE.replace("driver =", "drivr ="))
        self.page.get_by_label("var.word").fill("tick")
        self.button("Plan").click()
        expect(self.page.locator(".CodeMirror-code > div").nth(4)).to_contain_text('Did you mean "driver"')
        self.write(SOURCE)
        self.button("Plan").click()
        self.see("1 to place")
        self.see("+ Group g", ".diff")
        # The job sets nothing else, so any other line is a default that the UI does not know.
        shown = {line.split()[1].rstrip(":") for line in self.page.locator(".diff div").all_inner_texts()}
        self.assertEqual(shown, {"Name", "Type", "Group", "Count", "Task", "Driver", "Config", "args[0]", "args[1]", "command", "Resources", "CPU", "Memory"})
        self.see(re.compile("CPU: 100 MHz.*Memory: 300 MiB"), ".diff")
        self.page.get_by_role("button", name="lines of defaults").click()
        self.see("HealthyDeadline: 5 min", ".diff")
        self.button("Run").click()
        self.see("healthy", ".heading")
        self.page.locator("a.id").first.click()
        self.see("of 300 MiB limit")
        self.link("Logs").click()
        self.see("tick 1\n", ".log")
        self.see(f"tick {self.page.locator('.log').inner_text().count('tick') + 2}", ".log")
        self.page.get_by_label("Timestamps").check()
        self.page.get_by_label("Lines matching").fill("^tick [12]$")
        self.page.get_by_label("Lines matching").press("Enter")
        expect(self.page.locator(".log")).to_have_text(re.compile(r"^\S+Z tick 1\s+\S+Z tick 2\s*$"))
        self.page.get_by_label("Lines matching").fill("")
        self.page.get_by_label("Lines matching").press("Enter")
        self.see("noise", ".log")
        self.page.get_by_label("Search the log").fill("TICK 2")
        self.see("tick 2", ".log mark")
        expect(self.page.locator(".log")).not_to_contain_text("noise")
        self.visit("jobs/typed@default/definition")
        self.see('variable "word"', ".CodeMirror")
        self.button("Edit").click()
        expect(self.page.get_by_label("var.word")).to_have_value("tick")

    def test_an_edit_does_not_silently_undo_a_later_change(self):
        def run(word):
            path = self.folder() / "typed.hcl"
            path.write_text(SOURCE.replace('"word" {}', '"word" {}\nvariable "note" { default = "x" }'))
            self.assertEqual(self.serai("job", "run", "-detach", "-var", f"word={word}", "-var", "note=", str(path)).returncode, 0)

        def edit_again():
            self.page.go_back()
            self.button("Edit").click()

        run("first")
        self.visit("jobs/typed@default")
        self.button("Edit").click()
        expect(self.page.get_by_label("var.word")).to_have_value("first")
        run("second")
        edit_again()
        expect(self.page.get_by_label("var.word")).to_have_value("second")

        self.page.get_by_label("var.word").fill("mine")
        run("third")
        edit_again()
        expect(self.page.get_by_label("var.word")).to_have_value("mine")
        self.button("Plan").click()
        self.see("Plan for typed")
        self.see("is now at version 2")
        self.button("Run").click()
        self.see("Registered typed", ".toasts")
        self.assertEqual(self.agent.call("GET", "/v1/job/typed/submission?version=3")["VariableFlags"], {"word": "mine", "note": ""})

    def test_an_edit_keeps_the_values_of_a_variables_block(self):
        path = self.folder() / "typed.hcl"
        path.write_text(SOURCE.replace('variable "word" {}', 'variables {\n  word = "default"\n}'))
        self.assertEqual(self.serai("job", "run", "-detach", "-var", "word=given", str(path)).returncode, 0)

        self.visit("jobs/typed@default")
        self.button("Edit").click()
        expect(self.page.get_by_label("var.word")).to_have_value("given")
        self.button("Plan").click()
        self.see("Nothing differs")

    def test_a_job_that_reads_a_file_is_edited_as_json(self):
        self.expect_failures("400")
        folder = self.folder()
        (folder / "word").write_text("tick")
        (folder / "typed.hcl").write_text(SOURCE.replace('variable "word" {}', "").replace("var.word", f'file("{folder}/word")'))
        self.assertEqual(self.serai("job", "run", "-detach", str(folder / "typed.hcl")).returncode, 0)

        self.visit("jobs/typed@default")
        self.button("Edit").click()
        self.see("this is the job as JSON")
        self.button("Plan").click()
        self.see("Nothing differs")

    def test_a_plan_is_not_green_if_the_job_would_wait(self):
        self.visit("jobs/run")
        self.write(json.dumps(shell_job("second", "true", "batch") | {"Dependency": {"Jobs": [{"Name": "first"}]}}))
        self.button("Plan").click()
        self.see("Not all of the job would start now")

    def test_a_double_click_launches_once(self):
        self.agent.register(shell_job("yearly", "true", "batch") | {"Periodic": {"Enabled": True, "Specs": ["0 0 29 2 *"], "SpecType": "cron"}})
        launches = []
        self.page.on("request", lambda request: launches.append(request) if "/periodic/force" in request.url else None)
        self.visit("jobs/yearly@default")
        self.button("Launch now").dblclick()
        self.see("Launched", ".toasts")
        self.assertEqual(len(launches), 1)

    def test_a_terminal_runs_commands_and_their_files_are_shown(self):
        self.agent.register(shell_job("shell", "sleep 600"))
        self.visit(f"allocations/{self.allocations('shell', 'running')[0]['ID']}/task/exec")
        self.type_in_terminal("echo sum-$((6*7)) | tee /local/answer")
        self.see("sum-42", ".xterm")
        # Text without keys, a composition, a phone's Backspace and a paste each arrive once, in order.
        self.page.keyboard.type("echo a b")
        self.page.keyboard.insert_text("cX")
        self.page.evaluate("document.activeElement.dispatchEvent(new InputEvent('beforeinput', {inputType: 'deleteContentBackward'}))")
        devtools = self.context.new_cdp_session(self.page)
        devtools.send("Input.imeSetComposition", {"text": "ni", "selectionStart": 2, "selectionEnd": 2})
        devtools.send("Input.insertText", {"text": "你"})
        self.context.grant_permissions(["clipboard-read", "clipboard-write"])
        self.page.evaluate("navigator.clipboard.writeText('d')")
        self.page.keyboard.press("Shift+Insert")
        self.page.keyboard.insert_text("e >/local/typed; busybox od -An -tx1 /local/typed\n")
        self.see("a bc你de\n".encode().hex(" "), ".xterm")
        self.page.keyboard.type("exit 3\n")
        self.see("exited with status 3")
        for name in ("Files", "local/", "answer"):
            self.link(name).click()
        self.see("sum-42", "pre")
        with self.page.expect_download() as download:
            self.button("Download").click()
        self.assertEqual(download.value.path().read_text(), "sum-42\n")

    def test_a_canary_is_promoted_and_the_next_is_failed_and_reverted(self):
        def register(seconds):
            job = shell_job("web", f"sleep {seconds}", count=2)
            job["TaskGroups"][0]["Update"]["Canary"] = 1
            self.agent.register(job)

        def deployment_is(status):
            self.agent.require(status, lambda: (self.agent.call("GET", "/v1/job/web/deployment") or {}).get("Status") == status)

        register(600)
        deployment_is("successful")
        self.visit("")
        self.see("Nothing is failing")
        register(601)
        self.link("See the canaries").click()
        expect(self.page.locator(".cell")).to_have_text([re.compile("healthy v1 canary"), "not placed", re.compile("healthy v0"), re.compile("healthy v0")])
        self.see("2 of 2 running, 2 passing", ".facts")
        self.button("Promote canaries").click()
        deployment_is("successful")
        register(602)
        self.see("Deployment of version 2")
        self.act("Fail")
        deployment_is("failed")
        self.act("Revert to version 1")
        self.link("Versions").click()
        self.see('"sleep 602" → "sleep 601"', ".diff")
        self.see("The same as version 1. Submitted")
        self.link("Deployments").click()
        self.see("failed")

    def test_scaling_shows_the_servers_warning(self):
        job = shell_job("cache", "sleep 600", count=2)
        job["TaskGroups"][0]["EphemeralDisk"] = {"Sticky": True, "Required": False, "SizeMB": 50}
        self.agent.register(job)
        self.visit("jobs/cache@default")
        self.see("healthy", ".heading")
        self.act("Scale", {"Count": "1"})
        self.see("are scaled away give up their sticky disks", ".toasts")

    def test_a_job_is_scaled_restarted_stopped_and_started(self):
        self.expect_failures("404")  # The job has no source.
        self.agent.register(shell_job("web", "sleep 600"))
        self.visit("jobs/web@default")
        self.see("healthy", ".heading")
        self.act("Scale", {"Count": "2"})
        self.allocations("web", "running", 2)
        self.act("Restart")
        self.assertEqual([each["TaskStates"]["task"]["Restarts"] for each in self.allocations("web", "running", 2)], [1, 1])
        self.act("Stop")
        self.allocations("web", "running", 0)
        self.act("Start")
        self.see("2 running")

    def test_a_dispatched_job_is_a_child_of_its_parent(self):
        job = shell_job("mail", "echo to $NOMAD_META_to", "batch")
        self.agent.register(job | {"ParameterizedJob": {"MetaRequired": ["to"], "Payload": "forbidden"}})
        self.visit("jobs/mail@default")
        self.act("Dispatch", {"meta.to": "ada"})
        self.see("complete", ".heading")
        self.link("mail").click()
        self.see("mail: to=ada", "table")
        self.link("Runs").click()
        self.page.locator("tbody a").first.click()
        self.see("to ada", ".log")
        self.see("mail: to=ada", "table")

    def test_the_overview_says_what_is_wrong_and_why(self):
        self.visit("")
        self.agent.register(shell_job("broken", "exit 7"))
        huge = shell_job("huge", "sleep 600")
        huge["TaskGroups"][0]["Tasks"][0]["Resources"]["MemoryMB"] = 9_000_000
        self.agent.register(huge)
        expect(self.page.locator("li", has_text="broken").first).to_contain_text("exited with status 7")
        expect(self.page.locator("li", has_text="huge").first).to_contain_text(re.compile("Needs .* of memory; .* has"))
        expect(self.page.locator("li", has_text="huge").first).not_to_contain_text("cannot be placed")
        self.link("huge").click()
        self.see("has 0 of 1 placed")
        expect(self.page.locator(".notice").first).to_have_text(re.compile("^Group"))
        self.link("Evaluations").click()
        self.page.get_by_label("Search by job or ID").fill("HUG")
        expect(self.page.locator("tbody")).not_to_contain_text("broken")
        self.page.get_by_role("row", name="Job submitted").locator("a.id").click()
        self.see("is exhausted on 1 node", ".notice")
        self.see(re.compile(r"Serai \d+\.\d+"), ".sections")

    def test_failing_checks_show_on_every_page(self):
        job = shell_job("payments", "touch /local/ok; sleep 600")
        check = {"Name": "ready", "Type": "script", "TaskName": "task", "Command": "/bin/busybox", "Args": ["sh", "-c", "test -e /local/ok || exit 2"], "Interval": 10**9, "Timeout": 30 * 10**9}
        job["TaskGroups"][0]["Services"] = [{"Name": "payments", "Checks": [check]}]
        self.agent.register(job)
        self.visit("")
        self.link("1 healthy").click()
        self.see("payments", "tbody")
        self.page.go_back()
        self.serai("alloc", "exec", "-i=false", "-job", "payments", "/bin/busybox", "rm", "/local/ok")
        for link, within in ((None, ".findings li"), ("Jobs", "tbody tr"), ("payments", "main")):
            if link:
                self.link(link).click()
            for text in ("failing", "1 of 1 running, 0 passing", '"ready" of service "payments" fails'):
                self.see(text, within)
        row = self.page.locator("tr", has=self.page.locator("a.id"))
        row.scroll_into_view_if_needed()
        expect(row).to_contain_text(re.compile(r"unhealthy.*\d MHz[\d.]+ [KM]iB"))
        row.locator("a.id").click()
        expect(self.page.get_by_role("row", name="Received")).to_contain_text(re.compile(r"\d\d:\d\d:\d\d"))

    def test_a_failed_deployment_says_why_after_its_rollback(self):
        def register(script):
            job = shell_job("api", script)
            job["TaskGroups"][0]["Update"] |= {"AutoRevert": True, "MinHealthyTime": 10**6 if "sleep" in script else 60 * 10**9, "ProgressDeadline": 0}
            self.agent.register(job)

        register("sleep 600")
        self.visit("jobs/api@default")
        self.see("healthy", ".heading")
        register("echo no database >&2; exit 7")
        self.see("Version 1 failed and was rolled back")
        self.see("healthy", ".heading")
        self.see(re.compile("exited with status 7.*no database", re.S), ".failure")
        self.see("1 of 1 running, 1 passing", ".facts")
        expect(self.page.locator(".notice.bad")).to_have_count(0)
        self.link("Its deployment").click()
        expect(self.page.locator(".cell")).to_have_text([re.compile("failed v1")])
        self.link("Versions").click()
        self.see("MinHealthyTime: 1 min → 1 ms", ".diff")
        self.see(re.compile("automatic rollback to version 0.*Version 1.*rolled back", re.S))

        def is_collected():
            self.agent.call("PUT", "/v1/system/gc")
            return all(each["JobVersion"] != 1 for each in self.agent.call("GET", "/v1/job/api/deployments") or [])

        self.agent.require("the failed deployment is collected", is_collected, 60)
        self.visit("jobs/api@default")
        self.see(re.compile("Version 1 failed and was rolled back.*version 2 is a copy of version 0.*garbage collected.*status 7"))

        self.link("Versions").click()
        self.act("Tag", {"Name": "known good"})
        self.page.get_by_label("Changes since").select_option(label="Version 2 (known good)")
        expect(self.page.locator("section", has=self.page.get_by_role("heading", name="Version 0"))).to_contain_text("Nothing differs")
        self.act("Remove tag")
        expect(self.page.locator(".tag")).to_have_count(0)

    def test_a_batch_job_counts_its_work_and_its_failed_allocation_says_why(self):
        job = shell_job("work", "test $NOMAD_ALLOC_INDEX != 1 || { echo bad input >&2; exit 7; }", "batch", count=3)
        job["TaskGroups"][0]["Networks"] = [{"DynamicPorts": [{"Label": "http"}]}]
        self.agent.register(job)
        self.agent.register(shell_job("later", "true", "batch") | {"ParameterizedJob": {}})
        self.visit("jobs")
        self.see("parameterized batch", "tbody")
        self.page.get_by_label("Status").select_option(label="Needs attention")
        expect(self.page.locator("tbody tr")).to_have_text([re.compile("^workfailed2 of 3 complete, 1 failed")])
        self.link("work").click()
        self.see("2 of 3 complete, 1 failed", ".facts")
        self.see("bad input", ".log")
        expect(self.page.locator(".heading button")).to_have_text(["Edit", "Stop", "Purge"])
        expect(self.page.locator(".tabs")).not_to_contain_text("Deployments")
        self.page.locator("tr", has_text="group[1]").locator("a.id").click()
        self.see("work.group[1]", "h1")
        self.see("Task task exited with status 7", ".notice.bad")
        self.see("bad input", ".log")
        self.see(re.compile("TerminatedIt exited with status 7.*Started", re.S))
        expect(self.page.locator("a[href^='http://10.99.0.1:'], a[href$='/exec']")).to_have_count(0)
        self.link("task").click()
        self.see('/bin/busybox sh -c "test $NOMAD_ALLOC_INDEX')

    def test_the_output_of_a_crash_is_shown_once(self):
        job = shell_job("flaky", "test -e /local/crashed && exec sleep 600; touch /local/crashed; echo no database >&2; exit 7")
        check = {"Type": "tcp", "Interval": 10**9, "Timeout": 30 * 10**9}
        job["TaskGroups"][0] |= {"Networks": [{"DynamicPorts": [{"Label": "http"}]}], "Services": [{"Name": "flaky", "Provider": "nomad", "PortLabel": "http", "Checks": [check]}]}
        job["TaskGroups"][0] |= {"RestartPolicy": {"Attempts": 1, "Delay": 10**6}, "Update": {"MaxParallel": 0}}
        self.agent.register(job)
        self.visit("jobs/flaky@default")
        self.see("End of stderr of task task")
        self.see("Latest failure")
        expect(self.page.locator(".log", has_text="no database")).to_have_count(1)

    def test_a_reschedule_delay_is_told_once_and_in_local_time(self):
        job = shell_job("mailer", "exit 7")
        job["TaskGroups"][0]["ReschedulePolicy"] = {"Unlimited": True, "Delay": 5 * 3600 * 10**9, "DelayFunction": "constant"}
        self.agent.register(job)
        self.agent.require("it waits", lambda: "reschedule delay" in self.agent.call("GET", "/v1/job/mailer/health")["Reason"], 60)
        with self.page.expect_response(re.compile("/why")) as answer:
            self.visit("jobs/mailer@default")
        answer.value.finished()
        self.see(re.compile(r"until \w+ \d+, [\d:]+ \(in 4 h 5\d min\)"), ".notice.bad")
        self.assertEqual(self.page.locator(".notice.bad").inner_text().count("reschedule delay"), 1)

    def test_an_allocation_shows_its_failing_check_and_not_the_past_verdict(self):
        job = shell_job("shop", "exec /bin/busybox httpd -f -p $NOMAD_PORT_http -h /local")
        check = {"Name": "alive", "Type": "http", "Path": "/ok", "Interval": 10**9, "Timeout": 30 * 10**9}
        job["TaskGroups"][0] |= {"Networks": [{"DynamicPorts": [{"Label": "http"}]}], "Services": [{"Name": "shop", "Provider": "nomad", "PortLabel": "http", "Checks": [check]}]}
        job["TaskGroups"][0]["Update"]["HealthCheck"] = "manual"
        self.agent.register(job)
        (allocation,) = self.allocations("shop", "running")
        deployment = self.agent.call("GET", "/v1/job/shop/deployment")["ID"]
        self.agent.call("PUT", f"/v1/deployment/allocation-health/{deployment}", {"DeploymentID": deployment, "UnhealthyAllocationIDs": [allocation["ID"]]})
        for path in ("jobs/shop@default/allocations", f"clients/{allocation['NodeID']}"):
            self.visit(path)
            self.see('Check "alive" of service "shop" fails', "tbody")
        self.page.locator("a.id").click()
        self.see("critical HTTP 404")
        expect(self.page.locator(".notice")).to_have_text([re.compile('^Check "alive" of service "shop" fails')])
        self.serai("alloc", "exec", "-i=false", allocation["ID"], "/bin/busybox", "touch", "/local/ok")
        expect(self.page.locator(".notice")).to_have_text([re.compile("^Its deployment found it unhealthy")])

    def test_actions_variables_logs_and_unknown_addresses(self):
        job = shell_job("web", "touch /local/in; tail -f /local/in")
        script = r"printf '\033[31m<b>red\033[0m plain\n' | tee -a /local/in; exit 3"
        job["TaskGroups"][0]["Tasks"][0]["Actions"] = [{"Name": "say", "Command": "/bin/busybox", "Args": ["sh", "-c", script]}]
        self.agent.register(job)
        self.agent.call("PUT", "/v1/var/nomad/jobs/web", {"Items": {"a": "b"}})
        self.agent.call("PUT", "/v1/var/nomad/jobs/website", {"Items": {"a": "b"}})
        own = f"allocations/{self.allocations('web', 'running')[0]['ID']}"
        self.visit(f"{own}/task/logs")
        self.see("This log is empty")
        self.button("Pause").click()
        self.serai("action", "-i=false", "-job", "web", "say")
        self.see("1 new line waiting")
        expect(self.page.locator(".log")).to_have_text("")
        self.button("Resume").click()
        expect(self.page.locator(".log")).to_have_text("<b>red plain")
        expect(self.page.locator(".log span")).to_have_css("color", "rgb(244, 112, 103)")

        # A stream whose first bytes are late is loading, not empty.
        self.page.add_init_script("""{
            const real = fetch;
            window.fetch = async (url, options) => {
                if (url.includes("follow=true")) return new Response(new ReadableStream());
                const answer = await real(url, options);
                if (url.includes("offset=1")) answer.clone().text().then(() => setTimeout(() => document.body.classList.add("asked"), 50));
                return answer;
            };
        }""")
        self.page.reload()
        expect(self.page.locator("body.asked .log-status")).to_have_text("Loading…")

        self.link("web").click()
        self.link("Actions").click()
        self.act("Run")
        self.see(re.compile("exited with status 3.*<b>red plain"))
        self.page.locator(".tabs").get_by_role("link", name="Variables").click()
        expect(self.page.locator("tbody a")).to_have_text(["Create", "nomad/jobs/web", "Create", "Create"])
        for path in ("jobs/web@default/nonsense", "jobs/web@default/versions/1", "allocations", f"{own}/nonsense", f"{own}/task/nonsense", "exec"):
            self.visit(path)
            self.see("Not found", "h1")

    def test_the_plan_names_its_warnings_and_what_it_would_preempt(self):
        self.agent.call("PUT", "/v1/operator/scheduler/configuration", {"PreemptionConfig": {"ServiceSchedulerEnabled": True}})
        job = shell_job("humble", "sleep 600")
        job["TaskGroups"][0]["Tasks"][0]["Resources"]["CPU"] = 60_000
        self.agent.register(job | {"Priority": 10})
        self.allocations("humble", "running")
        self.visit("jobs/run")
        job["TaskGroups"][0]["Tasks"][0]["Resources"]["IOPS"] = 5
        self.write(json.dumps({"Job": job | {"ID": "urgent", "Name": "urgent", "Priority": 90}}))
        self.button("Plan").click()
        expect(self.page.locator("section", has_text="Preemptions")).to_contain_text("humble")
        self.see("iops has no effect", ".notice.warning")

    def test_lists_filter_by_pool_and_node_and_a_finished_job_is_purged(self):
        self.agent.call("POST", "/v1/node/pools", {"Name": "far"})
        self.agent.register(shell_job("far", "true") | {"NodePool": "far"})
        self.agent.register(shell_job("done", "true", "batch", count=2))
        rows = self.page.locator("tbody tr")
        self.visit("jobs")
        expect(rows).to_have_count(2)
        self.page.get_by_label("Node pool").select_option("far")
        expect(rows).to_have_text([re.compile("^far")])
        self.visit("jobs/done@default/allocations?node=other")
        self.see("No allocation matches")
        self.page.get_by_role("combobox", name="Node", exact=True).select_option(index=1)
        expect(rows).to_have_count(2)
        self.expect_failures("404")  # The page may hear of the purge before its request is answered.
        self.act("Purge")
        expect(rows).to_have_text([re.compile("^far")])

    def test_jobs_are_searched_filtered_and_paged(self):
        for number in range(30):
            self.agent.register(shell_job(f"job-{number}.x", "true", "batch" if number < 3 else "service", count=0))
        self.visit("jobs")
        rows = self.page.locator("tbody tr")
        expect(rows).to_have_count(25)
        self.button("Next").click()
        expect(rows).to_have_count(5)
        self.page.get_by_label("Search jobs").fill("JOB-1")
        expect(rows).to_have_count(11)
        self.page.get_by_label("Type").select_option("batch")
        expect(rows).to_have_count(1)
        self.page.get_by_label("Type").select_option("periodic")
        self.page.get_by_label("Search jobs").fill('("\\')
        self.see("No job matches")
        self.page.locator("h1").click()
        self.page.keyboard.type("/job-27")
        self.see("job-27.x", "#targets")
        self.page.keyboard.press("Enter")
        self.see("job-27.x", "h1")

    def test_a_failed_launch_is_explained_after_garbage_collection(self):
        self.expect_failures("404")
        job = shell_job("nightly", "seq 9000; echo no space for the backup >&2; tail /dev/zero", "batch")
        self.agent.register(job | {"Periodic": {"Spec": "0 3 29 2 *", "SpecType": "cron", "Enabled": True}})
        self.visit("jobs/nightly@default")
        self.button("Launch now").click()
        self.see("killed at its own memory limit of 32 MiB")
        (run,) = self.agent.call("GET", "/v1/job/nightly/runs")
        self.assertEqual((run["Outcome"], run["Signal"]), ("memory-limit", 9))
        self.assertTrue(run["CPUTime"] > 0 and run["PeakMemoryBytes"] > 30 << 20, run["PeakMemoryBytes"])

        def is_collected():
            self.agent.call("PUT", "/v1/system/gc")
            return len(self.agent.call("GET", "/v1/jobs")) == 1 and not self.agent.call("GET", "/v1/allocations")

        self.agent.require("the launch is collected", is_collected)
        self.visit(f"jobs/{quote(run['JobID'], safe='')}@default")
        self.see("was garbage collected")
        self.see("no space for the backup", ".log")
        stdout = self.page.locator(".log").nth(1).text_content()
        self.assertEqual((len(stdout), stdout[-5:]), (16384, "9000\n"))
        for name in ("night", run["JobID"]):
            self.assertRegex(self.serai("job", "history", "-runs", name).stdout, r"(?s)memory-limit +signal 9.*no space for the backup")

    def test_runs_that_fail_to_start_or_are_stopped_are_recorded(self):
        missing = shell_job("missing", "", "batch")
        missing["TaskGroups"][0]["Tasks"][0]["Config"]["command"] = "/no/such/program"
        self.agent.register(missing)
        self.visit("jobs/missing@default/runs")
        self.see(re.compile("not-started.*/no/such/program"))
        self.agent.register(shell_job("web", "sleep 600"))
        self.allocations("web", "running")
        self.agent.call("DELETE", "/v1/job/web")
        self.visit("jobs/web@default/runs")
        self.see("stopped", "table")

    def test_markup_in_every_name_stays_text(self):
        mark = "<img src=x onerror=alert(1)>"
        job = shell_job(f"<s>{mark.replace(' ', '%')}&\"#?", f"echo '{mark}' | tee '/local/{mark}'; sleep 600")
        job |= {"Name": mark, "Meta": {mark: mark}, "UI": {"Description": mark, "Links": [{"Label": mark, "URL": "javascript:alert(1)"}]}}
        group = job["TaskGroups"][0]
        group |= {"Name": mark, "Networks": [{"DynamicPorts": [{"Label": "http"}]}]}
        check = {"Name": mark, "Type": "tcp", "Interval": 1_000_000_000, "Timeout": 1_000_000_000}
        group["Services"] = [{"Name": "web", "Provider": "nomad", "PortLabel": "http", "Tags": [mark], "Checks": [check]}]
        self.agent.register(job)
        (allocation,) = self.allocations(job["ID"], "running")
        self.agent.call("PUT", "/v1/client/metadata", {"Meta": {"note": mark}})
        self.agent.call("PUT", "/v1/var/note", {"Items": {mark: mark}})
        name, own = f"jobs/{quote(job['ID'], safe='')}@default", f"allocations/{allocation['ID']}"
        pages = [name, f"{name}/allocations", f"{name}/services", f"{name}/{quote(mark)}", own, f"{own}/task/logs", f"{own}/task/fs/local"]
        for path in [*pages, "services", "services/web@default", f"clients/{allocation['NodeID']}/attributes", f"clients/{allocation['NodeID']}"]:
            self.check_inert(path, mark)
        for path in ("", "jobs", "topology", "evaluations"):
            self.check_inert(path, job["ID"])
        self.check_inert(own, "Checks")
        expect(self.page.locator("a[href^='http://10.99.0.1:']")).to_have_count(1)
        self.visit("variables/var/note@default")
        self.button("Show values").click()
        self.see(mark)

    def check_inert(self, path, text):
        with self.subTest(path):
            self.visit(path)
            self.see(text)
            self.assertEqual(self.page.locator("body img, body s, a[href^='javascript']").count(), 0)
