internal import Glibc
internal import Linux
internal import Locks
internal import Net

/// A temporary home directory in which git runs with as few rights as the host allows.
///
/// Under an agent that is root, git runs as `nobody` in a mount namespace of its own and sees the home as /tmp; on the host
/// the home is inside a directory that only root can enter. Where the kernel has Landlock, git reaches no other files than
/// the system's programs, libraries and /etc.
final class GitSandbox: Sendable {
  /// The home, opened.
  let home: OpenFile
  /// The home's path as git sees it.
  let homePath: String
  /// The path at which git sees the repository of this host that it may read.
  let repositoryPath: String
  private let repository: OpenFile?
  private let hostPath: String
  private let context: FetchContext

  private static let nobody: UInt32 = 65534
  private static let systemDirectories: [String] = ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc"]
  private static let systemFiles: [String] = ["/dev/null", "/dev/urandom", "/dev/random", "/etc/resolv.conf"]
  private static var isRoot: Bool { geteuid() == 0 }

  /// - Parameters:
  ///   - base: the directory of the allocation in which the home is made, so that it cannot outlive the allocation.
  ///   - repository: the path of a repository of this host; the operator must have allowed it.
  init(in base: String, repository: String?, _ context: FetchContext) throws(ArtifactError) {
    self.context = context
    if let repository {
      self.repository = try context.open(hostPath: repository, as: .directory)
    } else {
      self.repository = nil
    }
    let name = ".git-clone-\(UInt64.random(in: .min ... .max))"
    let path = "\(base)/\(name)"
    hostPath = path
    homePath = Self.isRoot ? "/tmp" : path + "/home"
    repositoryPath = Self.isRoot ? "/tmp/origin" : repository ?? ""
    home = try context.system { () throws(SystemError) in
      let outer = try FileDescriptor.open(base, [.readOnly, .directory, .noFollow])
        .ensureDirectory(name, permissions: 0o700)
      // A running task may have put a directory of its own there.
      guard try outer.status().uid == geteuid() else { throw SystemError("mkdir", path, .fileExists) }
      let home = try outer.ensureDirectory("home", permissions: 0o700)
      try home.makeDirectory("origin")
      if Self.isRoot { try home.setOwner(uid: Self.nobody, gid: Self.nobody) }
      return OpenFile(home)
    }
  }

  /// Deletes the home. What cannot be deleted now goes with the allocation's directory.
  func remove() { try? Files.removeTree(hostPath) }

  /// Puts a file that only git can read into the home.
  func write(_ name: String, _ bytes: [UInt8]) throws(ArtifactError) {
    try context.system { () throws(SystemError) in
      let file = try home.descriptor.open(beneath: name, [.writeOnly, .create, .exclusive], permissions: 0o600)
      try file.writeAll(bytes)
      if Self.isRoot { try file.setOwner(uid: Self.nobody, gid: Self.nobody) }
    }
  }

  /// Has git find only these addresses for a host.
  func pin(_ host: String, to addresses: [IPAddress]) throws(ArtifactError) {
    try context.system { () throws(SystemError) in
      let file = try home.descriptor.open(beneath: "hosts", [.writeOnly, .create, .append], permissions: 0o644)
      try file.setPermissions(0o644)
      try file.writeAll(Array(addresses.map { "\($0) \(host)\n" }.joined().utf8))
    }
  }

  /// Runs a program to its end and then kills what it has left running.
  /// - Parameters:
  ///   - output: receives what it prints.
  ///   - check: called ten times a second; what it throws kills the program.
  func run(
    _ command: [String], environment: [String], output: OpenFile, check: @escaping @Sendable () -> ArtifactError?
  ) throws(ArtifactError) -> WaitStatus {
    let result = Mutex<Result<WaitStatus, ArtifactError>?>(nil)
    // Namespaces and Landlock apply to the calling thread and its children, and cannot be undone.
    let thread = try context.system { () throws(SystemError) in
      try JoinableThread(named: "git", stackBytes: 2 << 20) { [self] in
        let outcome = Result { () throws(ArtifactError) -> WaitStatus in
          let pid = try context.system { () throws(SystemError) in try start(command, environment, output) }
          return try wait(for: pid, check)
        }
        result.withLock { $0 = outcome }
      }
    }
    thread.join()
    return try (result.withLock { $0 } ?? .failure(ArtifactError(.system, "\(context.what): git did not run"))).get()
  }

  private func start(_ command: [String], _ environment: [String], _ output: OpenFile) throws(SystemError) -> Int32 {
    if Self.isRoot { try enterMountNamespace() }
    try CurrentProcess.setNoNewPrivileges()
    if Landlock.version != nil { try restrictFiles() }
    let user = Self.isRoot ? ["--reuid=\(Self.nobody)", "--regid=\(Self.nobody)", "--clear-groups"] : []
    var request = SpawnRequest(
      path: "/usr/bin/setpriv", arguments: ["setpriv"] + user + ["--pdeathsig=KILL", "--"] + command,
      environment: environment)
    request.streams = [nil, output.descriptor.number, output.descriptor.number]
    request.newSession = true
    return try request.start()
  }

  private func enterMountNamespace() throws(SystemError) {
    // Mounts can be cloned only in the namespace in which they were opened.
    let homeMount = try DetachedMount.clone(home.descriptor, recursive: false)
    var repositoryMount: OpenFile?
    if let repository {
      let mount = try DetachedMount.clone(repository.descriptor, recursive: false)
      try mount.set(.readOnly)
      try mount.set(MountPropagation.private)
      repositoryMount = OpenFile(mount.intoDescriptor())
    }
    // A clone of a shared mount is its peer: what is mounted on it would appear on the host.
    try homeMount.set(MountPropagation.private)
    try CurrentProcess.unshare(.mount)
    try MountTree.separate(slave: true)
    try homeMount.attach(to: try FileDescriptor.open(homePath, [.path, .directory]))
    if home.descriptor.has("hosts") {
      try DetachedMount.clone(try FileDescriptor.open(homePath + "/hosts", [.path, .noFollow]), recursive: false)
        .attach(to: try FileDescriptor.open("/etc/hosts", [.path]))
    }
    guard let repositoryMount else { return }
    try DetachedMount.attach(
      mountOf: repositoryMount.descriptor, to: try FileDescriptor.open(repositoryPath, [.path, .directory, .noFollow]))
  }

  private func restrictFiles() throws(SystemError) {
    let rules = try Landlock.refusingAll(signals: true)
    try rules.allow(beneath: home.descriptor)
    if let repository { try rules.allow(beneath: repository.descriptor) }
    for path in Self.systemDirectories where Files.exists(path) {
      try rules.allow(beneath: try FileDescriptor.open(path, [.path]))
    }
    for path in Self.systemFiles where Files.exists(path) {
      let file = try FileDescriptor.open(path, [.path])
      try rules.allow(file: file.number)
      try file.close()
    }
    try rules.restrictSelf()
  }

  private func wait(for pid: Int32, _ check: () -> ArtifactError?) throws(ArtifactError) -> WaitStatus {
    var failure: ArtifactError?
    do throws(SystemError) {
      let process = try ProcessHandle.open(pid: pid)
      while failure == nil, try Linux.poll(process.descriptor, .readable, timeoutMilliseconds: 100).isEmpty {
        failure = check()
      }
    } catch {
      failure = ArtifactError(error, context.what)
    }
    // Until the leader is reaped, its number cannot belong to another process group.
    kill(-pid, SIGKILL)
    let status: WaitStatus = WaitStatus(reaping: pid)
    if let failure { throw failure }
    return status
  }
}
