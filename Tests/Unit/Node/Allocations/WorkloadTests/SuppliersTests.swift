import Codec
import Drivers
import Model
import Testing

@testable import Workload

@Suite struct SuppliersTests {
  private let directories = TaskDirectories(allocation: "/data/1", task: "web")

  private func task(_ name: String, hook: String = "", driver: String = "exec") -> JobTask {
    var task = JobTask()
    task.name = name
    task.driver = driver
    task.env = ["ME": "${NOMAD_ALLOC_IP_http}:80"]
    if !hook.isEmpty {
      task.lifecycle = TaskLifecycle()
      task.lifecycle?.hook = hook
    }
    return task
  }

  private func suppliers(beside others: [JobTask] = [], _ edit: (inout TaskGroup) -> Void = { _ in }) throws
    -> Suppliers
  {
    var group = TaskGroup()
    group.tasks = [task("web")] + others
    group.update = UpdateStrategy()
    edit(&group)

    var allocation = Allocation()
    allocation.job = Job()
    allocation.job?.taskGroups = [group]
    return Suppliers(
      of: task("web"), in: try AllocationPlan(allocation), directories: directories,
      interpolation: Interpolation(values: [:]))
  }

  private func causes(_ suppliers: Suppliers) -> [Deferral.Cause?] {
    ["/data/1/web/local/x", "/data/1/alloc/data/x", "/bin/x"].map { suppliers.of(MissingInput("", hostPaths: [$0])) }
  }

  @Test(arguments: ["secrets/k", "/secrets/k", "./local/../secrets//k", "../web/secrets/k", "/data/1/web/secrets/k"])
  func spellingsOfOnePlaceAreEqual(path: String) {
    #expect(TaskPlace(path, directories) == TaskPlace(names: ["secrets", "k"]))
  }

  @Test(arguments: ["local/secrets", "secrets2/k", "secrets/../local/k", "/data/1/web2/secrets/k", "../other/secrets"])
  func aNameIsNoPlace(path: String) { #expect(TaskPlace(path, directories)?.isWithin(.secrets) != true) }

  @Test func onlyWhatRunsEarlierOrKeepsFilesCanSupplyThem() throws {
    let other = Deferral.Cause.otherTask("other")
    #expect(causes(try suppliers()) == [nil, nil, nil])
    #expect(causes(try suppliers(beside: [task("other", hook: "poststart")])) == [nil, nil, nil])
    #expect(causes(try suppliers(beside: [task("other")])) == [nil, other, nil])
    #expect(causes(try suppliers(beside: [task("other", hook: "prestart")])) == [other, other, nil])
    #expect(
      causes(try suppliers(beside: [task("other", hook: "prestart", driver: "raw_exec")])) == [other, other, other])

    var disk = EphemeralDisk()
    disk.sticky = true
    #expect(causes(try suppliers { $0.ephemeralDisk = disk }) == [.keptDisk, .keptDisk, nil])
  }

  @Test func theJobOverridesItsStructure() throws {
    let prestart = [task("other", hook: "prestart")]
    #expect(try suppliers(beside: prestart).ofValues == .otherTask("other"))
    #expect(try suppliers(beside: [task("other")]).ofValues == nil)
    #expect(try suppliers { $0.update?.prepare = "lenient" }.ofValues == .lenient)

    let strict = try suppliers(beside: prestart) { $0.update?.prepare = "strict" }
    #expect(strict.ofValues == nil && strict.ofDownloads == nil && causes(strict) == [nil, nil, nil])
  }

  @Test func onlyANetworkOfItsOwnHasALateAddress() throws {
    var network = NetworkResource()
    network.mode = "bridge"
    let bridged = try suppliers { $0.networks = [network] }

    #expect(bridged.awaitsAddress(["NOMAD_ALLOC_ADDR_http"]) && bridged.awaitsAddress(["ME"]))
    #expect(!bridged.awaitsAddress(["NOMAD_ALLOC_ID"]))
    #expect(try !suppliers().awaitsAddress(["ME"]))
  }
}
