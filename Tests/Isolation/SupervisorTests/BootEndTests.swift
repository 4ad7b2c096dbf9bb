import Isolation
import Linux
import TestKit
import Testing

@testable import Supervisor

/// When recorded exit statuses count after a boot.
@Suite struct BootEndTests {
  private let folder: TemporaryFolder
  private let end: BootEnd

  init() throws {
    folder = try TemporaryFolder()
    end = BootEnd(runtimeDirectory: folder.path)
  }

  @Test func onlyForTheSupervisorAfterAnOrderlyEnd() throws {
    #expect(try !end.takeOrderlyEnd(isSameBoot: false))

    try end.noteOrderlyEnd()
    #expect(try end.takeOrderlyEnd(isSameBoot: false))

    try end.noteOrderlyEnd()
    _ = try end.takeOrderlyEnd(isSameBoot: true)
    #expect(try !end.takeOrderlyEnd(isSameBoot: false), "the power was cut under the next supervisor")
  }

  @Test func aRecordThatAPowerCutHasEmptiedNamesNoRunningTask() throws {
    let runtime = RuntimeDirectory(path: folder.path)
    let task = runtime.task("web")
    try Files.makeDirectories(task.path)
    try Files.replace(task.recordPath, with: [])

    _ = try runtime.noteBoot()
    #expect(throws: SystemError.self) { try RecordedTasks.root(ofTask: "web", in: folder.path) }

    try Files.replace(folder.path + "/boot", with: Array("an earlier boot\n".utf8))
    #expect(try RecordedTasks.root(ofTask: "web", in: folder.path) == nil)
  }

  @Test func notInABootWhoseAgentHasInterruptedTasks() throws {
    try end.noteInterruption()
    _ = try end.takeOrderlyEnd(isSameBoot: true)
    try end.noteOrderlyEnd()
    #expect(try !end.takeOrderlyEnd(isSameBoot: false))

    try end.noteOrderlyEnd()
    #expect(try end.takeOrderlyEnd(isSameBoot: false))
  }
}
