internal import Linux

/// What a task may not change about its files where project quotas are enforced. The kernel leaves both to a file's owner.
///
/// A user namespace is not enough: an overlay applies the attributes of the lower file to its copy with the rights of whoever
/// mounted it, and so takes the copy out of the project.
public enum ProjectLock: UInt8, Comparable, Sendable {
  /// Nothing is refused.
  case open = 0
  /// Their project, or the task could charge its files to another's disk.
  case ids = 1
  /// Their flags too, one of which passes a directory's project on to new files.
  case idsAndFlags = 2

  /// The stricter lock is the greater.
  public static func < (left: ProjectLock, right: ProjectLock) -> Bool { left.rawValue < right.rawValue }

  /// The lock for a task that can write at a path of the host. Blocks.
  public init(at path: String) {
    guard let place = try? FileDescriptor.open(path, [.path]), ProjectQuota.areEnforced(at: place) else {
      self = .open
      return
    }
    let id: UInt32? = try? ProjectQuota.id(of: FileDescriptor.open(path, [.readOnly, .directory]))
    self = id.map(ProjectQuota.ids.contains) == true ? .idsAndFlags : .ids
  }

  private static let setAttributes: UInt32 = 0x401c_5820  // FS_IOC_FSSETXATTR
  private static let setFlags: [UInt32] = [0x4008_6602, 0x4004_6602]  // FS_IOC_SETFLAGS, FS_IOC32_SETFLAGS
  /// file_setattr(2), which has one number in all ABIs.
  private static let setAttributesByPath: UInt32 = 469

  /// A filter that answers these calls with EPERM in every ABI. It is a program of its own, so that it holds with any policy.
  func program(for processor: Processor = .host) -> [UInt8]? {
    if self == .open { return nil }
    let requests: [UInt32] = [Self.setAttributes] + (self == .idsAndFlags ? Self.setFlags : [])
    let isX86: Bool = processor.x32 != nil
    let ownIoctl: UInt32 = isX86 ? 16 : 29
    let x32Ioctl: UInt32 = isX86 ? 514 : ownIoctl
    let foreignIoctl: UInt32 = 54
    let withoutX32Bit: FilterInstruction = .init(code: FilterInstruction.Code.and, value: ~0x4000_0000)

    // struct seccomp_data. The kernel looks only at the low half of an ioctl's request.
    let number: UInt32 = 0
    let architecture: UInt32 = 4
    let request: UInt32 = 24
    let allow: FilterInstruction = .answer(0x7fff_0000)
    let refuse: FilterInstruction = .answer(0x0005_0000 | 1)

    var ioctl: [FilterInstruction] = [.load(request)]
    for value in requests { ioctl += [.next(ifEqual: value), refuse] }
    ioctl.append(allow)

    let own: [FilterInstruction] =
      [.load(number), withoutX32Bit, .skip(2, ifEqual: ownIoctl), .skip(1, ifEqual: x32Ioctl), allow] + ioctl
    let foreign: [FilterInstruction] = [.load(number), .skip(1, ifEqual: foreignIoctl), allow] + ioctl

    var program: [FilterInstruction] = [.load(number), withoutX32Bit, .next(ifEqual: Self.setAttributesByPath), refuse]
    program += [.load(architecture), .skip(UInt8(own.count), ifNotEqual: processor.own)]
    return (program + own + foreign).flatMap(\.bytes)
  }
}
