// The libFuzzer target of the stream that copies disks and volumes:
// `make fuzz NAME=transfer`. The first byte says which end reads the
// others, and whether the tree is a disk or a volume.

import Codec
import Glibc
import Linux
import Model
import Synchronization

@testable import Transfer

private let folder: String = "/var/tmp/serai-fuzz-transfer-\(UInt64.random(in: .min ... .max))"
private let key: [UInt8] = .init(repeating: 1, count: BlockChecksums.keyBytes)

/// The other end: it says its bytes, and takes whatever it is told.
private final class Peer: ByteChannel {
  private let unread: Mutex<[UInt8]?>

  init(saying bytes: [UInt8]) { unread = Mutex(bytes) }

  func read() -> [UInt8]? { unread.withLock { $0.take() } }
  func write(_ bytes: [UInt8]) {}
}

/// Without this nearly every mutation of data would fail its checksum and reach nothing.
private func withValidChecksums(_ bytes: [UInt8]) throws -> [UInt8] {
  let checksums: BlockChecksums = try .init(key: key)
  var frames: ClientRPC.FrameReader = .init()
  frames.append(bytes)

  var valid: [UInt8] = []
  while var entry = try? frames.next(ArchiveEntry.self) {
    if entry.kind == .hello { entry.content = Blob(key) }
    if entry.kind == .data { entry.checksums = Blob(try checksums.of(entry.content.bytes)) }
    valid += ClientRPC.frame(entry)
  }
  return valid
}

/// Whatever the peer says, nothing beside the tree changes, and a sender changes nothing at all.
private func run(mode: UInt8, _ bytes: [UInt8]) async throws {
  let isSender: Bool = mode & 1 != 0
  let isDisk: Bool = mode & 2 != 0
  let isRaw: Bool = mode & 4 != 0

  defer { try? Files.removeTree(folder) }
  for directory in ["tree/alloc/data", "beside"] { try Files.makeDirectories("\(folder)/\(directory)") }
  for file in ["tree/alloc/data/a", "beside/a"] {
    try FileDescriptor.open("\(folder)/\(file)", [.readWrite, .create]).writeAll(Array("rows".utf8))
  }
  try FileDescriptor.open(folder + "/tree/alloc/data", .directory).makeSymbolicLink("out", to: folder + "/beside")

  let tree: FileTree =
    isDisk
    ? try .init(allocation: folder + "/tree", tasks: ["t"]) : .init(volume: try .open(folder + "/tree", .directory))
  let untouched: FileTree = .init(volume: try .open(isSender ? folder : folder + "/beside", .directory))
  let before: FileTree.Survey = try untouched.survey()

  if isSender {
    try? await TreeSender.send(over: Peer(saying: bytes)) { tree }
  } else {
    let peer: Peer = .init(saying: isRaw ? bytes : try withValidChecksums(bytes))
    _ = try? await TreeReceiver.receive(tree, over: peer, limit: 1 << 20)
  }

  let after: FileTree.Survey = try untouched.survey()
  let names: [String] = try FileDescriptor.open(folder, .directory).entries().map(\.name)
  precondition(after == before && names.sorted() == ["beside", "tree"], "something beside the tree was changed")
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  guard size > 1 else { return 0 }
  let mode: UInt8 = data[0]
  let bytes: [UInt8] = .init(UnsafeBufferPointer(start: data + 1, count: size - 1))

  nonisolated(unsafe) let ended: UnsafeMutablePointer<sem_t> = .allocate(capacity: 1)
  defer { ended.deallocate() }
  sem_init(ended, 0, 0)

  Task {
    do { try await run(mode: mode, bytes) } catch { fatalError("the target's own files failed: \(error)") }
    sem_post(ended)
  }
  // libFuzzer's timer interrupts the wait.
  while sem_wait(ended) != 0 {}
  return 0
}
