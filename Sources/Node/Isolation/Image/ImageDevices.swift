internal import Glibc
import Linux

// /dev of a container: a tmpfs of its own, because images put sockets and links there.
extension Child {
  func mountImageDevices(sharedMemoryBytes: UInt64, ipc: Bool, own: [DeviceNode], all: Bool) throws(SystemError) {
    let mount = try DetachedMount.create(
      type: "tmpfs", options: [("mode", "755"), ("size", "\(64 << 20)")] + taskOwner, attributes: [.noSetuid])
    try mount.attach(to: try openTarget("/dev", directory: true, followLinks: false))
    let dev = OpenFile(mount.intoDescriptor())
    try addStandardNodes(to: dev.descriptor, readOnly: true)
    try addNodes(own, to: dev.descriptor, readOnly: true)
    if !all { try showDriverState(for: own) }
    try mountParts(of: dev, sharedMemoryBytes: sharedMemoryBytes, ipc: ipc)
    try showDriverState(for: own)
    if all { try Self.copyNodes(of: try FileDescriptor.open("/dev", [.readOnly, .directory]), to: dev.descriptor) }
  }

  /// Creates the host's device nodes that are not there yet. Mounts below the host's /dev are left out.
  private static func copyNodes(of host: borrowing FileDescriptor, to own: borrowing FileDescriptor) throws(SystemError)
  {
    let mountID: UInt64 = try host.status().mountID
    for entry in try host.entries() where entry.name != "console" {
      // Devices come and go.
      guard let status = try? host.status(of: entry.name), let kind = status.kind else { continue }
      if kind == .directory, status.mountID == mountID, !Templates.deviceNames.contains(entry.name) {
        try copyNodes(
          of: try host.open(beneath: entry.name, [.readOnly, .directory]), to: try own.ensureDirectory(entry.name))
      }
      guard kind == .characterDevice || kind == .blockDevice, !own.has(entry.name) else { continue }
      let (major, minor) = (dev_t(status.deviceMajor), dev_t(status.deviceMinor))
      let number: dev_t = (minor & 0xff) | major << 8 | (minor & ~0xff) << 12
      guard mknodat(own.number, entry.name, kind.rawValue, number) == 0 else {
        // The host's own cgroup may forbid this device.
        if errno == EPERM { continue }
        throw SystemError("mknod", "/dev/\(entry.name)", Errno(rawValue: errno))
      }
      try own.open(beneath: entry.name, [.path]).setOwner(uid: status.uid, gid: status.gid)
      guard fchmodat(own.number, entry.name, status.permissions, 0) == 0 else {
        throw SystemError("chmod", "/dev/\(entry.name)", Errno(rawValue: errno))
      }
    }
  }
}
