import Codec
import Linux
import Testing

/// Containers with `runtime = "runsc"`, under the host's real runsc.
@Suite(
  .enabled(
    if: NetworkHost.isAvailable && ["/usr/bin/runsc", "/usr/bin/umoci", "/usr/bin/skopeo"].allSatisfy(Files.exists),
    "runs containers under gVisor: needs root, runsc, umoci and a bridge"),
  .timeLimit(.minutes(20)))
struct GVisorTests {
  private static let runtime: String = "runtime = \"runsc\"\n"

  private func start(_ host: NetworkHost, _ image: BusyboxImage, plugin: String = "", client: String = "")
    async throws -> Agent
  {
    let agent = try host.agent(settings: "plugin \"docker\" {\n config {\n\(plugin)\n}\n}", clientSettings: client)
    try await agent.start()
    try await agent.succeeds("image", "load", "-name", "box:1", image.archive)
    return agent
  }

  private func job(
    _ image: BusyboxImage, _ name: String, _ script: String, type: String = "batch", config: String = runtime,
    task: String = "", group: String = networkBlock()
  ) -> String {
    image.job(name, script, type: type, network: nil, config: config, task: task, group: group)
      .replacing("oci-archive:" + image.archive, with: "box:1").replacing("memory = 64", with: "memory = 128")
  }

  private func end(of name: String, _ job: String, _ agent: Agent) async throws -> Allocation {
    try await agent.submit(name, job)
    return try await agent.allocation(of: name, "it ends") { ["complete", "failed"].contains($0.status) }
  }

  @Test func aBatchTaskHasItsOwnKernelItsVolumesAndItsLimits() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let image = try await BusyboxImage(scratch)
      let shared = scratch.folder + "/shared"
      try Files.makeDirectories(shared)
      try await scratch.shell("chmod 777 shared")
      let agent = try await start(host, image, client: "host_volume \"shared\" {\n path = \"\(shared)\"\n}")

      let script = """
        dmesg | grep -c 'Starting gVisor'; echo $$ $(id -u) $(id -G) $PWD $(ulimit -n) $(cat /secrets/key /run/key)
        awk '/^MemTotal/ { print $2 }' /proc/meminfo; grep CapEff /proc/self/status
        touch /run/key 2> /dev/null || echo read-only; echo kept > /shared/file; echo wrong >&2; exit 7
        """
      let config = """
        work_dir  = "/etc"
        group_add = [77]
        ulimit    = [{ nofile = "100:200" }]
        volumes   = ["secrets/key:/var/run/key:ro"]
        """
      let task = """
        user = "app"
        template {
          data        = "key"
          destination = "secrets/key"
        }
        volume_mount {
          volume      = "v"
          destination = "/shared"
        }
        """
      let volume = "volume \"v\" {\n type = \"host\"\n source = \"shared\"\n}"
      let look = try await end(
        of: "look", job(image, "look", script, config: Self.runtime + config, task: task, group: volume), agent)
      try #require(look.task.messages.contains { $0.contains("Exit Code: 7") }, "\(look.task.messages)")
      #expect(
        try await agent.log(look, "look")
          == "1\n1 1000 1000 50 77 /etc 100 keykey\n131072\nCapEff:\t0000000000000000\nread-only\n")
      #expect(try await agent.log(look, "look", "stderr") == "wrong\n")
      #expect(try Files.readText(shared + "/file") == "kept\n" && (try FileStatus.of(shared + "/file").uid) == 1000)

      let greedy = try await end(
        of: "greedy", job(image, "greedy", "exec dd if=/dev/zero of=/dev/null bs=300M count=1"), agent)
      #expect(greedy.task.messages.contains { $0.contains("OOM Killed") }, "\(greedy.task.messages)")

      let forks = "for i in $(seq 150); do sleep 20 & done"
      let crowd = job(image, "crowd", forks, config: Self.runtime + "pids_limit = 100")
      let crowded = try await end(of: "crowd", crowd.replacing("memory = 128", with: "memory = 400"), agent)
      #expect(crowded.task.messages.contains { $0.contains("raise pids_limit") }, "\(crowded.task.messages)")
      #expect(!look.task.messages.joined().contains("pids_limit"))

      let missing = job(image, "missing", "true").replacing("command = \"sh\"", with: "command = \"nothing\"")
      let events = try await end(of: "missing", missing, agent).task.messages
      #expect(events.contains { $0.contains("find nothing") }, "\(events)")
    }
  }

  @Test func aServiceOfASandboxedNamespaceIsReachedEnteredAdoptedAndStopped() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let image = try await BusyboxImage(scratch)
      try scratch.write("index.html", "remote\n")
      for port in ["8000", "8001"] {
        try host.launch(["/bin/busybox", "httpd", "-f", "-p", port, "-h", scratch.folder], on: .remote)
        _ = try await host.answer("http://\(NetworkHost.remoteAddress):\(port)/")
      }
      let agent = try await start(host, image)
      let namespace = """
        name      = "default"
        isolation = "sandboxed"
        network_policy {
          default = "deny"
          egress  = ["\(NetworkHost.remoteAddress):8000"]
        }
        """
      try await agent.succeeds("namespace", "apply", try scratch.write("namespace.hcl", namespace))
      let refused = try await agent.serai(
        "job", "run", "-detach", try scratch.write("plain.hcl", job(image, "plain", "true", config: "")))
      #expect(refused.code == 1 && "\(refused)".contains("the sandboxed isolation"), "\(refused)")

      #expect(try await agent.succeeds("task", "run", "-image", "box:1", "dmesg").contains("Starting gVisor"))
      #expect(try await agent.serai("task", "run", "true").errors.contains("use -image"))

      let script = """
        trap 'echo hangup' HUP; trap 'echo stopping; exit 0' TERM
        httpd -p 80 -h /secrets; echo ready; while true; do sleep 0.1; done
        """
      let template = """
        template {
          data        = "{{ with nomadVar \\"nomad/jobs/web\\" }}{{ .text }}{{ end }}"
          destination = "secrets/index.html"
          change_mode = "noop"
        }
        """
      let network = networkBlock("bridge", "port \"http\" {\n static = 8080\n to = 80\n}")
      try await agent.succeeds("var", "put", "nomad/jobs/web", "text=first")
      try await agent.submit("web", job(image, "web", script, type: "service", task: template, group: network))
      let web = try await agent.allocation(of: "web", being: "running")
      let url = "http://\(NetworkHost.address):8080/"
      #expect(try await host.answer(url, from: .remote) == "first")

      func waitForLog(_ text: String) async throws {
        try await until("the log is \(text)") { try await agent.log(web, "web") == text }
      }
      func inside(_ script: String) async throws -> Outcome { try await agent.inside(web, task: "web", script) }

      // Not wget, whose blocking reads fail in Debian 12's runsc.
      let get = "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc \(NetworkHost.remoteAddress) $p 2>&1"
      let fetch = "for p in 8000 8001; do \(get) | grep -o '^remote\\|refused'; done; exit 3"
      let fetched = try await inside(fetch)
      #expect(fetched.code == 3 && fetched.output == "remote\nrefused\n", "\(fetched)")

      // The next agent finds the task and its secrets.
      try await agent.kill()
      #expect(try await host.answer(url, from: .remote) == "first")
      try await agent.start()
      _ = try await eventually("the variable changes") {
        try? await agent.succeeds("var", "put", "-force", "nomad/jobs/web", "text=second")
      }
      try await until("the task serves the new text") { try await host.fetch(url, from: .remote) == "second" }
      try await agent.succeeds("alloc", "signal", "-s", "HUP", web.id)
      try await waitForLog("ready\nhangup\n")
      #expect("\(try await agent.serai("alloc", "signal", "-s", "STOP", web.id))".contains("SIGSTOP cannot be sent"))

      // A command ends with its caller.
      let call = ["alloc", "exec", "-address", agent.address, "-i=false", "-t=false", web.id, "sleep", "600"]
      let caller = try scratch.launch(try Programs.path("serai"), call)
      try await until("the command runs") { try await inside("ps -o args | grep -c '^sleep 600'").output == "1\n" }
      try ProcessHandle.open(pid: caller.pid).signal(9)
      try await until("the command is gone") { try await inside("ps -o args | grep -c '^sleep 600'").output == "0\n" }

      // The network outlasts the container.
      try await agent.succeeds("alloc", "restart", web.id)
      try await waitForLog("ready\nhangup\nstopping\nready\n")
      #expect(try await host.answer(url, from: .remote) == "second")
      try await agent.stop("web")
      try await waitForLog("ready\nhangup\nstopping\nready\nstopping\n")
    }
  }

  /// The job names a library in the proxy's environment, and in the loader's file in the proxy's task directory.
  @Test func theProxyBesideASandboxedTaskLoadsNoLibraryOfTheJob() async throws {
    try await Scratch.with { scratch in
      let library = """
        #include <stdio.h>
        __attribute__((constructor)) static void announce(void) { fputs("code of the job\\n", stderr); }
        """
      try scratch.write("job.c", library)
      let host = try await NetworkHost(scratch)
      let image = try await BusyboxImage(scratch, layer: "cc -shared -fPIC -o job.so \(scratch.folder)/job.c")
      let agent = try await start(host, image)
      let namespace = try scratch.write("namespace.hcl", "name = \"default\"\nisolation = \"sandboxed\"")
      try await agent.succeeds("namespace", "apply", namespace)

      let script = """
        set -e; cp /job.so /alloc/data; mkdir -p /proxy/etc; echo /alloc/data/job.so > /proxy/etc/ld.so.preload
        echo written; exec sleep 3600
        """
      let service = """

        service {
          name = "web"
          port = "80"
          connect {
            sidecar_service {}
            sidecar_task {
              env { LD_PRELOAD = "/alloc/data/job.so" }
            }
          }
        }
        """
      let config = Self.runtime + "volumes = [\"../connect-proxy-web:/proxy\"]"
      try await agent.submit(
        "web", job(image, "web", script, type: "service", config: config, group: networkBlock() + service))
      let web = try await agent.allocation(of: "web", being: "running")

      func waitForProxy(starts: Int) async throws {
        try await until("the proxy has started \(starts) times", orSay: { await agent.proxyLogs() }) {
          (try? await agent.log(web, "connect-proxy-web", "stderr"))?.ranges(of: "proxy: listening").count == starts
        }
      }
      try await waitForProxy(starts: 1)
      try await until("the files are written") { (try? await agent.log(web, "web")) == "written\n" }

      try await agent.succeeds("alloc", "restart", "-task", "connect-proxy-web", web.id)
      try await waitForProxy(starts: 2)
      let log = try await agent.log(web, "connect-proxy-web", "stderr")
      #expect(!log.contains("code of the job") && !log.contains("job.so"), "\(log)")
    }
  }

  @Test func aCopySaysThatTheImageNeedsTar() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let image = try await BusyboxImage(scratch, layer: "rm bin/tar")
      let agent = try await start(host, image)
      try await agent.submit("bare", job(image, "bare", "exec sleep 3600", type: "service"))
      let bare = try await agent.allocation(of: "bare", being: "running")

      let copy = try await agent.serai("alloc", "cp", "\(bare.id):/etc/passwd", scratch.folder + "/passwd")
      #expect(copy.code == 1 && copy.errors.contains("add them to its image"), "\(copy)")
    }
  }

  /// The installation has the layout of a current release, behind a link. Its runsc only executes the host's.
  @Test func runscFindsTheProgramsBesideIt() async throws {
    try await Scratch.with { scratch in
      let front = """
        #include <libgen.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <unistd.h>
        int main(int count, char **arguments) {
          char path[8192];
          snprintf(path, sizeof path, "%s/gvisor-bin/sentry", dirname(realpath("/proc/self/exe", NULL)));
          return execv(path, arguments);
        }
        """
      try scratch.write("front.c", front)
      try await scratch.shell(
        """
        mkdir -p links release/gvisor-bin; cp /usr/bin/runsc release/gvisor-bin/sentry
        cc -static -o release/runsc front.c; ln -s ../release/runsc links
        """)

      let image = try await BusyboxImage(scratch)
      let agent = try Agent(scratch, .development, environment: ["PATH": scratch.folder + "/links:/usr/sbin:/usr/bin"])
      try await agent.start()
      try await agent.succeeds("image", "load", "-name", "box:1", image.archive)

      let config = Self.runtime + "network_mode = \"host\""
      let ended = try await end(of: "split", job(image, "split", "dmesg", config: config, group: ""), agent)
      try #require(ended.status == "complete", "\(ended.task.messages)")
      #expect(try await agent.log(ended, "split").contains("Starting gVisor"))
    }
  }

  @Test func aScriptThatCannotBeLoadedGetsItsDiagnosis() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let image = try await BusyboxImage(scratch)
      let agent = try await start(host, image)
      let script = "template {\n destination = \"local/run\"\n perms = \"755\"\n data = \"#!/bin/sh\\r\\n\"\n}"
      let config = Self.runtime + "entrypoint = [\"/local/run\"]"

      #expect(try await end(of: "a", job(image, "a", "true", config: config, task: script), agent).status == "failed")
      let events: String = await agent.events(of: "a")
      #expect(events.contains("CRLF") && !events.contains("pids_limit"), "\(events)")
    }
  }

  @Test func aNodeWithoutTheRuntimeGetsNoSuchWork() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let image = try await BusyboxImage(scratch)
      let agent = try await start(host, image, plugin: "allow_runtimes = [\"runc\"]")

      let plan = try await agent.serai("job", "plan", try scratch.write("a.hcl", job(image, "a", "true")))
      #expect(plan.output.contains("attr.driver.docker.runsc"), "\(plan)")
      #expect(try await end(of: "plain", job(image, "plain", "true", config: ""), agent).status == "complete")
    }
  }
}
