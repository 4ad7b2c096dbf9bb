import Isolation
import Linux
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

  private func layOut(_ entry: ChrootEntry, isStrict: Bool = false, change: (inout Sandbox) -> Void = { _ in })
    -> Sandbox
  {
    var sandbox = Sandbox(command: Command("true"))
    sandbox.root = root([entry])
    sandbox.userNamespace = UserNamespace(firstID: 1 << 20)
    change(&sandbox)

    var layout = RootLayout(of: sandbox, root: root([entry]), on: HostView(agentDirectories: []))
    _ = layout.chooseForms(copiesEverything: false, isStrict: isStrict, survey: WriteSurvey())
    return layout.sandbox
  }

  @Test func theAgentsFilesAreHiddenOnceEach() {
    let entry = ChrootEntry(folder.file("opt"), "/opt")
    func hidden(_ paths: [String]) -> [String]? {
      var sandbox = Sandbox(command: Command("true"))
      sandbox.root = root([entry])
      var layout = RootLayout(of: sandbox, root: root([entry]), on: HostView(agentDirectories: paths.map(folder.file)))
      _ = layout.chooseForms(copiesEverything: false, isStrict: false, survey: WriteSurvey())
      return layout.sandbox.root?.entries.first?.hiddenTargets
    }

    #expect(hidden(["opt", "opt/app/7/version", "opt/missing"]) == ["/opt/app/7/version"])
    #expect(hidden(["opt/app/7/version", "opt/app", "opt/app"]) == ["/opt/app"])
  }

  @Test func usrIsBoundOnlyWhereNothingIsLost() {
    let usr = ChrootEntry("/usr")
    #expect(layOut(usr).root?.entries.first?.bind == BindIDs(onlyOwner: nil, groups: [65534]))
    #expect(layOut(usr).deniedUserIDs == [0...65533, 65535...UInt32.max])

    let overlaid = [
      layOut(usr, isStrict: true),
      layOut(usr) { $0.userNamespace = nil },
      layOut(usr) { $0.user = "root" },
      layOut(usr) { $0.ambientCapabilities.append("dac_override") },
      layOut(usr) { $0.mounts = [.bind("/srv", at: "/usr/local/data")] },
    ]
    for sandbox in overlaid { #expect(sandbox.root?.entries == [usr]) }
  }

  @Test(arguments: ["opt", "opt/app/7", "opt/app/7/version"])
  func oneWritableFileKeepsADirectoryFromBeingBound(path: String) throws {
    let entry = ChrootEntry(folder.file("opt"), "/opt")
    #expect(layOut(entry) { $0.user = "54321" }.root?.entries.first?.bind != nil)

    try FileDescriptor.open(folder.file(path)).setPermissions(0o777)
    #expect(layOut(entry) { $0.user = "54321" }.root?.entries == [entry])
  }

  @Test func aDirectoryInWhichTheTaskHasWrittenIsNotBoundAtARestart() throws {
    let entry = ChrootEntry(folder.file("opt"), "/opt")
    try Files.makeDirectories(root([entry]).upperLayer(at: "/opt"))
    #expect(layOut(entry) { $0.user = "54321" }.root?.entries.first?.bind != nil)

    try folder.write("layers/opt/upper/state", "")
    #expect(layOut(entry) { $0.user = "54321" }.root?.entries == [entry])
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
      stateDirectory: folder.file("task/local/file"), otherDirectories: [], copiesLargeDirectories: nil)
    var sandbox = Sandbox(command: Command("true"))
    sandbox.root = root([ChrootEntry(folder.file("opt"), "/etc")])

    let prepared = await TaskRoots(settings, runtimeDirectory: folder.file("missing"))
      .prepare(sandbox, for: "task", isStrict: false, runtime: nil)
    #expect(prepared.sandbox == sandbox)
    #expect(prepared.notes.first?.contains("no snapshot of it could be made") == true)
  }
}
