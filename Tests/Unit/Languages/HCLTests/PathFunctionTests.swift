import Testing

@testable import HCL

@Suite struct PathFunctionTests {
  @Test func aSlashBeforeACombiningMarkIsASlash() throws {
    #expect(Path.base("a/\u{301}b") == "\u{301}b" && Path.directory("a/\u{301}b") == "a")
    #expect(Path.clean("/\u{301}x/y/../../z") == "/z")
    #expect(try Glob("*/?b").matches("a/\u{301}b"))
    #expect(try !Glob("*").matches("a/\u{301}b"))
  }
}
