import Glibc
import TestKit
import Testing

@testable import CommandLine

@Suite(.timeLimit(.minutes(10))) struct FormatTests {
  private static let untidy = "job   \"a\" {\n  group \"g\" {\n count=1\n      }\n}\n"
  private static let tidy = "job \"a\" {\n  group \"g\" {\n    count = 1\n  }\n}\n"

  /// "" for a file that can't be read.
  private func read(_ path: String) -> String {
    (try? LocalFile.read(path)).map { String(decoding: $0, as: UTF8.self) } ?? ""
  }

  /// A folder with these files; the names' folders are made.
  private func withFiles(_ files: [String: String], _ body: (_ folder: String) async throws -> Void) async throws {
    let folder = try TemporaryFolder()
    mkdir("\(folder.path)/inner", 0o755)
    for (name, text) in files { try LocalFile.create("\(folder.path)/\(name)", text) }
    try await body(folder.path)
  }

  @Test func filesGetTheirLayout() async throws {
    let files = ["a.nomad": Self.untidy, "b.hcl": Self.tidy, "c.txt": Self.untidy, "inner/d.hcl": Self.untidy]
    try await withFiles(files) { folder in
      let check = await runTool(["fmt", "-check", folder])
      #expect(check.status == 1 && check.output == "\(folder)/a.nomad\n")
      #expect(read("\(folder)/a.nomad") == Self.untidy, "-check writes nothing")
      #expect(await runTool(["fmt", folder]).output == "\(folder)/a.nomad\n")
      #expect(read("\(folder)/a.nomad") == Self.tidy)
      #expect(read("\(folder)/c.txt") == Self.untidy)
      #expect(read("\(folder)/inner/d.hcl") == Self.untidy)
      #expect(await runTool(["fmt", "-recursive", "-list=false", folder]).output.isEmpty)
      #expect(read("\(folder)/inner/d.hcl") == Self.tidy)
      #expect(await runTool(["fmt", "-check", "-recursive", folder]).status == 0)
    }
  }

  @Test func aFileWithAMistakeIsLeftAlone() async throws {
    try await withFiles(["a.hcl": "job \"a\" {\n"]) { folder in
      let outcome = await runTool(["fmt", "\(folder)/a.hcl"])
      #expect(outcome.status == 1 && outcome.errors.contains("a.hcl"))
      #expect(read("\(folder)/a.hcl") == "job \"a\" {\n")
    }
  }

  @Test func aLinkedFileIsFormattedWhereItIs() async throws {
    try await withFiles(["shared.hcl": Self.untidy]) { folder in
      let link = "\(folder)/inner/a.hcl"
      try #require(symlink("../shared.hcl", link) == 0)

      #expect(await runTool(["fmt", "\(folder)/inner"]).status == 0)
      #expect(read("\(folder)/shared.hcl") == Self.tidy)
      #expect(try LocalFile.realPath(link) == LocalFile.realPath("\(folder)/shared.hcl"))
    }
  }
}
