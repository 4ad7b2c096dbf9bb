import Glibc

/// The agent's data directory, owned by this process as long as the value lives.
///
/// Two agents on one directory would overwrite each other's log, and an agent on a directory of a version that it does
/// not know would misread it. Both are refused here, before anything is touched:
/// - `agent.lock` is held with `flock(2)` and names the owner's pid. The kernel drops the lock however the owner ends,
///   so a stale file never needs cleaning up.
/// - `version` names the layout of the directory.
public struct DataDirectory: ~Copyable, Sendable {
  /// The layout that this version reads and writes. Raised when an older agent would misread what is inside.
  public static let layoutVersion = 1

  /// By folder, the file that an operator may put into a new directory before the first start.
  private static let providedFiles: [String: String] = ["server": "variables.key", "client": "intro_token.jwt"]

  private static let logFile: String = "/server/raft.db"
  private static let clientStateFile: String = "/client/state.db"

  /// The directory, as given.
  public let path: String
  private let lock: Files.Descriptor

  /// The server's Raft log: log, term and vote.
  public var logPath: String { path + Self.logFile }
  /// What only the server keeps: its identity, its gossip.
  public var serverPath: String { path + "/server" }
  /// The folder of the server's snapshots.
  public var snapshotsPath: String { path + "/server/snapshots" }
  /// The client's state.
  public var clientStatePath: String { path + Self.clientStateFile }
  /// The allocation directories.
  public var allocationsPath: String { path + "/alloc" }

  /// Creates the directory and those above it where needed, and takes it.
  ///
  /// Throws `.inUse` when another agent has it, `.foreign` when another program or version does, `.full` and
  /// `.inaccessible` for what they say. Nothing is changed in a directory that is refused, but for the lock file.
  public init(owning path: String) throws(StorageError) {
    // Tasks of raw_exec as other users find their directories below "alloc".
    try Files.makeParents(of: path)
    try Files.makeDirectory(path, isPassage: true)
    let lock = try Files.Descriptor(opening: path + "/agent.lock", flags: O_RDWR | O_CREAT)
    guard try Self.take(lock) else {
      let owner = String(decoding: try lock.read(32), as: UTF8.self).prefix { $0.isNumber }
      throw StorageError(
        .inUse, "lock the data directory", path, code: "EWOULDBLOCK",
        detail: owner.isEmpty ? "another agent is using it" : "the agent with pid \(owner) is using it",
        advice: "stop that agent, or give this one a data_dir of its own")
    }
    try Self.checkVersion(of: path)
    for store in [Self.clientStateFile, Self.logFile] { DiskReserve(ofStore: path + store).makeRoomForStart() }
    guard ftruncate(lock.number, 0) == 0 else { throw .errno(errno, "write", lock.path) }
    try lock.write(Array("\(getpid())\n".utf8))
    // Operators put peers.json into server/raft.
    for folder in ["server", "server/raft", "server/snapshots", "client", "alloc"] {
      try Files.makeDirectory(path + "/" + folder, isPassage: folder == "alloc")
    }
    self.path = path
    self.lock = lock
  }

  /// False when another process keeps it. An agent that is killed just while it starts a program leaves the lock to the child
  /// until that has become the program: nobody who starts the next agent at once is to fail for it, so this waits for a second.
  private static func take(_ lock: borrowing Files.Descriptor) throws(StorageError) -> Bool {
    for _ in 0..<50 {
      if flock(lock.number, LOCK_EX | LOCK_NB) == 0 { return true }
      guard errno == EWOULDBLOCK else { throw .errno(errno, "lock", lock.path) }
      // flock(2) waits for ever or not at all.
      usleep(20_000)
    }
    return false
  }

  private static func checkVersion(of path: String) throws(StorageError) {
    let marker = path + "/version"
    guard let bytes = try Files.contents(of: marker, limit: 4096) else {
      // Without a marker the directory must be unused: these are the names under which agents of this kind keep data.
      for found in try Files.names(in: path) where ["server", "client", "alloc"].contains(found) {
        if let provided = providedFiles[found], (try? Files.names(in: path + "/" + found)) == [provided] { continue }
        throw StorageError(
          .foreign, "lock the data directory", path, detail: "it contains \(found) but no serai version file",
          advice: "it belongs to another program: point data_dir at an empty directory")
      }
      return try Files.replace(marker, with: Array("serai data directory\nlayout \(layoutVersion)\n".utf8))
    }
    let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
    guard lines.count >= 2, lines[0] == "serai data directory", lines[1].hasPrefix("layout "),
      let layout = Int(lines[1].dropFirst(7))
    else {
      throw StorageError(
        .foreign, "lock the data directory", path, detail: "its version file was not written by serai",
        advice: "point data_dir at an empty directory, or restore \(marker)")
    }
    guard layout == layoutVersion else {
      throw StorageError(
        .foreign, "lock the data directory", path,
        detail: "its layout is \(layout), this serai knows \(layoutVersion)",
        advice: layout > layoutVersion
          ? "a newer serai wrote it: start that version, or point data_dir at an empty directory"
          : "an older serai wrote it and this one has no migration: start that version, or use an empty directory")
    }
  }
}
