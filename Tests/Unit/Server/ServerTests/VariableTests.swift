import Codec
import Glibc
import Linux
import Model
import Raft
import State
import Synchronization
import Testing

@testable import Server

/// The documented behaviour of variables, and that nothing of them lies on the disk in clear.
@Suite(.timeLimit(.minutes(10))) struct VariableTests {
  /// Not a cipher to rely on, but one that hides the text and notices another context: enough to see what is done with it.
  private static let cipher = VariableCipher(
    seal: { plaintext, context in plaintext.map { ~$0 } + check(plaintext, context) },
    open: { sealed, context in
      guard sealed.count >= 8 else { return nil }
      let plaintext = sealed.dropLast(8).map { ~$0 }
      return Array(sealed.suffix(8)) == check(plaintext, context) ? plaintext : nil
    })

  private static func check(_ plaintext: [UInt8], _ context: [UInt8]) -> [UInt8] {
    let hash = XXHash64.hash(plaintext + context, seed: 7)
    return (0..<8).map { UInt8(truncatingIfNeeded: hash >> UInt64(8 * $0)) }
  }

  private func variable(_ items: [String: String]) -> Variable {
    var variable = Variable()
    variable.items = ByteKeyedMap(items)
    return variable
  }

  private func set(
    _ server: TestServer, _ path: String, _ items: [String: String], expecting: UInt64? = nil,
    namespace: String = "default"
  ) async throws -> Variable {
    try await server.server.variables.setVariable(variable(items), VariableKey(namespace, path), expecting: expecting)
  }

  private func server(at path: String? = nil) async throws -> TestServer {
    try await TestServer(at: path) { $0.variableCipher = Self.cipher }
  }

  @Test func aVariableIsSetReadAndRemoved() async throws {
    let server = try await server()
    let key = VariableKey("default", "app/db")
    let made = try await set(server, "app/db", ["user": "me", "password": "s3cret"])
    #expect(made.items == ["user": "me", "password": "s3cret"] && made.createIndex == made.modifyIndex)
    #expect(made.createTime == server.clock.now.nanoseconds && made.path == "app/db" && made.namespace == "default")
    let changed = try await set(server, "app/db", ["user": "you"])
    #expect(changed.items == ["user": "you"], "all items are replaced")
    #expect(changed.createIndex == made.createIndex && changed.modifyIndex > made.modifyIndex)
    #expect(try await server.server.variables.variable(key, in: server.reader) == changed)
    #expect(server.reader.variables.map { $0.1.value.metadata.path } == ["app/db"])
    _ = try await server.server.variables.deleteVariable(key, expecting: nil)
    #expect(try await server.server.variables.variable(key, in: server.reader) == nil)
    _ = try await server.server.variables.deleteVariable(key, expecting: nil)
    try await server.remove()
  }

  @Test func checkAndSetKeepsWhatSomebodyElseWrote() async throws {
    let server = try await server()
    let first = try await set(server, "a", ["k": "1"], expecting: 0)
    let again = await #expect(throws: VariableConflict.self) { try await set(server, "a", ["k": "2"], expecting: 0) }
    #expect(again?.current == first)
    let second = try await set(server, "a", ["k": "2"], expecting: first.modifyIndex)
    let late = await #expect(throws: VariableConflict.self) {
      try await server.server.variables.deleteVariable(VariableKey("default", "a"), expecting: first.modifyIndex)
    }
    #expect(late?.current == second)
    _ = try await server.server.variables.deleteVariable(VariableKey("default", "a"), expecting: second.modifyIndex)
    try await server.remove()
  }

  @Test(
    arguments: [
      ("", ["k": "v"]), ("a b", ["k": "v"]), ("nomad", ["k": "v"]), ("nomad/other", ["k": "v"]),
      (String(repeating: "a", count: 129), ["k": "v"]), ("a", [:] as [String: String]), ("a", ["": "v"]),
      ("a", ["k": String(repeating: "x", count: 65_536)]),
    ]) func whatIsBeyondTheLimitsIsRefused(path: String, items: [String: String]) async throws
  {
    let server = try await server()
    let error = await #expect(throws: ServerError.self) { try await set(server, path, items) }
    #expect(error?.kind == .invalid)
    #expect(server.reader.variables.isEmpty)
    try await server.remove()
  }

  @Test func theLargestVariableJobsPathsAndAnyKeyAreTaken() async throws {
    let server = try await server()
    let odd = ["a key": "1", "tls.crt": "2", "${x}": "3", String(repeating: "k", count: 200): "4"]
    #expect(try await set(server, "a", odd).items == ByteKeyedMap(odd))
    _ = try await set(server, "nomad/jobs/web", ["k": String(repeating: "x", count: 65_535)])
    try await server.remove()
  }

  // MARK: Locks

  private func lock(
    _ server: TestServer, _ operation: LockOperation, id: String = "", ttl: String = "", delay: String = "",
    items: [String: String] = [:]
  ) async throws -> Variable {
    var given = variable(items)
    var lock = VariableLock()
    (lock.id, lock.ttl, lock.lockDelay) = (id, ttl, delay)
    given.lock = lock
    return try await server.server.variables.changeLock(given, VariableKey("default", "leader"), operation)
  }

  private func put(_ server: TestServer, _ items: [String: String], id: String = "") async throws -> Variable {
    var given = variable(items)
    given.lock = VariableLock()
    given.lock?.id = id
    return try await server.server.variables.setVariable(given, VariableKey("default", "leader"), expecting: nil)
  }

  /// A lock is laid on a variable that is there, or makes one.
  @Test func aLockIsAcquiredOnceAndOnlyItsHolderChangesTheVariable() async throws {
    let server = try await server()
    let held = try await lock(server, .acquire, ttl: "20s", delay: "5s", items: ["who": "a"])
    let id = try #require(held.lock?.id)
    #expect(!id.isEmpty && held.lock?.ttl == "20s" && held.items == ["who": "a"])
    await #expect(throws: VariableConflict.self) { try await lock(server, .acquire) }
    // Others see that it is locked, not by whom, and can neither change nor remove it.
    let key = VariableKey("default", "leader")
    let seen = try await server.server.variables.variable(key, in: server.reader)
    #expect(seen?.lock?.id == "" && seen?.lock?.ttl == "20s")
    await #expect(throws: VariableConflict.self) { try await put(server, ["who": "b"]) }
    await #expect(throws: VariableConflict.self) {
      try await put(server, ["who": "b"], id: Identifier(high: 1, low: 2).description)
    }
    await #expect(throws: VariableConflict.self) {
      try await server.server.variables.deleteVariable(key, expecting: nil)
    }
    #expect(try await put(server, ["who": "a again"], id: id).items == ["who": "a again"])
    await #expect(throws: VariableConflict.self) {
      try await lock(server, .release, id: Identifier(high: 1, low: 2).description)
    }
    let free = try await lock(server, .release, id: id)
    #expect(free.lock == nil && free.items.isEmpty)
    #expect(try await lock(server, .acquire).items == ["who": "a again"], "what it held stays")
    try await server.remove()
  }

  /// Without renewal a lock ends after its time to live; for its delay after that nobody can have it.
  @Test func aLockThatIsNotRenewedIsLostAndNobodyGetsItAtOnce() async throws {
    let server = try await server()
    let id = try #require(try await lock(server, .acquire, ttl: "10s", delay: "30s").lock?.id)
    for _ in 0..<5 {
      server.clock.advance(.seconds(9))
      _ = try await lock(server, .renew, id: id)
    }
    server.clock.advance(.seconds(10))
    await #expect(throws: VariableConflict.self) { try await lock(server, .renew, id: id) }
    #expect(
      try await server.server.variables.variable(VariableKey("default", "leader"), in: server.reader)?.lock == nil)
    await #expect(throws: VariableConflict.self, "within the delay") { try await lock(server, .acquire) }
    server.clock.advance(.seconds(30))
    let next = try #require(try await lock(server, .acquire).lock)
    #expect(next.id != id && next.ttl == "15s" && next.lockDelay == "15s", "the documented defaults")
    await #expect(throws: VariableConflict.self) { try await lock(server, .release, id: id) }
    try await server.remove()
  }

  @Test func aTimeOfZeroIsTheDefault() async throws {
    let server = try await server()
    let held = try #require(try await lock(server, .acquire, ttl: "0s", delay: "0s").lock)
    #expect(held.ttl == "15s" && held.lockDelay == "15s")
    try await server.remove()
  }

  @Test func aLockOutlivesTheServersRestart() async throws {
    let first = try await server()
    let id = try #require(try await lock(first, .acquire, ttl: "1h").lock?.id)
    await first.stop()
    let second = try await TestServer(at: first.path, clock: first.clock) { $0.variableCipher = Self.cipher }
    await #expect(throws: VariableConflict.self) { try await lock(second, .acquire) }
    _ = try await lock(second, .renew, id: id)
    try await second.remove()
  }

  @Test(arguments: [("9s", ""), ("25h", ""), ("soon", ""), ("", "-1s"), ("", "25h")]) func timesOutOfBoundsAreRefused(
    _ ttl: String, _ delay: String
  ) async throws {
    let server = try await server()
    let error = await #expect(throws: ServerError.self) { try await lock(server, .acquire, ttl: ttl, delay: delay) }
    #expect(error?.kind == .invalid && error?.message.contains("must be a duration from") == true)
    let unknown = await #expect(throws: ServerError.self) { try await lock(server, .renew) }
    #expect(unknown?.message.contains("Lock.ID is missing") == true)
    try await server.remove()
  }

  @Test func withoutAKeyThereAreNone() async throws {
    let server = try await TestServer()
    let error = await #expect(throws: ServerError.self) { try await set(server, "a", ["k": "v"]) }
    #expect(error?.kind == .unavailable && server.reader.variables.isEmpty)
    try await server.remove()
  }

  /// A file that is kept in memory; its keys are numbers that are mixed into what is encrypted.
  private final class KeyFile: Sendable {
    let ring = Mutex(VariableKeyRing())
    private let made = Mutex<UInt8>(0)

    var file: VariableKeyFile {
      VariableKeyFile(
        load: { self.ring.withLock { $0 } }, save: { ring in self.ring.withLock { $0 = ring } },
        make: {
          self.made.withLock { made in
            made += 1
            return Blob([UInt8](repeating: made, count: 32))
          }
        }, identify: { Identifier(high: UInt64($0.bytes[0]), low: 1) },
        cipher: { keys in
          VariableCipher(
            seal: { try VariableTests.cipher.seal($0, $1 + keys[0].bytes) },
            open: { sealed, context in
              try keys.lazy.compactMap { try VariableTests.cipher.open(sealed, context + $0.bytes) }.first
            })
        })
    }
  }

  @Test func aServerMakesItselfAKeyWhenItNeedsOne() async throws {
    let file = KeyFile()
    let first = try await TestServer { $0.variableKeyFile = file.file }
    #expect(try await first.server.variables.variable(VariableKey("default", "a"), in: first.reader) == nil)
    #expect(file.ring.withLock { $0 }.keys.isEmpty)
    _ = try await set(first, "a", ["k": "v"])
    let made = file.ring.withLock { $0 }
    #expect(made.keys == [Blob([UInt8](repeating: 1, count: 32))] && made.activeSince == first.clock.now.nanoseconds)
    #expect(made.creations.map(\.time) == [made.activeSince])
    _ = try await set(first, "b", ["k": "v"])
    await first.stop()
    let second = try await TestServer(at: first.path) { $0.variableKeyFile = file.file }
    #expect(
      try await second.server.variables.variable(VariableKey("default", "a"), in: second.reader)?.items == ["k": "v"])
    #expect(file.ring.withLock { $0 } == made)
    await second.stop()
    // An operator who names a key of his own later still reads what is there, and new variables are under his.
    let third = try await TestServer(at: first.path) {
      ($0.variableKeyFile, $0.variableCipher) = (file.file, Self.cipher)
    }
    #expect(
      try await third.server.variables.variable(VariableKey("default", "a"), in: third.reader)?.items == ["k": "v"])
    _ = try await set(third, "c", ["k": "new"])
    await third.stop()
    let fourth = try await TestServer(at: first.path) { $0.variableCipher = Self.cipher }
    #expect(
      try await fourth.server.variables.variable(VariableKey("default", "c"), in: fourth.reader)?.items == ["k": "new"])
    try await fourth.remove()
  }

  /// A new key encrypts from then on; the old one stays for as long as a variable needs it.
  @Test func aKeyIsReplacedAndNoVariableIsLost() async throws {
    let file = KeyFile()
    let first = try await TestServer { $0.variableKeyFile = file.file }
    _ = try await set(first, "a", ["k": "old"])
    _ = try await lock(first, .acquire, ttl: "1h", items: ["who": "a"])
    let old = try #require(try first.server.keys.rootKeys().first)
    first.clock.advance(.seconds(1))
    let new = try await first.server.keys.rotateRootKey(isFull: false)
    #expect(new.keyID != old.keyID && new.createTime == first.clock.now.nanoseconds)
    #expect(try first.server.keys.rootKeys().map(\.state) == ["active", "inactive"])
    let active = await #expect(throws: ServerError.self) {
      try await first.server.keys.removeRootKey(new.keyID, isForced: true)
    }
    #expect(active?.message.contains("active") == true)
    let needed = await #expect(throws: ServerError.self) {
      try await first.server.keys.removeRootKey(old.keyID, isForced: false)
    }
    #expect(needed?.kind == .conflict && needed?.message.contains("variable \"a\"") == true)
    let newest = try await first.server.keys.rotateRootKey(isFull: true)
    for key in [old, new] { try await first.server.keys.removeRootKey(key.keyID, isForced: false) }
    #expect(try first.server.keys.rootKeys().map(\.keyID) == [newest.keyID])
    let unknown = await #expect(throws: ServerError.self) {
      try await first.server.keys.removeRootKey(old.keyID, isForced: false)
    }
    #expect(unknown?.kind == .notFound)
    await first.stop()
    let second = try await TestServer(at: first.path, clock: first.clock) { $0.variableKeyFile = file.file }
    #expect(
      try await second.server.variables.variable(VariableKey("default", "a"), in: second.reader)?.items == ["k": "old"])
    let held = try await second.server.variables.variable(VariableKey("default", "leader"), in: second.reader)
    #expect(held?.items == ["who": "a"] && held?.lock != nil, "whoever holds it need not notice")
    try await second.remove()
  }

  /// A saved state may need a key that has been removed since.
  @Test func aRestorationBringsBackTheKeyOfItsVariables() async throws {
    let file = KeyFile()
    let server = try await TestServer { $0.variableKeyFile = file.file }
    for path in ["a", "b"] { _ = try await set(server, path, ["k": "old"]) }
    let saved = try await server.server.snapshots.saveSnapshot()
    let snapshot = try Files.read(saved.file.path, limit: 64 << 20)
    let old = try #require(try server.server.keys.rootKeys().first)
    _ = try await server.server.keys.rotateRootKey(isFull: true)
    #expect(try await server.server.snapshots.restoreSnapshot(snapshot).unreadableVariables == 0)
    // The state has the variables of before again, so only force removes their key.
    try await server.server.keys.removeRootKey(old.keyID, isForced: true)

    // Earlier releases saved no keys.
    let keyless = server.path + "/keyless.snap"
    _ = try SnapshotFile.save(try await server.server.snapshots.core.snapshotOrder(), to: keyless)
    let earlier = try Files.read(keyless, limit: 64 << 20)
    _ = try await set(server, "c", ["k": "new"])
    let refused = await #expect(throws: ServerError.self) { try await server.server.snapshots.restoreSnapshot(earlier) }
    #expect(refused?.message.contains("the key of 2 of its variables. Add the key") == true)
    #expect(server.reader.variables.count == 3)
    #expect(try await server.server.snapshots.restoreSnapshot(earlier, force: true).unreadableVariables == 2)

    #expect(try await server.server.snapshots.restoreSnapshot(snapshot).unreadableVariables == 0)
    #expect(try await server.server.snapshots.restoreSnapshot(earlier).unreadableVariables == 0)
    try await server.remove()
  }

  /// What was on its way to the disk when its key was replaced needs that key.
  @Test func noKeyGoesThatAWriteOnItsWayNeeds() async throws {
    let file = KeyFile()
    let server = try await TestServer { $0.variableKeyFile = file.file }
    let paths = (0..<20).map { "v\($0)" }
    try await withThrowingTaskGroup(of: Void.self) { group in
      for path in paths {
        group.addTask { for round in 0..<10 { _ = try await set(server, path, ["k": "\(round)"]) } }
      }
      for _ in 0..<50 {
        _ = try await server.server.keys.rotateRootKey(isFull: false)
        for key in try server.server.keys.rootKeys().dropFirst() {
          do {
            try await server.server.keys.removeRootKey(key.keyID, isForced: false)
          } catch let error as ServerError where error.kind == .conflict {
            continue
          }
        }
      }
      try await group.waitForAll()
    }
    for path in paths {
      let variable = try await server.server.variables.variable(VariableKey("default", path), in: server.reader)
      #expect(variable?.items == ["k": "9"])
    }
    try await server.remove()
  }

  @Test func twoOrdersForAllVariablesEndWithOneKey() async throws {
    let file = KeyFile()
    let server = try await TestServer { $0.variableKeyFile = file.file }
    for number in 0..<20 { _ = try await set(server, "v\(number)", ["k": "v"]) }
    async let first = server.server.keys.rotateRootKey(isFull: true)
    async let second = server.server.keys.rotateRootKey(isFull: true)
    _ = try await (first, second)
    for key in try server.server.keys.rootKeys().dropFirst() {
      try await server.server.keys.removeRootKey(key.keyID, isForced: false)
    }
    #expect(try server.server.keys.rootKeys().count == 1)
    try await server.remove()
  }

  /// A member that has answered is asked again when there is more to know, or when it may have lost something.
  @Test func whoHasTheKeysIsKnown() throws {
    let keys = try VariableKeys(KeyFile().file)
    let member = ServerID(7)
    #expect(keys.isHeld(by: member), "there are none")
    try keys.makeFirst(at: 1)
    let first = keys.ring
    #expect(!keys.isHeld(by: member) && keys.sealing == nil)
    keys.note(first, heldBy: member)
    #expect(keys.isHeld(by: member) && keys.noteShared(first) && keys.sealing != nil)
    try keys.activate(try keys.makeAnother(at: 2), at: 2)
    keys.note(first, heldBy: member)
    #expect(!keys.isHeld(by: member) && !keys.noteShared(first) && keys.sealing == nil)
    keys.note(keys.ring, heldBy: member)
    #expect(keys.isHeld(by: member))
    keys.doubtHolders()
    #expect(!keys.isHeld(by: member))
  }

  @Test func keysOfAnOperatorsFileAreHisToChange() async throws {
    let server = try await server()
    let error = await #expect(throws: ServerError.self) { try await server.server.keys.rotateRootKey(isFull: false) }
    #expect(error?.kind == .invalid && error?.message.contains("variables_key_file") == true)
    try await server.remove()
  }

  @Test func ringsOfTwoServersBecomeOne() {
    let (a, b) = (Blob([1]), Blob([2]))
    var ring = VariableKeyRing([a])
    ring.merge(VariableKeyRing([b, a]))
    #expect(ring == VariableKeyRing([a, b]), "without a time the order is each server's own")
    ring.merge(VariableKeyRing())
    var none = VariableKeyRing()
    none.merge(ring)
    #expect(ring == VariableKeyRing([a, b]) && none == ring)
    // The newest order is everybody's.
    ring.merge(VariableKeyRing([b], activeSince: 7))
    #expect(ring == VariableKeyRing([b, a], activeSince: 7))
    ring.merge(VariableKeyRing([a, b], activeSince: 6))
    #expect(ring == VariableKeyRing([b, a], activeSince: 7))
  }

  @Test func aNamespaceWithVariablesStays() async throws {
    let server = try await server()
    var namespace = Namespace()
    namespace.name = "team"
    _ = try await server.server.namespaces.upsertNamespace(namespace)
    _ = try await set(server, "a", ["k": "v"], namespace: "team")
    let error = await #expect(throws: ServerError.self) { try await server.server.namespaces.deleteNamespace("team") }
    #expect(error?.kind == .conflict && error?.message.contains("variables") == true)
    _ = try await server.server.variables.deleteVariable(VariableKey("team", "a"), expecting: nil)
    _ = try await server.server.namespaces.deleteNamespace("team")
    await #expect(throws: ServerError.self) { try await set(server, "a", ["k": "v"], namespace: "team") }
    try await server.remove()
  }

  @Test func nothingOfAVariableIsOnTheDiskInClear() async throws {
    let first = try await server()
    let secret = "swordfish-4711-swordfish"
    _ = try await set(first, "app/db", ["password": secret])
    await first.stop()
    var seen = 0
    var found = glob_t()
    defer { globfree(&found) }
    try #require(glob(first.path + "/{*,*/*}", GLOB_BRACE, nil, &found) == 0)
    for place in 0..<Int(found.gl_pathc) {
      let name = try String(cString: #require(found.gl_pathv[place]))
      guard let bytes = try? Files.read(name, limit: 64 << 20) else { continue }
      if bytes.contains(Array("app/db".utf8)) { seen += 1 }
      #expect(!bytes.contains(Array(secret.utf8)), "\(name)")
    }
    #expect(seen > 0, "the file that has the variable was looked at")
    let second = try await server(at: first.path)
    let key = VariableKey("default", "app/db")
    #expect(try await second.server.variables.variable(key, in: second.reader)?.items == ["password": secret])
    await second.stop()
    // Another key: said, not guessed.
    let third = try await TestServer(at: first.path) {
      $0.variableCipher = VariableCipher(seal: { plaintext, _ in plaintext }, open: { _, _ in nil })
    }
    let error = await #expect(throws: ServerError.self) {
      try await third.server.variables.variable(key, in: third.reader)
    }
    #expect(error?.message.contains("another key") == true)
    try await third.remove()
  }
}
