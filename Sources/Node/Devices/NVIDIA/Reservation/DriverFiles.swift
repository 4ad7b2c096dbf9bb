internal import Codec
internal import Devices
internal import Glibc
internal import Linux

/// The running driver's libraries and programs, as one directory for tasks.
///
/// The directory holds hard links, so that a start needs one mount for some fifty files. A file on another file system
/// is bound over an empty placeholder instead.
struct DriverFiles: Equatable {
  /// Outside /usr, where a mount point would cost an `exec` task a writable overlay, and in no image.
  static let taskDirectory: String = "/nvidia-driver"
  static let searchPaths: [String: [String]] = [
    "LD_LIBRARY_PATH": ["\(taskDirectory)/lib"], "PATH": ["\(taskDirectory)/bin"],
  ]
  static let programs: [String] = [
    "nvidia-smi", "nvidia-debugdump", "nvidia-cuda-mps-control", "nvidia-cuda-mps-server",
  ]

  /// The host's file for each path in the directory, such as `lib/libcuda.so.1`.
  private(set) var sources: [String: String] = [:]
  private let version: String

  init(driverVersion: String) { version = driverVersion }

  /// Whether a file's name is that of one of the driver's libraries, as its README lists them.
  static func isDriverLibrary(_ name: String) -> Bool {
    guard name.hasPrefix("lib"), let stem = stem(of: name) else { return false }
    // The container toolkit and nvidia-settings.
    if stem.hasPrefix("libnvidia-container") || stem.hasPrefix("libnvidia-gtk") { return false }
    return stem.hasPrefix("libnvidia-") || stem.hasSuffix("_nvidia")
      || ["libcuda", "libcudadebugger", "libnvcuvid", "libnvoptix"].contains(stem)
  }

  /// What precedes `.so`.
  private static func stem(of name: String) -> String? {
    let parts: [Substring] = name.split(separator: ".")
    return parts.dropFirst().contains("so") ? parts.first.map(String.init) : nil
  }

  /// The driver version at the end of a file's name; nil for none, or for a library's own version such as 1.1.13.
  static func driverVersion(in name: String) -> String? {
    let numbers: [Substring] = Array(name.split(separator: ".").drop { $0 != "so" }.dropFirst())
    guard numbers.count >= 2, numbers[0].count >= 3 else { return nil }
    return numbers.joined(separator: ".")
  }

  /// Adds the driver's libraries in a directory under all their names. What was added before wins.
  mutating func addLibraries(in directory: String) {
    let entries: [DirectoryEntry] = (try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []
    for entry in entries where Self.isDriverLibrary(entry.name) { addLibrary("\(directory)/\(entry.name)") }
  }

  /// A link that leads to another driver version is pointed to the running one.
  mutating func addLibrary(_ path: String, as name: String? = nil) {
    let name: String = name ?? fileName(of: path)
    guard sources["lib/\(name)"] == nil, var real = realPath(path) else { return }
    if !version.isEmpty, let other = Self.driverVersion(in: fileName(of: real)), other != version {
      if Self.driverVersion(in: name) != nil { return }
      real = real.dropLast(other.count) + version
    }
    if (try? FileStatus.of(real).kind) == .regular { sources["lib/\(name)"] = real }
  }

  mutating func addProgram(_ path: String) {
    let place: String = "bin/\(fileName(of: path))"
    guard sources[place] == nil, let real = realPath(path), (try? FileStatus.of(real).kind) == .regular else { return }
    sources[place] = real
  }

  /// Adds the names that programs load libraries by, where the host has no link for them.
  mutating func addMissingNames() {
    for (place, source) in sources.sorted(by: { $0.key < $1.key }) where Self.driverVersion(in: place) != nil {
      guard let stem = Self.stem(of: place) else { continue }
      let name: String = stem + (stem == "lib/libnvidia-nvvm" ? ".so.4" : ".so.1")
      if sources[name] == nil { sources[name] = source }
    }
    if sources["lib/libcuda.so"] == nil { sources["lib/libcuda.so"] = sources["lib/libcuda.so.1"] }
  }

  /// Builds the directory below `parent`, unless it is there, and returns the mounts that show it to a task.
  func stage(in parent: String) throws(SystemError) -> [DeviceMount] {
    var inodes: [String: UInt64] = [:]
    var digest = XXHash64()
    for (place, source) in sources.sorted(by: { $0.key < $1.key }) {
      let inode: UInt64 = try FileStatus.of(source).inode
      inodes[place] = inode
      digest.update(Array("\(place) \(source) \(inode)\n".utf8))
    }
    let prefix: String = "driver-\(version.filter { $0.isNumber || $0 == "." })-"
    let directory: String = "\(parent)/\(prefix)\(String(digest.value, radix: 16))"
    if !Files.exists(directory) {
      try Files.makeDirectories(parent, permissions: 0o700)
      // Tasks may still use other directories of this version. Those of another cannot work with this kernel module.
      for entry in try FileDescriptor.open(parent, [.readOnly, .directory]).entries()
      where !entry.name.hasPrefix(prefix) && entry.name != HealthFile.name {
        try Files.removeTree("\(parent)/\(entry.name)")
      }
      try build("\(parent)/new")
      try Files.rename("\(parent)/new", to: directory)
    }
    let bound = sources.filter { place, source in
      let (staged, real) = (try? FileStatus.of("\(directory)/\(place)"), try? FileStatus.of(source))
      return staged?.inode != inodes[place] || staged?.device != real?.device
    }
    return [Self.mount(directory, at: "")] + Self.mounts(of: bound)
  }

  /// One mount for each file, which needs no directory on the host.
  var separateMounts: [DeviceMount] { Self.mounts(of: sources) }

  private func build(_ directory: String) throws(SystemError) {
    let mask: UInt32 = CurrentProcess.setUmask(0o022)
    defer { CurrentProcess.setUmask(mask) }
    for name in ["lib", "bin"] { try Files.makeDirectories("\(directory)/\(name)") }
    // A bind keeps the noexec option of its file system.
    var system = statvfs()
    let canExecute: Bool = statvfs(directory, &system) == 0 && system.f_flag & Self.noExecuteFlag == 0
    for (place, source) in sources where !canExecute || link(source, "\(directory)/\(place)") != 0 {
      try Files.replace("\(directory)/\(place)", with: [], permissions: 0o644)
    }
  }

  /// ST_NOEXEC
  private static let noExecuteFlag: UInt = 8

  private static func mounts(of files: [String: String]) -> [DeviceMount] {
    files.sorted { $0.key < $1.key }.map { mount($0.value, at: "/\($0.key)") }
  }

  private static func mount(_ source: String, at place: String) -> DeviceMount {
    var mount = DeviceMount()
    (mount.hostPath, mount.taskPath, mount.readOnly) = (source, taskDirectory + place, true)
    return mount
  }
}

/// realpath(3).
func realPath(_ path: String) -> String? {
  guard let resolved = realpath(path, nil) else { return nil }
  defer { free(resolved) }
  return String(cString: resolved)
}
