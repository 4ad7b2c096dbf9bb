import Linux
import TestKit
import Testing

@testable import FileTrees

@Suite struct FileTreeTests {
  private let folder: TemporaryFolder
  private let root: OpenFile
  private let plain: FileMetadata = .init(owner: nil, permissions: 0o755, modifiedNanoseconds: 1_000_000_007)

  init() throws {
    folder = try TemporaryFolder("trees", in: "/var/tmp", permissions: 0o755)
    root = OpenFile(try FileDescriptor.open(folder.path, .directory).ensureDirectory("tree"))
  }

  private func makeWriter(isShared: Bool = false) -> TreeWriter {
    var rules = TreeWriter.Rules()
    rules.isShared = isShared
    return TreeWriter(root: root, rules: rules)
  }

  private func entries(limit: Int = TreeWalk.mostNameBytes) throws -> [TreeWalk.Entry] {
    var walk = TreeWalk(root, limit: limit)
    var entries: [TreeWalk.Entry] = []
    while let entry = try walk.next() { entries.append(entry) }
    return entries
  }

  @Test(arguments: [false, true]) func noSequenceOfEntriesChangesAnythingOutside(isShared: Bool) throws {
    let outside = folder.path + "/outside"
    try Files.makeDirectories(outside)
    try Files.replace(outside + "/a", with: [1])
    let watched = [folder.path, outside, outside + "/a"]
    let before = try watched.map { try FileStatus.of($0) }

    let writer = makeWriter(isShared: isShared)
    let paths = ["a", "b", "a/a", "b/a", "a/b/a", "..", "a/..", "..\0", "../outside", "../outside/a", outside + "/a"]
    var random = SeededGenerator(seed: 1)
    var accepted = 0

    for _ in 0..<3000 {
      let path = TreePath(random.pick(paths))
      let other = TreePath(random.pick(paths))
      do throws(SystemError) {
        switch random.below(6) {
        case 0: try writer.makeDirectory(path, plain)
        case 1: try writer.apply(plain, to: try writer.makeFile(path))
        case 2: try writer.makeSymbolicLink(path, to: other.bytes, plain)
        case 3: try writer.makeHardLink(path, to: other)
        case 4: try writer.makePipe(path, plain)
        default: try writer.remove(path)
        }
        accepted += 1
      } catch {
        // Most of these entries must be refused.
      }
    }
    try writer.finish()

    #expect(try watched.map { try FileStatus.of($0) } == before)
    #expect(accepted > 100)
  }

  @Test func aDirectoryKeepsItsTimeAndModeWhateverTheOrderOfEntries() throws {
    var readOnly = plain
    readOnly.permissions = 0o555

    let writer = makeWriter()
    try writer.makeDirectory(TreePath("a"), readOnly)
    for path in ["a/1", "b/1", "a/unlisted/2", "b/2"] { _ = try writer.makeFile(TreePath(path)) }
    try writer.makeDirectory(TreePath("b"), readOnly)
    try writer.remove(TreePath("a/1"))
    try writer.finish()

    for name in ["a", "b"] {
      let status = try root.descriptor.status(of: name)
      #expect(status.permissions == 0o555 && status.modifiedNanoseconds == plain.modifiedNanoseconds)
      // Without root the folder could not be removed otherwise.
      try writer.makeDirectory(TreePath(name), plain)
    }
  }

  /// Reading these holes would take far longer than the time limit.
  @Test(.timeLimit(.minutes(5))) func aCopySkipsHoles() throws {
    let middle: Int64 = 4 << 40
    let writer = makeWriter()
    let original = try writer.makeFile(TreePath("original"))
    try original.descriptor.writeAll([1], at: middle)
    try original.descriptor.truncate(to: 2 * middle)

    let copy = try writer.copyFile(original, to: TreePath("copy"))

    #expect(try copy.descriptor.read(upTo: 3, at: middle - 1) == [0, 1, 0])
    #expect(try copy.descriptor.status().size == 2 * middle)
  }

  @Test func aDirectoryOfASharedTreeIsNeverReplaced() throws {
    _ = try makeWriter().makeFile(TreePath("a/data"))
    #expect(throws: SystemError.self) { try makeWriter(isShared: true).makeFile(TreePath("a")) }
    #expect(Files.exists(folder.path + "/tree/a/data"))

    _ = try makeWriter().makeFile(TreePath("a"))
    #expect(try root.descriptor.status(of: "a").kind == .regular)
  }

  @Test func aWalkHoldsOnlyTheNamesOfTheDirectoriesThatItIsIn() throws {
    let long = String(repeating: "x", count: 200)
    let writer = makeWriter()
    for directory in ["a", "a-", "é"] {
      for number in 10..<40 { _ = try writer.makeFile(TreePath("\(long)/\(directory)/\(number)")) }
    }

    let paths = try entries(limit: 500).map(\.path)
    #expect(paths.count == 95 && paths == paths.sorted())

    let error = #expect(throws: SystemError.self) { try entries(limit: 400) }
    #expect(error?.errno == .tooLarge && error?.object == "./\(long)/a")
  }

  @Test func hardLinksShareThePathOfTheirDirectoryUpToALimit() throws {
    let directory = "./" + String(repeating: "x", count: 200)
    let originals = (10..<30).map { TreePath("\(directory)/\($0)") }
    let writer = makeWriter()
    for path in originals {
      _ = try writer.makeFile(path)
      try writer.makeHardLink(TreePath("z/\(path.name)"), to: path)
    }

    func earlierPaths(limit: Int) throws -> [TreePath] {
      var links = HardLinks(limit: limit)
      return try entries().compactMap { try links.earlierPath(of: $0) }
    }
    #expect(try earlierPaths(limit: 1500) == originals)

    let error = #expect(throws: SystemError.self) { try earlierPaths(limit: 1000) }
    #expect(error?.errno == .tooLarge)
  }
}
