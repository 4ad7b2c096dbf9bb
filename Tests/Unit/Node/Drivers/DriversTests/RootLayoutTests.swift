import Codec
import Isolation
import Linux
import Locks
import Model
import TestKit
import Testing

@testable import Drivers

/// In which form a task sees each directory of the host.
@Suite struct RootLayoutTests {
  private let folder: TemporaryFolder

  init() throws {
    folder = try TemporaryFolder(files: ["opt/app/7/version": "7", "task/local/file": ""])
  }

  private func root(_ entries: [ChrootEntry]) -> Root {
    Root(taskDirectory: folder.file("task"), layersDirectory: folder.file("layers"), entries: entries)
  }

  private func layOut(
    _ entry: ChrootEntry, _ request: RootLayout.Request = .init(), hiding: [String] = [], silent: [String] = [],
    change: (inout Sandbox) -> Void = { _ in }
  ) -> RootLayout {
    var sandbox = Sandbox(command: Command("true"))
    sandbox.root = root([entry])
    sandbox.userNamespace = UserNamespace(firstID: 1 << 20)
    change(&sandbox)

    let host = HostView(agentDirectories: hiding.map(folder.file), silentMounts: silent.map(folder.file))
    return RootLayout(of: sandbox, root: root([entry]), for: request, on: host)
  }

  private var opt: ChrootEntry { ChrootEntry(folder.file("opt"), "/opt") }

  @Test func theAgentsFilesAreHiddenOnceEach() {
    func hidden(_ paths: [String]) -> [String]? { layOut(opt, hiding: paths).entry?.hiddenTargets }

    #expect(hidden(["opt", "opt/app/7/version", "opt/missing"]) == ["/opt/app/7/version"])
    #expect(hidden(["opt/app/7/version", "opt/app", "opt/app"]) == ["/opt/app"])
  }

  @Test func aRunningTaskKeepsWhatTheNodeShowsOnPurpose() throws {
    var sandbox = layOut(opt).sandbox
    let path = folder.file("opt/app/7")
    let host = HostView(agentDirectories: [path])
    #expect(host.hiddenPlaces(in: sandbox) == ["/opt/app/7": path, "/.host-opt/app/7": path])

    sandbox.mounts = [.bind(folder.file("opt/app"), at: "/opt/app")]
    #expect(host.hiddenPlaces(in: sandbox) == ["/.host-opt/app/7": path])

    sandbox.mounts = []
    sandbox.root?.entries.append(ChrootEntry(path, "/opt/app/7"))
    #expect(host.hiddenPlaces(in: sandbox) == ["/.host-opt/app/7": path])
  }

  @Test func aProcessOfTheHostIsNoTasksRoot() throws {
    #expect(RunningRoot(of: layOut(opt).sandbox, pid: try Proc.ownPID(), templates: folder.path) == nil)
  }

  @Test(arguments: [(0o644, ["opt/app/7"]), (0o600, [])] as [(UInt32, [String])])
  func aReadableFileOfTheAgentIsHiddenInASnapshot(mode: UInt32, copied: [String]) throws {
    try FileDescriptor.open(folder.file("opt/app/7/version")).setPermissions(mode)
    #expect(layOut(opt, hiding: ["opt/app/7/version"]).needs.map(\.name) == copied.map(folder.file))
  }

  @Test(arguments: ["/usr", "/etc"]) func everyUserGetsABindUnlessItWouldOpenAWall(path: String) {
    let entry = ChrootEntry(path)
    #expect(layOut(entry).entry?.bind == BindIDs(onlyOwner: nil, groups: [65534]))
    #expect(layOut(entry).sandbox.deniedUserIDs == [0...65533, 65535...UInt32.max])
    #expect(layOut(entry).needs.isEmpty)
    #expect(layOut(entry) { $0.user = "root" }.entry?.bind == BindIDs(onlyOwner: 65534, groups: [65534]))

    for layout in [layOut(entry, .init(isStrict: true)), layOut(entry) { $0.userNamespace = nil }] {
      #expect(layout.entry == entry)
      #expect(layout.needs.map(\.name) == (path == "/etc" ? [path] : []))
    }
  }

  @Test func onlyWhatTheTaskSeesCanBeMadeWritable() throws {
    try folder.write("outside/file", "")
    try folder.write("opt/agent/state/file", "")
    try FileDescriptor.open(folder.file("opt")).makeSymbolicLink("out", to: "../outside")

    let request = RootLayout.Request(writable: ["/opt/app", "/opt/out", "/opt/agent/state", "/opt/new"])
    let layout = layOut(opt, request, hiding: ["opt/agent"])
    #expect(layout.entry?.writableDirectories == [folder.file("opt/app")])
    #expect(layout.needs.map(\.name) == [folder.file("opt/app")])
    #expect(layout.notes.count == 2)
    #expect(try fileNames(in: folder.file("task/opt")) == ["new"])
  }

  @Test(arguments: ["chroot_env", "writable_dirs"]) func anOptionForTheRootNeedsANodeThatKnowsIt(option: String) {
    var config: JSONObject = ["command": "app"]
    #expect(DriverConfig.attributes(neededBy: config, driver: "exec").isEmpty)

    config[option] = .array(["/usr"])
    #expect(DriverConfig.attributes(neededBy: config, driver: "exec").map { Node.featureAttributes[$0] } == ["true"])
  }

  @Test(.enabled(if: isRoot, "needs root"))
  func aJobNarrowsAnEntryOnlyToWhatItShowsToEveryUser() throws {
    let modes: [String: UInt32] = ["app": 0o755, "agent": 0o755, "closed": 0o750, "shared": 0o777]
    for (name, mode) in modes {
      try folder.write("opt/\(name)/7/version", "7")
      try FileDescriptor.open(folder.file("opt/\(name)")).setPermissions(mode)
    }
    try FileDescriptor.open(folder.file("opt")).setPermissions(0o755)
    try FileDescriptor.open(folder.file("opt")).makeSymbolicLink("out", to: "../task")
    let host = HostView(agentDirectories: [folder.file("opt/agent")])

    let other = ChrootEntry(folder.file("task"), "/opt/app/other")
    var allowed = root([opt, other])
    #expect(allowed.narrow(to: ["/opt/app", "/opt/app/7", "/opt/app"], on: host).isEmpty)
    #expect(allowed.entries == [ChrootEntry(folder.file("opt/app"), "/opt/app"), other])

    for path in ["out", "out/local", "agent", "agent/7", "closed/7", "shared/7", "app/7/version", "missing"] {
      var refused = root([opt])
      #expect(refused.narrow(to: ["/opt/" + path], on: host).count == 1)
      #expect(refused.entries.isEmpty)
    }
  }

  @Test func aSilentMountIsCoveredAndNeverCopied() {
    let layout = layOut(opt, .init(writable: ["/opt/app"]), silent: ["opt/app/7"])
    #expect(layout.entry?.hiddenTargets == ["/opt/app/7"])
    #expect(layout.needs.isEmpty)
  }

  @Test func aSilentMountIsAskedOnceAndCountsAgainWhenItAnswers() async throws {
    let questions = Mutex(0)
    let answer = folder.file("answer")
    let probe = MountProbe(patience: .seconds(1)) { point in
      guard point == "/silent" else { return }
      questions.withLock { $0 += 1 }
      while !Files.exists(answer) { Linux.Clock.sleep(nanoseconds: 10_000_000) }
    }

    for _ in 0..<2 { #expect(await probe.silent(among: ["/silent", "/other"]) == ["/silent"]) }
    #expect(questions.withLock { $0 } == 1)

    try folder.write("answer", "")
    try await until("the mount answers") { await probe.silent(among: ["/silent"]).isEmpty }
  }

  @Test func aDirectoryInWhichTheTaskHasWrittenIsNotBoundAtARestart() throws {
    let entry = ChrootEntry(folder.file("opt"), "/opt")
    try Files.makeDirectories(root([entry]).upperLayer(at: "/opt"))
    #expect(layOut(entry) { $0.user = "54321" }.entry?.bind != nil)

    try folder.write("layers/opt/upper/state", "")
    #expect(layOut(entry) { $0.user = "54321" }.entry == entry)
  }

  @Test func aLinkStaysOnlyWhereItLeadsToItsTarget() throws {
    try FileDescriptor.open(folder.file("opt/app")).makeSymbolicLink("current", to: "7")
    try FileDescriptor.open(folder.file("task")).makeSymbolicLink("current", to: "7")
    let link = ChrootEntry(folder.file("opt/app/current"), "/current")

    let both = [link, ChrootEntry(folder.file("opt/app/7"), "/7")]
    #expect(root(both).resolvedEntries == both)

    var alone = root([link])
    alone.resolveLinks()
    #expect(alone.entries == [ChrootEntry(folder.file("opt/app/7"), "/current")])
    #expect(try fileNames(in: folder.file("task")) == ["local"])
  }

  @Test func onlyEntriesThatTheHostLacksAreDropped() throws {
    try FileDescriptor.open(folder.file("opt")).makeSymbolicLink("dangling", to: "nothing")
    let present = [ChrootEntry(folder.file("opt/app"), "/app"), ChrootEntry(folder.file("opt/dangling"), "/link")]

    #expect(root([ChrootEntry(folder.file("missing"), "/missing")] + present).resolvedEntries == present)
  }

  @Test func aTaskWhoseSnapshotFailsStartsAndIsTold() async throws {
    let settings = TaskRoots.Settings(
      stateDirectory: folder.file("task/local/file"), otherDirectories: [], copiesLargeDirectories: false)
    var sandbox = Sandbox(command: Command("true"))
    sandbox.root = root([ChrootEntry(folder.file("opt"), "/etc")])

    let prepared = await TaskRoots(settings, runtimeDirectory: folder.file("missing"))
      .prepare(sandbox, for: "task", .init(), on: HostView(agentDirectories: []))
    #expect(prepared.sandbox == sandbox)
    #expect(prepared.notes.first?.contains("no snapshot of it could be made") == true)
  }
}

extension RootLayout {
  fileprivate var entry: ChrootEntry? { sandbox.root?.entries.first }
}
