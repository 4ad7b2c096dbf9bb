import Async
import Linux
import Synchronization
import TestKit
import Testing

@testable import Transfer

/// The directories `a` and `b` in a temporary folder.
final class Trees: Sendable {
  let path: String

  init() throws {
    path = try TemporaryFolder.makePath("transfer", in: "/var/tmp", permissions: 0o755)
    try shell("mkdir a b")
  }

  deinit { try? Files.removeTree(path) }

  /// Makes one of everything in the working directory.
  static let sample: String = #"""
    mkdir -p deep/er deep-end; echo hello >text; : >empty; head -c 1000000 /dev/urandom >deep/er/large
    ln text deep/twin; ln -s /etc/passwd link; chmod 711 deep; chmod 640 text
    echo rows >sparse; truncate -s 1G sparse; echo more >>sparse; truncate -s 2G sparse hollow
    odd=$(printf '\351t\351'); long=$(printf 'é%0150d' 1); mkdir $odd; ln -s $odd$long $odd/$odd; echo x >$odd/$long
    python3 -c 'import os; os.setxattr("text", "user.a", b"1\0\n2"); os.setxattr("deep", "user.b", b"3")'
    [ "$(id -u)" != 0 ] || chown -h 3000000:70 link empty deep
    """#

  @discardableResult func shell(_ script: String) throws -> String {
    let result = try SpawnRequest(
      path: "/bin/sh", arguments: ["sh", "-ec", "cd \(path)\n\(script)"], environment: ["PATH=/usr/bin:/bin"]
    ).run(timeout: .seconds(600))
    try #require(result.status.exitCode == 0, "\(script): \(String(decoding: result.errors, as: UTF8.self))")
    return String(decoding: result.output, as: UTF8.self)
  }

  /// Everything that a copy keeps, as GNU tar sees it.
  func fingerprint(_ folder: String) throws -> String {
    try shell(
      """
      tar -C \(folder) -cf seen.tar --sort=name --xattrs --sparse --sparse-version=0.0 --numeric-owner \
        --pax-option=delete=atime,delete=ctime,exthdr.name=x,exthdr.mtime=0 .
      tar -tvvf seen.tar --xattrs --full-time; cksum <seen.tar
      """)
  }

  /// Exports `a` to `a.tar`.
  func export() async throws {
    let wire = Wire()
    var archive = TarExport(to: wire)
    try await archive.add(volume("a"))
    try await archive.finish()
    try Files.replace(path + "/a.tar", with: wire.bytes)
  }

  func fill(_ folder: String = "b", from file: String) async throws {
    let wire = Wire([try Files.read("\(path)/\(file)")])
    try await transferring { try await TarImport(into: volume(folder)).run(from: wire) }
  }

  func volume(_ name: String) throws -> FileTree { FileTree(volume: try .open("\(path)/\(name)", .directory)) }
  func disk(_ name: String, tasks: [String] = ["t"]) throws -> FileTree {
    try FileTree(allocation: "\(path)/\(name)", tasks: tasks)
  }
}

/// One direction of a connection in memory.
final class Wire: ByteChannel {
  private let state = Mutex<(chunks: [[UInt8]], isClosed: Bool)>(([], false))
  private let changed = Signal()

  init() {}
  init(_ chunks: [[UInt8]]) { state.withLock { $0 = (chunks, true) } }

  var bytes: [UInt8] { state.withLock { $0.chunks.reduce(into: []) { $0 += $1 } } }

  func close() {
    state.withLock { $0.isClosed = true }
    changed.notify()
  }

  func read() async throws -> [UInt8]? {
    await changed.wait { state.withLock { $0.isClosed || !$0.chunks.isEmpty } }
    return state.withLock { $0.chunks.isEmpty ? nil : $0.chunks.removeFirst() }
  }

  func write(_ bytes: [UInt8]) async throws {
    state.withLock { $0.chunks.append(bytes) }
    changed.notify()
  }
}

struct Duplex: ByteChannel {
  let input: Wire
  let output: Wire
  var onWrite: @Sendable (inout [UInt8]) throws -> Void = { _ in }

  func read() async throws -> [UInt8]? { try await input.read() }
  func write(_ bytes: [UInt8]) async throws {
    var bytes = bytes
    try onWrite(&bytes)
    try await output.write(bytes)
  }
}

/// - Parameter onWrite: sees each write of the sender, and may change it or break the connection.
@discardableResult
func transfer(
  _ source: FileTree, to target: FileTree, limit: Int64 = .max,
  isLive: Bool = false, memory: SenderMemory? = nil, after receipt: TreeReceiver.Receipt? = nil,
  onWrite: @escaping @Sendable (inout [UInt8]) throws -> Void = { _ in }
) async throws -> TreeReceiver.Totals {
  let forth = Wire()
  let back = Wire()

  return try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask {
      defer { forth.close() }
      try await TreeSender.send(
        over: Duplex(input: back, output: forth, onWrite: onWrite), isLive: isLive, memory: memory
      ) {
        source
      }
    }
    return try await transferring {
      try await TreeReceiver.receive(target, over: Duplex(input: forth, output: back), limit: limit, after: receipt)
    }
  }
}
