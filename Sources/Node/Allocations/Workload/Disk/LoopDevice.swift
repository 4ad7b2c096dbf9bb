internal import CLoop
internal import Glibc
internal import Linux

/// A block device that is backed by a file. The kernel frees it when it is neither open nor mounted, so it cannot leak.
struct LoopDevice {
  static let controlPath: String = "/dev/loop-control"

  /// How often another process may take the free device first.
  private static let attempts: Int = 64
  /// Each request passes a kernel thread. With the usual 128 KiB, a sequential read spends half its time waiting for that.
  private static let leastReadAheadKiB: Int = 2048

  let path: String
  private let file: OpenFile

  private init(name: String) throws(SystemError) {
    path = "/dev/" + name
    if !Files.exists(path) { try Self.makeNode(at: path, for: name) }
    file = OpenFile(try FileDescriptor.open(path, .readWrite))
  }

  /// Takes a free device for a file.
  static func attach(_ image: borrowing FileDescriptor, blockBytes: UInt32) throws(SystemError) -> LoopDevice {
    let control: FileDescriptor = try .open(controlPath, .readWrite)
    for _ in 0..<attempts {
      let number: Int32 = try checkLoopCall(serai_loop_find_free(control.number), "find a free device in", controlPath)
      let device: LoopDevice = try .init(name: "loop\(number)")
      let result: Int32 = serai_loop_configure(device.file.descriptor.number, image.number, blockBytes)
      if result == -EBUSY { continue }

      try checkLoopCall(result, "configure", device.path)
      widenReadAhead(of: "loop\(number)")
      return device
    }
    throw SystemError("find a free device in", controlPath, .busy, advice: "other programs keep taking it")
  }

  /// Where /sys is read-only, the disk is only slower.
  private static func widenReadAhead(of name: String) {
    let setting: String = "/sys/block/\(name)/queue/read_ahead_kb"
    guard let text = try? Files.readText(setting), let current = Int(text.prefix(while: \.isNumber)) else { return }

    if current < leastReadAheadKiB { try? Files.writeControl(setting, String(leastReadAheadKiB)) }
  }

  /// The device that a file backs already, if there is one.
  static func find(backedBy image: borrowing FileDescriptor) throws(SystemError) -> LoopDevice? {
    let names: [String] = try FileDescriptor.open("/sys/block", [.readOnly, .directory]).entries().map(\.name)
    for name in names where Files.exists("/sys/block/\(name)/loop") {
      // A device that cannot be opened is being freed.
      guard let device = try? LoopDevice(name: name) else { continue }
      if serai_loop_is_backed_by(device.file.descriptor.number, image.number) == 1 { return device }
    }
    return nil
  }

  /// The /dev of a privileged container does not show the devices that came after its start.
  private static func makeNode(at path: String, for name: String) throws(SystemError) {
    let numbers: [dev_t] = try Files.readText("/sys/block/\(name)/dev").split { !$0.isNumber }.compactMap { dev_t($0) }
    guard let major = numbers.first, let minor = numbers.last else { throw SystemError("open", path, .noDevice) }

    let number: dev_t = (minor & 0xff) | major << 8 | (minor & ~0xff) << 12
    if mknod(path, S_IFBLK | 0o600, number) != 0, errno != EEXIST {
      throw SystemError("mknod", path, Errno(rawValue: errno))
    }
  }
}

/// Throws for a result of `CLoop` that is -errno.
@discardableResult
func checkLoopCall(_ result: Int32, _ operation: String, _ object: String) throws(SystemError) -> Int32 {
  guard result >= 0 else { throw SystemError(operation, object, Errno(rawValue: -result)) }
  return result
}
