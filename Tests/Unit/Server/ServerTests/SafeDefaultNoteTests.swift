import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct SafeDefaultNoteTests {
  private let bridge: String = "network { mode = \"bridge\" }\n"

  /// What `job validate` says without an agent.
  private func notes(_ file: Jobfile, _ change: (inout JobTask) -> Void = { _ in }) throws -> String {
    var job = try file.parsed()
    change(&job.taskGroups[0].tasks[0])
    return StandaloneChecks.validate(job) { _ in ([], []) }.warnings.joined(separator: "\n")
  }

  private func template(_ text: String, _ fields: String = "", at place: String = "local/a") -> String {
    "template {\ndata = \"\(text)\"\ndestination = \"\(place)\"\n\(fields)\n}"
  }

  @Test func anOrdinaryJobHasNone() throws {
    #expect(try notes(Jobfile(type: "batch", group: bridge, task: template("{{ env `a` }}"))) == "")
  }

  @Test(arguments: ["{{ with nomadVar `a` }}{{ .b }}{{ end }}", "{{ (secret `a`).Data.b }}"])
  func theWaitForAKeyIsNamedUntilTheTemplateDecides(text: String) throws {
    #expect(try notes(Jobfile(task: template(text))).contains("template \"local/a\" waits if it prints a key"))
    #expect(try notes(Jobfile(task: template(text, "error_on_missing_key = true"))) == "")
    #expect(try notes(Jobfile(task: template(text, "error_on_missing_key = false"))) == "")
    #expect(try notes(Jobfile(task: template("secret {{ nomadVarExists `a` }}{{/* nomadVar */}}"))) == "")
  }

  @Test func aHostThatATaskHidesIsNamed() throws {
    let db = "task \"db\" {\ndriver = \"exec\"\nconfig { command = \"/bin/true\" }\n}\n"
    func found(_ value: String, network: String) throws -> String {
      var job = try Jobfile(group: network + db).parsed()
      job.taskGroups[0].tasks[1].env = ["HOST": value]
      return job.safeDefaultNotes(after: nil).joined()
    }

    for value in ["db", "db:5432", "http://db/a", "postgres://u:p@DB"] {
      #expect(try found(value, network: bridge).contains("\"db\" is a task of the group"), "\(value)")
      #expect(try found(value, network: "") == "")
    }
    for value in ["db.example.com:5432", "localhost:5432/db", "postgres://db:secret@localhost", "mydb:1"] {
      #expect(try found(value, network: bridge) == "", "\(value)")
    }
  }

  @Test func whatChangesForTasksOnTheHostsFilesIsNamed() throws {
    #expect(try notes(Jobfile(task: "user = \"root\"")).contains("writable_dirs"))
    #expect(try notes(Jobfile(task: template("a", at: "etc/a.conf"))).contains("writable_dirs"))
    #expect(try notes(Jobfile(task: "user = \"root\"")) { $0.config["writable_dirs"] = .array([]) } == "")

    #expect(try notes(Jobfile()) { $0.config["command"] = "/usr/bin/java" }.contains("a JVM under exec"))

    let reader = Jobfile(task: "env { CA = \"/etc/nomad.d/ca.pem\" }")
    #expect(try notes(reader).contains("sees /etc/nomad.d empty"))
    #expect(try notes(reader) { $0.driver = "raw_exec" } == "")
  }

  @Test func traefikWithoutATokenIsNamed() throws {
    func found(_ option: String) throws -> String {
      try notes(Jobfile()) { $0.config["args"] = ["--providers.nomad=true", .string(option)] }
    }
    #expect(try found("--api").contains("the API needs a token"))
    #expect(try found("--providers.nomad.endpoint.token=a") == "")
    #expect(try found("--providers.nomad.endpoint.address=unix:///secrets/api.sock") == "")
  }

  @Test func aCallOfTheAPIWithoutATokenIsNamed() throws {
    #expect(try notes(Jobfile(task: template("server: 127.0.0.1:4646"))).contains("the API needs a token"))
    #expect(try notes(Jobfile(task: template("server: 127.0.0.1:4646, token: a"))) == "")
  }

  @Test func aContainersOwnAddressIsNamed() throws {
    let service = "service {\nname = \"a\"\nprovider = \"nomad\"\nport = 80\naddress_mode = \"driver\"\n}\n"
    func found(_ mode: String) throws -> String {
      try notes(Jobfile(task: service)) {
        $0.driver = "docker"
        $0.config["network_mode"] = .string(mode)
      }
    }
    #expect(try found("bridge").contains("bridge_network_allow_routing"))
    #expect(try !found("host").contains("bridge_network_allow_routing"))
  }

  @Test func anArtifactInAHostsDirectoryIsNamed() throws {
    func found(_ place: String) throws -> String {
      let artifact = "artifact {\nsource = \"https://example.com/a\"\ndestination = \"\(place)\"\n}\n"
      return try notes(Jobfile(task: artifact)) { $0.driver = "exec" }
    }
    #expect(try found("usr/local/app").contains("writable_dirs"))
    #expect(try !found("local/app").contains("writable_dirs"))
  }

  @Test func dataThatAJobWouldLoseIsNamedWithoutAnAgent() throws {
    func problems(_ volume: String) throws -> String {
      var job = try Jobfile().parsed()
      job.taskGroups[0].tasks[0].driver = "docker"
      job.taskGroups[0].tasks[0].config["volumes"] = [.string(volume)]
      return StandaloneChecks.validate(job) { _ in ([], []) }.problems.joined()
    }
    #expect(try problems("pgdata:/data").contains("would lose its data"))
    #expect(try problems("local/data:/data") == "")

    func shared(canary: Int) throws -> String {
      let group = "update { canary = \(canary) }\nvolume \"db\" {\ntype = \"host\"\nsource = \"db\"\n}\n"
      return try notes(Jobfile(group: group, task: "volume_mount {\nvolume = \"db\"\ndestination = \"/db\"\n}\n"))
    }
    #expect(try shared(canary: 1).contains("its canary would write"))
    #expect(try shared(canary: 0) == "")
  }

  @Test func servicesThatFewerCallersFindAreNamed() throws {
    func service(_ fields: String) -> String { "service {\nname = \"peer\"\nprovider = \"nomad\"\n\(fields)\n}\n" }
    func listing(_ name: String) throws -> String {
      try notes(Jobfile(group: service(""), task: template("{{ range nomadService `\(name)` }}{{ end }}")))
    }
    #expect(try listing("peer").contains("write \"peer|any\""))
    #expect(try listing("peer|any") == "")
    #expect(try listing("other") == "")

    let direct = service("port = 80\naddress_mode = \"alloc\"")
    #expect(try notes(Jobfile(group: bridge + direct)).contains("bridge_network_allow_routing"))
    #expect(try notes(Jobfile(group: bridge + service(""))) == "")
  }

  @Test func defaultsOfMostJobsAreNamedOnlyForAJobOfAnEarlierRelease() async throws {
    let cluster = try await TestServer()
    let admission = cluster.server.admission
    let prestart = """
      task "first" {
        driver = "docker"
        config { image = "first:1" }
        lifecycle { hook = "prestart" }
      }
      """
    var job = try Jobfile(group: prestart).parsed()
    func said() -> String { admission.validate(.with { $0.job = job }, namespace: "default").warnings }
    #expect(said() == "")

    var stored = JobRegistration()
    stored.job = try admission.completed(job, namespace: "default").inFirstEdition
    _ = try await cluster.server.core.propose(.jobRegistration(stored))
    for words in ["survives_oom_kills", "again after a reboot", "asks the registry for \"first:1\""] {
      #expect(said().contains(words), "\(words)")
    }
    #expect(!said().contains("task \"main\""))

    job.taskGroups[0].tasks[1].user = "root"
    #expect(said().contains("writable_dirs"))
    _ = try await cluster.server.jobs.register(.with { $0.job = job }, namespace: "default")
    #expect(said() == "", "it runs with the new defaults now")
    try await cluster.remove()
  }
}
