import Linux
import TestKit
import Testing

@testable import Images

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(2))) struct LayerTests {
  private func attribute(_ name: String, of path: String) throws -> [UInt8]? {
    try FileDescriptor.open(path).extendedAttribute(name)
  }

  @Test func linksLeadNowhereOutsideTheLayer() async throws {
    let setup = try Setup()
    let outside = setup.folder.path + "/outside"
    try Files.makeDirectories(outside)
    try Files.replace(outside + "/victim", with: [1])
    let before = try FileStatus.of(outside + "/victim")
    let image = try await setup.pull(
      layers: tar(.symlink("lower", to: outside)),
      tar(
        .symlink("absolute", to: outside), .file("absolute/a"), .symlink("relative", to: "../../../../../outside"),
        .file("relative/b"), .file("lower/c"), .file("absolute/.wh.victim"), .file("relative/.wh..wh..opq"),
        .symlink("file", to: outside + "/victim"), .file("file", "new"), .symlink("folder", to: outside),
        .directory("folder", mode: 0o777), .file("/rooted"), .symlink("soft", to: outside + "/victim"),
        .link("hard", to: "soft")))
    #expect(try setup.folder.names(in: "outside") == ["victim"])
    #expect(try FileStatus.of(outside + "/victim") == before)
    #expect(try FileStatus.of(outside).permissions == 0o755)
    for path in [outside + "/a", "/outside/b", outside + "/c", "/rooted"] {
      #expect(Files.exists(image.layers[1] + path), "\(path)")
    }
  }

  @Test func hostileArchivesAreRefusedAndLeaveNothing() async throws {
    let setup = try Setup()
    let victim = setup.folder.path + "/victim"
    try Files.replace(victim, with: [1])
    let cases: [([UInt8], String)] = [
      (tar(.file("../../../../victim")), "leads outside"), (tar(.link("a", to: "../../../../victim")), "leads outside"),
      (tar(.link("a", to: victim)), "hard link"), (tar(.directory("d"), .link("a", to: "d")), "hard link"),
      (tar(.symlink("up", to: setup.folder.path), .link("a", to: "up/victim")), "hard link"),
      (tar(.symlink("a", to: "a"), .file("a/b")), "too many symbolic links"), (tar(.file(".wh...")), "without a name"),
      (tar(.file("a"), .file("a/b")), "not a directory"), (tar(.symlink(".", to: "/")), "root must be"),
      (tar(Member(name: "a", pax: ["uid": "4294967296"])), "out of range"),
      (tar(Member(name: "a", pax: ["path": String(repeating: "a/", count: 300)])), "deeper"),
      (tar(Member(name: "a", pax: ["path": String(repeating: "a", count: 300)])), "ENAMETOOLONG"),
      (tar(Member(name: "a", pax: ["size": "9000000000000000000"])), ""),
      (Array(tar(.file("a", "cut short")).prefix(515)), "size"), ([UInt8](repeating: 65, count: 2000), "unpacked"),
      ([0x1F, 0x8B] + [UInt8](repeating: 65, count: 2000), "gzip data is damaged"),
    ]
    for (layer, problem) in cases {
      await expectFailure(.refused, problem) { try await setup.pull(layers: layer) }
      for folder in ["tmp", "layers", "images"] { #expect(try setup.folder.names(in: "store/\(folder)") == []) }
    }
    #expect(try FileStatus.of(victim).links == 1 && Files.read(victim) == [1])
  }

  @Test func theWorkOnALayerFollowsItsSize() async throws {
    let setup = try Setup()
    let deep = String(repeating: "d/", count: 200)
    let lower = tar(Member(name: "a", type: "5", mode: 0o710, pax: ["path": deep]))
    let image = try await setup.pull(layers: lower, tar(Member(name: "a", pax: ["path": deep + "new/f"])))
    #expect(try FileStatus.of("\(image.layers[1])/\(deep)").permissions == 0o710)

    // Each path through these links has 24,000 components.
    let detour = String(repeating: "d/../", count: 400)
    let links = (0..<30).map {
      Member(name: "l\($0)", type: "2", target: "x", pax: ["linkpath": detour + "l\($0 + 1)"])
    }
    let layer = links.flatMap { tar($0).dropLast(1024) } + tar(.file("l0/f"))
    let other = try Setup()
    await expectFailure(.refused, "detours") { try await other.pull(layers: layer) }
  }

  @Test func namesKeepTheirBytes() async throws {
    let setup = try Setup()
    let names: [String] = ["re\u{301}sume\u{301}", "r\u{e9}sum\u{e9}"]
    let image = try await setup.pull(
      layers: tar(
        Member(name: "a", content: [0], pax: ["path": names[0]]),
        Member(name: "b", content: [1], pax: ["path": names[1]]),
        Member(name: "link", type: "2", target: "a", pax: ["linkpath": names[0]])))
    #expect(try (names + ["link"]).map { try Files.read(image.layers[0] + "/" + $0) } == [[0], [1], [0]])
  }

  @Test func anArchiveCannotSetTheAttributesOfOverlayfs() async throws {
    let setup = try Setup()
    let names = ["trusted.overlay.redirect", "trusted.overlay.opaque", "user.overlay.opaque", "user.kept"]
    let pax = Dictionary(uniqueKeysWithValues: names.map { ("SCHILY.xattr.\($0)", "y") })
    let image = try await setup.pull(layers: tar(Member(name: "d", type: "5", pax: pax)))
    #expect(try names.filter { try attribute($0, of: image.layers[0] + "/d") != nil } == ["user.kept"])
  }

  @Test func aFileInheritsNoACLFromItsDirectory() async throws {
    // The version, then tag, permissions and id of the owner, the user 70, the group, the mask and the others.
    let words: [UInt32] = [2, 0x7_0001, 0, 0x7_0002, 70, 0x5_0004, 0, 0x7_0010, 0, 0x5_0020, 0]
    let acl = String(decoding: words.map(\.littleEndian).withUnsafeBytes { Array($0) }, as: UTF8.self)
    let directory = Member(name: "d", type: "5", pax: ["SCHILY.xattr.system.posix_acl_default": acl])

    let setup = try Setup()
    let image = try await setup.pull(layers: tar(directory, .file("d/f")))

    #expect(try attribute("system.posix_acl_default", of: image.layers[0] + "/d") != nil)
    #expect(try attribute("system.posix_acl_access", of: image.layers[0] + "/d/f") == nil)
  }

  @Test func aPipeIsUnpackedWithoutItsUserAttributes() async throws {
    let setup = try Setup()
    let image = try await setup.pull(layers: tar(Member(name: "p", type: "6", pax: ["SCHILY.xattr.user.a": "y"])))
    #expect(try FileStatus.of(image.layers[0] + "/p").kind == .fifo)
  }

  @Test func whiteoutsApplyOnlyToLowerLayers() async throws {
    let setup = try Setup()
    let image = try await setup.pull(
      layers: tar(.file("gone")),
      tar(
        .file(".wh.gone"), .file(".wh.first"), .directory("first"), .directory("second"), .file(".wh.second"),
        .file("kept", "x"), .file(".wh.kept"), .file("nowhere/.wh.x")))
    let root = image.layers[1]
    #expect(try FileStatus.of(root + "/gone").isWhiteout && Files.readText(root + "/kept") == "x")
    for name in ["first", "second"] { #expect(try attribute("trusted.overlay.opaque", of: "\(root)/\(name)") != nil) }
    #expect(!Files.exists(root + "/nowhere"))
  }

  @Test func aLayerThatReliesOnLowerOnesIsStoredForEachStack() async throws {
    let setup = try Setup()
    let upper = tar(.file("d/new"), .link("d/link", to: "d/old"))
    for mode in [0o700, 0o1777] {
      let lower = tar(.directory("d", mode: mode), .file("d/old", "\(mode)"))
      let image = try await setup.pull(try setup.registry.add("app\(mode)", layers: [lower, upper]))
      #expect(try FileStatus.of(image.layers[1] + "/d").permissions == UInt32(mode))
      #expect(try Files.readText(image.layers[1] + "/d/link") == "\(mode)")
      #expect(try FileStatus.of(image.layers[0] + "/d/old").links == 1)
    }
  }

  @Test func repeatedEmptyAndOpaqueLayersGiveAValidStack() async throws {
    let setup = try Setup()
    let (a, b) = (tar(.file("a")), tar(.file("b")))
    func files(_ name: String, _ layers: [[UInt8]]) async throws -> [[String]] {
      try await setup.pull(try setup.registry.add(name, layers: layers)).layers.map {
        try FileDescriptor.open($0, .directory).entries().map(\.name)
      }
    }
    #expect(try await files("repeated", [a, b, a, tar()]) == [["b"], ["a"], []])
    #expect(try await files("opaque", [a, tar(.file(".wh..wh..opq"), .file("c")), b]) == [["c"], ["b"]])
    #expect(try await files("none", []) == [[]])
  }

  @Test func limitsCoverAllLayersOfAnImage() async throws {
    var setup = try Setup()
    setup.reopen { ($0.limits.imageBytes, $0.limits.imageEntries) = (3 << 19, 3) }
    await expectFailure(.refused, "max_size") { try await setup.pull(layers: largeLayer("a"), largeLayer("b")) }
    await expectFailure(.refused, "max_files") {
      try await setup.pull(layers: tar(.file("a"), .file("b")), tar(.file("c"), .file("d")))
    }
    let many = try setup.registry.add("many", layers: Array(repeating: tar(), count: 129))
    await expectFailure(.refused, "limit is 128") { try await setup.pull(many) }
  }
}
