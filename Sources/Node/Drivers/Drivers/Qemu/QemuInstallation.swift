internal import Async
internal import Glibc
internal import Isolation
internal import Linux

/// The QEMU programs of this host.
actor QemuInstallation {
  /// What the program that was last asked said, for as long as its file is the same.
  private var known: (status: FileStatus, version: String)?

  /// The programs in the agent's PATH, by what follows `qemu-system-`.
  func emulators() async -> [String: String] {
    await BlockingPool.shared.run { Self.findEmulators() }
  }

  func hasKVM() async -> Bool { await BlockingPool.shared.run { KVMDevice.isUsable } }

  /// Such as `7.2.22`; nil for a program that prints none.
  func version(of program: String) async -> String? {
    guard let status = try? FileStatus.of(program) else { return nil }
    if let known, known.status == status { return known.version }
    let version: String? = await BlockingPool.shared.run {
      let request = SpawnRequest(path: program, arguments: [program, "--version"], environment: ["LC_ALL=C"])
      return (try? request.run(timeout: .seconds(30))).flatMap { Self.version(in: $0.output) }
    }
    known = version.map { (status, $0) }
    return version
  }

  /// From "QEMU emulator version 7.2.22 (Debian …)".
  static func version(in output: [UInt8]) -> String? {
    let words: [Substring] = String(decoding: output.prefix(200), as: UTF8.self).split(whereSeparator: \.isWhitespace)
    let number: Substring? = words.drop { $0 != "version" }.dropFirst().first?.prefix { $0.isNumber || $0 == "." }
    return number.flatMap { $0.isEmpty ? nil : String($0) }
  }

  private static func findEmulators() -> [String: String] {
    let path: String = getenv("PATH").map { String(cString: $0) } ?? ""
    var found: [String: String] = [:]
    var seen: Set<String> = []
    for folder in path.split(separator: ":").map(String.init) + ["/usr/local/bin", "/usr/bin"] {
      guard folder.isAbsolutePath, seen.insert(folder).inserted else { continue }
      // A directory of PATH need not exist.
      try? FileDescriptor.open(folder, [.readOnly, .directory]).visitEntries { entry in
        guard entry.name.utf8.starts(with: QemuConfig.programPrefix.utf8) else { return true }
        let (name, program): (String, String) = (QemuConfig.architecture(entry.name), "\(folder)/\(entry.name)")
        if found[name] == nil, access(program, X_OK) == 0 { found[name] = program }
        return true
      }
    }
    return found
  }
}

/// /dev/kvm. Blocks.
enum KVMDevice {
  private static let path: String = "/dev/kvm"

  /// The node may exist without the kernel's module, and then does not open.
  static var isUsable: Bool {
    (try? FileDescriptor.open(path, [.readWrite, .nonBlocking]).status().kind) == .characterDevice
  }

  /// A node for one task. The host's belongs to a group that the task's users are not in.
  /// - Parameter directory: one that only root can enter.
  static func node(in directory: String) throws(DriverError) -> DeviceNode {
    // No node can be created there, so the mode of the container's own decides.
    if SystemContainer.isHost { return DeviceNode(path) }

    let name: String = ".kvm"
    do throws(SystemError) {
      let host: FileStatus = try FileStatus.of(path)
      let folder = try FileDescriptor.open(directory, [.readOnly, .directory])
      if folder.has(name) { try folder.remove(name) }
      try folder.makeCharacterDevice(name, permissions: 0o666, major: host.deviceMajor, minor: host.deviceMinor)
      // The agent's umask has taken bits away.
      guard chmod("\(directory)/\(name)", 0o666) == 0 else { throw SystemError("chmod", name, Errno(rawValue: errno)) }
    } catch {
      throw DriverError(.system, "give the task \(path): \(error)")
    }
    return DeviceNode("\(directory)/\(name)", at: path)
  }
}
