import Codec
import FileTrees
import Linux
import Model
import Synchronization
import Testing
import Workload

@testable import Transfer

/// Disks and volumes on their way to another node.
@Suite(.timeLimit(.minutes(10))) struct DataArchiveTests {
  private let trees: Trees

  init() throws { trees = try Trees() }

  @discardableResult private func expectExactCopy(_ comment: Comment? = nil) async throws -> TreeReceiver.Totals {
    let totals = try await transfer(trees.volume("a"), to: trees.volume("b"))
    #expect(try trees.fingerprint("a") == trees.fingerprint("b"), comment)
    return totals
  }

  private func receive(_ entries: [ArchiveEntry]) async throws {
    var hello = ArchiveEntry(.hello)
    hello.content = Blob([UInt8](repeating: 1, count: BlockChecksums.keyBytes))
    try trees.shell("mkdir -p b/alloc/data")

    let wire = Wire(([hello] + entries + [ArchiveEntry(.end)]).flatMap { ClientRPC.frame($0) }.map { [$0] })
    let channel = Duplex(input: wire, output: Wire())
    _ = try await transferring { try await TreeReceiver.receive(trees.disk("b"), over: channel) }
  }

  @Test func aRepeatCopiesOnlyWhatDiffers() async throws {
    try trees.shell("cd a\n\(Trees.sample)\nmkfifo pipe; chmod 4755 deep/er/large")
    #expect(try await (1_000_000..<2_000_000).contains(expectExactCopy().storedBytes))
    #expect(try await expectExactCopy().copiedBytes == 0)

    // Neither the size nor the time tells of this change.
    try trees.shell("f=deep/er/large; echo changed | dd of=a/$f bs=1 seek=500000 conv=notrunc; touch -r b/$f a/$f")
    #expect(try await expectExactCopy().copiedBytes == 8 << 10)

    for change in [
      "fallocate -p -o 65536 -l 409600 deep/er/large", "truncate -s 600001 deep/er/large",
      "truncate -s 9M deep/er/large",
      "python3 -c 'import os; os.removexattr(\"text\", \"user.a\")'", "rm text; echo other >text", "ln -f text empty",
      "rm link; mv deep link; ln -s link deep", "rm -r link; echo file >link", "rm link; mkdir link", "rm -r ./*",
    ] {
      try trees.shell("cd a; \(change)")
      try await expectExactCopy("\(change)")
    }
  }

  @Test func aCopyThatWasCutOffResumes() async throws {
    try trees.shell("head -c 2M /dev/urandom >a/large")
    let sent = Mutex(0)
    let error = await #expect(throws: ClientError.self) {
      try await transfer(trees.volume("a"), to: trees.volume("b")) { bytes in
        if sent.withLock({ $0 > 1 << 20 }) { throw CancellationError() }
        sent.withLock { $0 += bytes.count }
      }
    }

    #expect(error?.code == .system)
    #expect(try await expectExactCopy().copiedBytes == 1 << 20)
  }

  @Test func damageAndAChangingSourceAreNoticed() async throws {
    try trees.shell("head -c 100000 /dev/urandom >a/large")
    let error = await #expect(throws: ClientError.self) {
      try await transfer(trees.volume("a"), to: trees.volume("b")) { if $0.count > 5000 { $0[5000] ^= 1 } }
    }
    #expect(error == ClientError(.system, "the data was damaged on its way"))

    await #expect(throws: ClientError.self) {
      try await transfer(trees.volume("a"), to: trees.volume("b")) { _ in try trees.shell("echo more >>a/large") }
    }
    try await expectExactCopy()
  }

  @Test func aDiskBringsOnlyItsData() async throws {
    try trees.shell(
      """
      mkdir -p a/alloc/data a/t/local/deep a/t/secrets b/t/local b/alloc/logs; touch b/t/local/stale b/alloc/logs/own
      cd a; echo hello >t/local/deep/text; ln -s "$(printf '\\351')" t/local/link; touch t/secrets/key
      cd alloc/data; echo rows >sparse; truncate -s 8M sparse; chmod 4755 sparse; mkfifo pipe
      """)
    let error = await #expect(throws: ClientError.self) {
      try await transfer(trees.disk("a"), to: trees.disk("b"), limit: 100)
    }
    #expect(error?.code == .invalid)

    try await transfer(trees.disk("a"), to: trees.disk("b"), limit: 1 << 20)
    #expect(try trees.fingerprint("a/t/local") == trees.fingerprint("b/t/local"))
    #expect(try trees.shell("cd b; echo alloc/*/* t/*") == "alloc/data/sparse alloc/logs/own t/local\n")
    #expect(try trees.shell("f=alloc/data/sparse; cmp a/$f b/$f; stat -c %a b/$f") == "755\n")
  }

  @Test func aTaskThatTheNewVersionLacksIsLeftOut() async throws {
    try trees.shell("mkdir -p a/alloc/data a/old/local a/t/local; touch a/old/local/x a/t/local/y")
    try await transfer(trees.disk("a", tasks: ["t", "old"]), to: trees.disk("b", tasks: ["new", "t"]))
    #expect(try trees.shell("find b -type f") == "b/t/local/y\n")
  }

  /// Advisories: CVE-2024-6717.
  @Test(arguments: [
    "../x", "alloc/logs/x", "alloc/data/../../x", "alloc/data/..\0", "t/secrets/x", "other/local/x", "/etc/x",
  ])
  func entriesThatLeadOutAreRefused(_ path: String) async throws {
    var link = ArchiveEntry(.hardLink, TreePath("alloc/data/x"))
    link.link = TreePath(path)

    for entry in [ArchiveEntry(.directory, TreePath(path)), link] {
      let error = await #expect(throws: ClientError.self) { try await receive([entry]) }
      #expect(error?.code == .invalid && error?.message.contains("leads out of it") == true)
    }
  }

  /// Advisories: CVE-2024-7625.
  @Test func aLinkThatCameBeforeIsNotFollowed() async throws {
    var link = ArchiveEntry(.link, TreePath("alloc/data/out"))
    link.link = TreePath(trees.path + "/a")
    try await receive([link, ArchiveEntry(.file, TreePath("alloc/data/x"))])

    await #expect(throws: ClientError.self) {
      try await receive([link, ArchiveEntry(.file, TreePath("alloc/data/out/x"))])
    }
    #expect(try trees.shell("ls a") == "")
  }
}
