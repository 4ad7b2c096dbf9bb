import Glibc
import Linux
import TestKit
import Testing

@testable import Transfer

private let hasReliableTimes: Bool =
  (try? FileStamp.hasReliableTimes(OpenFile(.open("/var/tmp", .directory)))) ?? false

/// The passes of a volume's move after the first.
@Suite(.enabled(if: hasReliableTimes, "needs /var/tmp on ext4, XFS or Btrfs"), .timeLimit(.minutes(10)))
final class IncrementalPassTests {
  private let trees: Trees
  private var memory: SenderMemory
  private var receipt: TreeReceiver.Receipt?

  init() throws {
    trees = try Trees()
    memory = SenderMemory(in: trees.path)
  }

  /// Makes a pass, and checks that the copy is exact.
  @discardableResult private func pass(isLive: Bool = true, _ comment: Comment? = nil) async throws
    -> TreeReceiver.Totals
  {
    let totals = try await transfer(
      trees.volume("a"), to: trees.volume("b"), isLive: isLive, memory: memory, after: receipt)
    receipt = totals.receipt
    #expect(try trees.fingerprint("a") == trees.fingerprint("b"), comment)
    return totals
  }

  private func settle() async throws {
    let end = Clock.realtimeNanoseconds + FileStamp.settlingNanoseconds
    try await until("the change times are old enough") { Clock.realtimeNanoseconds > end }
  }

  @Test func theLastPassReadsOnlyWhatChanged() async throws {
    try trees.shell("cd a\n\(Trees.sample)\nhead -c 64K /dev/urandom >hot")
    try await settle()
    #expect(try await !pass().isIncremental)
    #expect(try await pass().storedBytes == 0)

    // Neither the size nor the modification time tells of this change.
    try trees.shell("echo changed | dd of=a/hot bs=1 seek=20000 conv=notrunc; touch -r b/hot a/hot")
    let last = try await pass(isLive: false)
    #expect(last.isIncremental && last.receipt == nil)
    #expect(last.storedBytes == 64 << 10)
    #expect(last.copiedBytes == 8 << 10)
  }

  @Test func everyKindOfChangeArrives() async throws {
    try trees.shell(
      """
      cd a
      \(Trees.sample)
      mkdir one two; echo 1 >one/same; echo 2 >two/same; echo mode >mode; cp deep/er/large holed
      """)
    try await settle()
    try await pass()

    for change in [
      "mv one three; mv two one", "chmod 600 mode", "fallocate -p -o 65536 -l 409600 holed", "truncate -s 600001 holed",
      "truncate -s 9M holed", "python3 -c 'import os; os.removexattr(\"text\", \"user.a\")'", "ln -f sparse a-first",
      "rm text; echo other >text", "rm link; mv deep link; ln -s link deep", "rm -r link; echo file >link", "rm -r ./*",
    ] {
      try trees.shell("cd a; \(change)")
      #expect(try await pass("\(change)").isIncremental)
    }
  }

  @Test func aRenamedFileIsNotSentAgain() async throws {
    try trees.shell("cd a; mkdir log; for n in 2 3 4; do head -c 1M /dev/urandom >log/$n; done")
    try await pass()

    try trees.shell("cd a/log; mv 2 5; mv 4 1; echo changed | dd of=5 conv=notrunc")
    #expect(try await pass().copiedBytes == 8 << 10)

    for change in [
      "mv 1 6; echo new >1", "mv 3 x; mv 5 3; mv x 5", "ln 3 twin", "mv 3 z", "mv 5 7; mv 6 5", "mv 7 8; mkdir 7",
      "rmdir 7; mv 8 7", "truncate -s 10 7; mv 7 9", "rm 5; mkdir 0", "mv twin ../up",
    ] {
      try trees.shell("cd a/log; \(change)")
      #expect(try await pass("\(change)").isIncremental)
    }
  }

  /// Its change time is so young that another write could leave it as it is.
  @Test func aFreshFileIsNotSettled() throws {
    try trees.shell("echo rows >a/file")
    let file = OpenFile(try .open(trees.path + "/a/file"))
    let status = try file.descriptor.status()

    #expect(!FileStamp(status).isSettled(file, at: status.changedNanoseconds + nanosecondsPerSecond))
    #expect(FileStamp(status).isSettled(file, at: status.changedNanoseconds + 3 * nanosecondsPerSecond))
  }

  @Test func writesThroughSharedMappingsArrive() async throws {
    let size = 4096
    func map(_ name: String) throws -> UnsafeMutablePointer<UInt8> {
      let file = try FileDescriptor.open("\(trees.path)/a/\(name)", .readWrite)
      let start = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_SHARED, file.number, 0)
      try file.close()
      try #require(start != MAP_FAILED)
      return try #require(start).assumingMemoryBound(to: UInt8.self)
    }
    try trees.shell("cd a; truncate -s \(size) early; head -c \(size) /dev/zero >late")

    // Only the first write to a page sets the change time.
    let early = try map("early")
    early[0] = 1
    try await settle()

    // The pass must not sync the page, which would write-protect it: a real receiver is on another machine.
    let folder = try TemporaryFolder(in: "/dev/shm")
    let target = FileTree(volume: try .open(folder.path, .directory))
    let first = try await transfer(trees.volume("a"), to: target, isLive: true, memory: memory)

    let late = try map("late")
    early[1] = 2
    late[1] = late[0] + 2
    munmap(early, size)
    munmap(late, size)

    let last = try await transfer(trees.volume("a"), to: target, memory: memory, after: first.receipt)
    #expect(last.isIncremental)
    try trees.shell("diff -r a \(folder.path)")
  }

  @Test func inDoubtEverythingIsCompared() async throws {
    try trees.shell("head -c 1M /dev/urandom >a/large")
    try await pass()
    #expect(try await pass().isIncremental)

    try trees.shell("echo more >>b/large")
    #expect(try await !pass("the copy was changed").isIncremental)

    let older = receipt
    try await pass()
    receipt = older
    #expect(try await !pass("the receipt is of an earlier pass").isIncremental)

    receipt = nil
    #expect(try await !pass("the receiver was restarted").isIncremental)

    try trees.shell("head -c 1M /dev/urandom >a/large")
    await #expect(throws: (any Error).self) {
      try await transfer(trees.volume("a"), to: trees.volume("b"), isLive: true, memory: memory, after: receipt) {
        if $0.count > 5000 { throw CancellationError() }
      }
    }
    #expect(try await !pass("a pass was cut off").isIncremental)

    memory = SenderMemory(in: trees.path + "/missing")
    #expect(try await !pass("the sender was restarted").isIncremental)
    #expect(try await !pass("the sender cannot remember").isIncremental)
  }
}
