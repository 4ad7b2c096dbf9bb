import Linux
import TestKit
import Testing

@Suite struct ReplaceTests {
  private func names(in folder: String) throws -> [String] {
    try FileDescriptor.open(folder, [.readOnly, .directory]).entries().map(\.name)
  }

  @Test func writersAtTheSameTimeAllSucceedAndReadersSeeWholeFiles() async throws {
    let folder = try TemporaryFolder()
    let path = folder.path + "/shared"

    try await withThrowingTaskGroup(of: Void.self) { group in
      for writer in UInt8(1)...4 {
        group.addTask {
          for _ in 0..<500 {
            try Files.replace(path, with: Array(repeating: writer, count: 100))
            let seen = try Files.read(path)
            try #require(seen.count == 100 && Set(seen).count == 1)
          }
        }
      }
      try await group.waitForAll()
    }
    #expect(try names(in: folder.path) == ["shared"])
  }

  @Test func aFailureLeavesNoTemporaryFile() throws {
    let folder = try TemporaryFolder()
    try Files.makeDirectories(folder.path + "/directory/inner")

    #expect(throws: SystemError.self) { try Files.replace(folder.path + "/directory", with: [1]) }
    #expect(try names(in: folder.path) == ["directory"])
  }
}
