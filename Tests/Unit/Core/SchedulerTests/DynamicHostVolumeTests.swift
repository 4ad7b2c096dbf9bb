import Codec
import Explain
import Model
import Scheduler
import State
import Testing

@Suite struct DynamicHostVolumeTests {
  /// Nodes 1 to `count`, each with a ready volume "data" whose id is that of the node plus 100.
  private func cluster(_ count: Int, namespace: String = "default", mode: String = "single-node-writer") throws
    -> Cluster
  {
    var cluster = Cluster()
    var upsert = NamespaceUpsert()
    upsert.namespaces = [Namespace()]
    upsert.namespaces[0].name = "other"
    try cluster.apply(.namespaceUpsert(upsert))
    let nodes = try cluster.addNodes(count) { number, node in
      node.hostVolumes["data"] = HostVolumeInfo()
      node.hostVolumes["data"]?.id = identifier(UInt64(number + 101)).description
    }
    for (number, node) in nodes.enumerated() {
      var volume = DynamicHostVolume()
      (volume.id, volume.nodeID, volume.name, volume.namespace) = (
        identifier(UInt64(number + 101)), node, "data", namespace
      )
      volume.canonicalize(updating: nil)
      (volume.requestedCapabilities[0].accessMode, volume.state) = (mode, DynamicHostVolume.ready)
      var change = HostVolumeChange()
      change.volume = volume
      try cluster.apply(.hostVolumeChange(change))
    }
    return cluster
  }

  private func job(count: Int, mode: String = "", sticky: Bool = false) -> Job {
    makeJob("a", count: count) { job in
      var request = VolumeRequest()
      (request.name, request.type, request.source, request.accessMode, request.sticky) = (
        "data", "host", "data", mode, sticky
      )
      job.taskGroups[0].volumes["data"] = request
    }
  }

  @Test(arguments: [
    ("default", "single-node-writer", "", 2), ("other", "single-node-writer", "", 0),
    ("default", "single-node-writer", "single-node-writer", 2),
    ("default", "single-node-writer", "single-node-multi-writer", 0),
    ("default", "single-node-reader-only", "", 0),
    ("default", "single-node-single-writer", "single-node-single-writer", 1),
  ])
  func namespaceAndCapabilitiesDecide(namespace: String, offered: String, asked: String, placed: Int) throws {
    var cluster = try cluster(1, namespace: namespace, mode: offered)
    try cluster.run(job(count: 2, mode: asked))
    #expect(cluster.running("a").count == placed)
  }

  @Test(arguments: [
    ("", true), ("single-node-writer", true), ("single-node-single-writer", false),
    ("single-node-multi-writer", false), ("single-node-reader-only", false),
  ])
  func aSecondWriterIsWarnedOfUnlessTheJobHasChosen(mode: String, isWarned: Bool) throws {
    var cluster = try cluster(1)
    func warns(_ job: Job) -> Bool {
      job.volumeWarnings(in: cluster.reader).joined().contains("single-node-single-writer")
    }

    var alone = job(count: 1, mode: mode)
    #expect(!warns(alone))
    #expect(warns(job(count: 2, mode: mode)) == isWarned)

    var withCanary = alone
    withCanary.taskGroups[0].update = UpdateStrategy()
    withCanary.taskGroups[0].update?.maxParallel = 1
    withCanary.taskGroups[0].update?.canary = 1
    withCanary.taskGroups[0].tasks[0].volumeMounts = [VolumeMount()]
    withCanary.taskGroups[0].tasks[0].volumeMounts[0].volume = "data"
    #expect(withCanary.canaryWriterProblems(in: cluster.reader).count == (isWarned ? 1 : 0))

    withCanary.taskGroups[0].tasks[0].volumeMounts[0].readOnly = true
    #expect(withCanary.canaryWriterProblems(in: cluster.reader).isEmpty)

    try cluster.run(job(count: 1))
    #expect(!warns(alone))
    alone.id = "b"
    #expect(warns(alone) == isWarned)
  }

  @Test(arguments: [
    ("pgdata:/data", true), ("./data:/data", true), ("db/data:/data:rw", true), ("../data:/data", true),
    ("local/../data:/data", true), ("conf/db:/data", true), ("pgdata:/data:ro", false), ("local:/data", false),
    ("./local/db:/data", false), ("../alloc/data:/data", false), (".:/app", false), ("..:/all", false),
    ("/srv/db:/data", false), ("../../db:/data", false), ("/data", false), ("${NOMAD_META_dir}:/data", false),
    ("./conf:/etc/app", false), ("conf/app.yml:/app.yml", false),
  ])
  func aContainerVolumeThatOnlyLooksPersistentIsRefused(entry: String, isRefused: Bool) {
    var job = makeJob("a", count: 1) { $0.taskGroups[0].tasks[0].driver = "docker" }
    job.taskGroups[0].tasks[0].templates = [Template()]
    job.taskGroups[0].tasks[0].templates[0].destPath = "conf/app.yml"
    job.taskGroups[0].tasks[0].config["volumes"] = .array([.string(entry)])
    #expect(job.ephemeralMountProblems.count == (isRefused ? 1 : 0))

    job.taskGroups[0].tasks[0].config["volume_driver"] = "local"
    #expect(job.ephemeralMountProblems.isEmpty)
  }

  @Test(arguments: [
    ("bind", "./data", false, true), ("bind", "data", true, false), ("bind", "local/data", false, false),
    ("bind", "/srv/db", false, false), ("volume", "data", false, false),
  ])
  func aMountBlockIsHeldToTheSameRule(type: String, source: String, isReadOnly: Bool, isRefused: Bool) {
    let mount: JSONValue = [
      "type": .string(type), "source": .string(source), "target": "/data", "readonly": .bool(isReadOnly),
    ]
    for (driver, option, value) in [("docker", "mount", mount), ("podman", "mounts", .array([mount]))] {
      var job = makeJob("a", count: 1) { $0.taskGroups[0].tasks[0].driver = driver }
      job.taskGroups[0].tasks[0].config[option] = value
      job.taskGroups[0].tasks[0].config["volume_driver"] = "local"
      #expect(job.ephemeralMountProblems.map { $0.contains("in \(option), ") } == (isRefused ? [true] : []))
    }
  }

  @Test func aNewVolumeGoesWhereTheJobsOfItsNamespaceCanRun() throws {
    var cluster = Cluster()
    let nodes = try cluster.addNodes(3) { number, node in node.nodePool = ["pay", "spare", "default"][number] }
    var upsert = NamespaceUpsert()
    upsert.namespaces = [Namespace()]
    upsert.namespaces[0].name = "team"
    upsert.namespaces[0].nodePoolConfiguration = NamespaceNodePoolConfiguration()
    upsert.namespaces[0].nodePoolConfiguration?.denied = ["pay"]
    try cluster.apply(.namespaceUpsert(upsert))

    func place(pool: String = "", node: Identifier = .none) throws -> Identifier {
      var volume = DynamicHostVolume()
      volume.namespace = "team"
      volume.nodePool = pool
      volume.nodeID = node
      return try HostVolumePlacement.node(for: volume, state: cluster.reader, region: "global")
    }
    #expect(try place() == nodes[2])
    #expect(try place(pool: "spare") == nodes[1])
    #expect(throws: HostVolumePlacement.Failure.self) { try place(pool: "pay") }
    #expect(throws: HostVolumePlacement.Failure.self) { try place(node: nodes[0]) }
  }

  @Test func aJobWhoseVolumeHasLostItsDataSaysSo() throws {
    var cluster = try cluster(1)
    for var node in cluster.reader.nodes.map(\.value.value) {
      node.hostVolumes = [:]
      try cluster.add(node)
    }

    let result = try cluster.run(job(count: 1))
    #expect(result.warnings(in: cluster.reader, namesJobs: true).joined().contains("\"data\" is unavailable"))
  }

  @Test func eachAllocationReturnsToItsStickyVolume() throws {
    var cluster = try cluster(4, mode: "single-node-single-writer")
    func places() -> [String: Identifier] {
      Dictionary(uniqueKeysWithValues: cluster.running("a").map { ($0.name, $0.nodeID) })
    }
    try cluster.run(job(count: 3, mode: "single-node-single-writer", sticky: true))
    let first = places()
    #expect(first.count == 3)
    for _ in 0..<4 {
      try cluster.stop("a")
      try cluster.settle("a")
      try cluster.run(job(count: 3, mode: "single-node-single-writer", sticky: true))
      #expect(places() == first)
    }

    let claims = cluster.reader.hostVolumeClaims(of: JobKey("default", "a"))
    let claim = try #require(claims.first { $0.allocIndex == 0 })
    try cluster.setStatus(try #require(first["a.web[0]"]), .down)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(places().keys.sorted() == ["a.web[1]", "a.web[2]"], "the fourth node has the name but not the data")
    let why = PlacementExplanation.explain(
      JobKey("default", "a"), cluster.waits)
    #expect(JSON.text(try #require(why)).contains("sticky host volume"))

    var change = HostVolumeChange()
    change.removedClaim = claim.id
    try cluster.apply(.hostVolumeChange(change))
    try cluster.evaluate("a", .nodeUpdate)
    #expect(Set(places().values).count == 3)
    try cluster.stop("a", purge: true)
    #expect(cluster.reader.hostVolumeClaims.isEmpty)
  }
}
