import Codec
import Isolation
import Model
import Testing

@testable import Drivers

/// What servers and nodes decide about `runtime = "runsc"` before anything runs.
@Suite struct GVisorAdmissionTests {
  private func job(driver: String = "docker", _ options: JSONObject, change: (inout JobTask) -> Void = { _ in }) -> Job
  {
    var task = JobTask()
    task.name = "t"
    task.driver = driver
    task.config = options
    if ContainerOptions.drivers.contains(driver) { task.config["image"] = "app" }
    change(&task)

    var group = TaskGroup()
    group.networks = [NetworkResource()]
    group.networks[0].mode = "bridge"
    group.tasks = [task]
    var job = Job()
    job.taskGroups = [group]
    return job
  }

  private func problems(_ options: JSONObject, runtime: String, change: (inout JobTask) -> Void = { _ in }) -> String {
    var config = options
    config["runtime"] = .string(runtime)
    return DriverAdmission.findings(in: job(config, change: change)).problems.joined()
  }

  @Test func whatGVisorCannotDoIsRefusedByNameAndOnlyThere() {
    let cases: [(JSONObject, String)] = [
      (["privileged": true], "privileged"), (["devices": ["/dev/fuse"]], "devices"), (["tty": true], "tty"),
      (["init": true], "init"), (["pid_mode": "host"], "pid_mode"), (["ipc_mode": "host"], "ipc_mode"),
      (["uts_mode": "host"], "uts_mode"), (["cgroupns": "host"], "cgroupns"), (["userns_mode": "host"], "userns_mode"),
      (["security_opt": ["seccomp=/etc/p.json"]], "seccomp"), (["cap_add": ["net_raw"]], "net_raw"),
      (["security_opt": ["systempaths=unconfined"]], "systempaths"), (["sysctl": ["kernel.msgmax": "1"]], "msgmax"),
      (["volumes": ["/a:/a:rslave"]], "propagation of /a"), (["volumes": ["/a:/sys/a"]], "a mount at /sys/a"),
    ]
    for (options, name) in cases {
      let refusal = problems(options, runtime: "runsc")
      #expect(refusal.contains(name) && refusal.contains("not supported with runtime"), "\(refusal)")
      #expect(problems(options, runtime: "runc") == "")
    }

    let gpu = problems([:], runtime: "runsc") { task in
      task.resources = Resources()
      task.resources?.devices = [RequestedDevice()]
      task.resources?.devices[0].name = "nvidia/gpu"
    }
    #expect(gpu.contains("device \"nvidia/gpu\" is not supported"))

    let usual: JSONObject = [
      "cap_add": ["sys_admin"], "sysctl": ["net.core.somaxconn": "64"], "volumes": ["local/a:/a:ro"],
      "tmpfs": ["/dev/shm"], "readonly_rootfs": true, "interactive": true,
    ]
    #expect(problems(usual, runtime: "runsc") { $0.user = "100000" } == "")
  }

  @Test func aSandboxedNamespaceIsStrictAndTakesOnlyGVisor() {
    var namespace = Namespace()
    namespace.isolation = "sandboxed"
    func refusal(_ job: Job) -> String { NamespaceAdmission.problems(of: job, in: namespace).joined() }

    for driver in ContainerOptions.drivers { #expect(refusal(job(driver: driver, ["runtime": "runsc"])) == "") }
    #expect(refusal(job(driver: MeshTask.driver, [:])) == "")
    for other in [job([:]), job(["runtime": "${meta.runtime}"]), job(driver: "exec", ["runtime": "runsc"])] {
      #expect(refusal(other).contains("does not allow a task on the host's kernel"))
    }
    #expect(refusal(job(["runtime": "runsc", "volumes": ["/etc:/host"]])).contains("the host path"))
    #expect(Set(namespace.neededAttributes) == [Namespace.strictAttribute, Namespace.sandboxedAttribute])
  }

  @Test(arguments: [("0.0~20221219.0", true), ("0.0~20240729.0", false), ("release-20230214.0", false), ("own", false)])
  func usersAreToldOfAReleaseWhoseSocketsDoNotWait(_ version: String, _ isTold: Bool) {
    let date = RunscRelease.date(in: Array("runsc version \(version)\nspec: 1.0.2-dev\n".utf8))
    #expect(RunscRelease.notes(ofRelease: date).contains { $0.contains("EAGAIN") } == isTold)
  }

  @Test func aNodeOffersGVisorOnlyIfItHasAndAllowsIt() {
    let needed = DriverConfig.attributes(neededBy: ["runtime": "runsc"], driver: "docker")
    func offers(_ plugin: JSONObject?, hasGVisor: Bool) -> [String?] {
      let attributes = ContainerSettings(driver: "docker", plugin: plugin).attributes(hasGVisor: hasGVisor)
      return (needed + [Namespace.sandboxedAttribute, "driver.docker.runtimes"]).map { attributes[$0] }
    }

    #expect(offers(nil, hasGVisor: true) == ["true", "true", "nvidia,runc,runsc"])
    #expect(offers(nil, hasGVisor: false) == [nil, nil, "nvidia,runc"])
    #expect(offers(["allow_runtimes": ["runc"]], hasGVisor: true) == [nil, nil, "runc"])
  }
}
