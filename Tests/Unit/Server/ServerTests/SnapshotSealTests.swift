import Codec
import Digests
import Linux
import Model
import Storage
import TLS
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct SnapshotSealTests {
  private let passphrase: [UInt8] = Array("correct horse".utf8)

  /// Saves a snapshot, changes its pieces, and reads it again. Its checksums are right.
  private func read(sealed: Bool, _ change: (inout [[UInt8]]) throws -> Void) async throws -> SnapshotFile.Contents {
    let server = try await TestServer()
    let saved = try await server.server.snapshots.saveSnapshot(passphrase: sealed ? passphrase : nil)
    let position = try #require(SnapshotFormat.position(inHeader: try Files.read(saved.file.path, limit: 1 << 20)))
    let description = SnapshotDescription(position: position, path: saved.file.path)

    var reader = try SnapshotReader(description)
    var pieces: [[UInt8]] = []
    while let piece = try reader.next() { pieces.append(piece) }
    try change(&pieces)

    var writer = try SnapshotWriter(at: position, savingTo: saved.file.path)
    for piece in pieces { try writer.write(piece) }
    _ = try writer.finish()

    let result = Result { try SnapshotFile.read(description, passphrase: passphrase) }
    withExtendedLifetime(saved) {}
    try await server.remove()
    return try result.get()
  }

  @Test func anUnchangedFileOpens() async throws {
    #expect(try await read(sealed: true) { _ in }.keyRing == .sealed)
  }

  @Test(arguments: ["cut", "dropped", "swapped", "flipped"]) func aChangedFileIsRefused(change: String) async {
    let refused = await #expect(throws: ServerError.self) {
      try await read(sealed: true) { pieces in
        switch change {
        case "cut": pieces.removeLast()
        case "dropped": pieces.remove(at: 1)
        case "swapped": pieces.swapAt(1, 2)
        default: pieces[1][0] ^= 1
        }
      }
    }
    #expect(refused?.message.contains("changed after it was sealed") == true)
  }

  @Test func aFileInWhichOnlyTheKeysAreSealedOpens() async throws {
    let rootKey = Blob([UInt8](repeating: 7, count: 32))
    let key = try Scrypt.key(passphrase, salt: [1], cost: 16, blockSize: 8, parallelism: 1, count: 32)
    let ciphertext = try AESGCM.seal(
      Binary.encode(VariableKeyRing([rootKey])), key: key, authenticating: Array("serai snapshot key ring".utf8))
    let lock = Binary.encode(SnapshotSeal.Lock(cost: 16, salt: Blob([1]), ciphertext: Blob(ciphertext)))

    var item = BinaryWriter()
    item.varint(201)
    item.varint(UInt64(lock.count))
    let piece = item.bytes + lock
    let contents = try await read(sealed: false) { $0.append(piece) }
    #expect(contents.keyRing == .sealedAlone && contents.keys == [rootKey])
  }
}
