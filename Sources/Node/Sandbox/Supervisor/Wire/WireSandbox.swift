import Isolation
import Linux

// The fields of a sandbox on the wire and in the journal. Numbers are for ever: a removed field's number stays unused.

extension Sandbox: WireValue {
  static var blank: Self { Self(command: .blank) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &command)
    list.field(2, &namespaces)
    list.field(3, &networkNamespace)
    list.field(4, &root)
    list.field(5, &mounts)
    list.field(6, &user)
    list.field(80, &directoryAccount)
    list.field(7, &deniedUserIDs)
    list.field(8, &deniedGroupIDs)
    list.field(10, &capabilities, presence: 9)
    list.field(11, &noNewPrivileges)
    seccompFields(&list)
    list.field(13, &limits)
    list.field(14, &resourceLimits)
    list.field(15, &umask)
    list.field(16, &oomScoreAdjustment)
    list.field(17, &hostname)
    list.field(18, &usesInit)
    list.field(19, &sharedMemoryBytes)
    list.field(21, &userNamespace)
    list.flag(70, &allowsUserNamespaces)
    list.field(71, &lowPorts)
    list.field(73, &keptOwner)
    list.flag(72, &allowsRawSockets)
    list.flag(74, &allowsNewNodes)
    list.field(75, &lxcfsDirectory)
    // An unknown lock counts as the strictest.
    projectLock = ProjectLock(rawValue: list.value(76, projectLock.rawValue, omitting: 0)) ?? .idsAndFlags
    list.flag(170, &refusesSetuid)
    list.flag(240, &sharesMounts)
    list.flag(265, &brokersGroupBit)
    list.field(22, &isRootReadOnly)
    list.field(23, &files)
    list.field(24, &sysctls)
    list.field(25, &devices)
    list.field(50, &searchPaths)
    if list.value(26, true) { list.field(27, &ambientCapabilities) }
    list.field(28, &allowsForeignABI)
    list.field(31, &networkGroup)
    list.field(29, &logsRefusedCalls)
    list.field(30, &landlock)
    cgroupFields(&list)
  }

  private mutating func seccompFields(_ list: inout WireFields) {
    // The policy's number also has a bit for an image and a bit for gVisor. Both repeat what `root` says.
    let imageBit: UInt64 = 16
    let gVisorBit: UInt64 = 32
    let bits = (image == nil ? 0 : imageBit) | (image?.runsc == nil ? 0 : gVisorBit)

    let number = list.value(12, seccomp.code | bits)
    list.choose(&seccomp, by: number & ~(imageBit | gVisorBit))
    if case .profile(let text) = seccomp { seccomp = .profile(list.value(20, text)) }
  }

  private mutating func cgroupFields(_ list: inout WireFields) {
    var parent: String?
    var groups: [ControllerGroup] = []
    switch cgroupOverride {
    case nil: break
    case .below(let path): parent = path
    case .controllers(let paths):
      groups = paths.sorted { $0.key < $1.key }.map { ControllerGroup(controller: $0.key, path: $0.value) }
    }

    list.field(32, &parent)
    list.field(33, &groups)

    let paths = Dictionary(groups.map { ($0.controller, $0.path) }) { _, last in last }
    cgroupOverride = paths.isEmpty ? parent.map { .below($0) } : .controllers(paths)
  }
}

extension Namespaces: WireElement {}
extension MountAttributes: WireElement {}
extension MountPropagation: WireElement {}
extension LandlockPolicy: WireElement {}
extension ResourceLimit.Resource: WireElement {}

extension SeccompPolicy: WireChoice {
  static let cases: [Self] = [.unconfined, .standard, .profile(""), .container, .strictContainer]

  var code: UInt64 {
    switch self {
    case .unconfined: 0
    case .standard: 1
    case .profile: 2
    case .container: 3
    case .strictContainer: 4
    }
  }
}

private struct ControllerGroup: WireValue {
  var controller: String
  var path: String

  static var blank: Self { Self(controller: "", path: "") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &controller)
    list.field(2, &path)
  }
}

extension UserNamespace: WireValue {
  static var blank: Self { Self(firstID: 0) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &firstID)
    list.field(2, &count)
    firstHighID = list.value(3, firstHighID, omitting: 0)
    include(list.value(4, blocks))
  }
}

extension Account: WireValue {
  static var blank: Self { Self(name: "", uid: 0, gid: 0, groups: [], home: "") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &name)
    list.field(2, &uid)
    list.field(3, &gid)
    list.field(4, &groups)
    list.field(5, &home)
  }
}

extension KeptOwner: WireValue {
  static var blank: Self { Self(uid: 0, gid: 0) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &uid)
    list.field(2, &gid)
  }
}

extension LowPorts: WireValue {
  static var blank: Self { Self(closed: 0, own: []) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &closed)
    list.field(2, &own)
    list.field(3, &isForAllUsers)
  }
}

extension InitialFile: WireValue {
  static var blank: Self { Self(path: "", content: []) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &path)
    content = Array(list.value(2, content[...]))
    list.field(3, &permissions)
  }
}

extension Sysctl: WireValue {
  static var blank: Self { Self("", "") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &name)
    list.field(2, &value)
  }
}

extension DeviceNode: WireValue {
  static var blank: Self { Self("") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &source)
    list.field(2, &target)
    list.field(3, &isReadOnly)

    let isBlock = list.value(4, number?.isBlock)
    let major = list.value(5, number?.major)
    let minor = list.value(6, number?.minor)
    number = major.map { DeviceNumber(isBlock: isBlock ?? false, major: $0, minor: minor ?? 0) }
  }
}

extension ClosedRange<UInt32>: WireField, WireElement, WireValue {
  static var blank: Self { 0...0 }

  mutating func fields(_ list: inout WireFields) {
    let low = list.value(1, lowerBound)
    let high = list.value(2, upperBound)
    guard low <= high else { return list.refuse("an id range that ends before it begins") }
    self = low...high
  }
}

extension Command: WireValue {
  static var blank: Self { Self("") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &name)
    list.field(2, &arguments)
    list.field(3, &environment)
    list.field(4, &workingDirectory)
    list.field(5, &taskDirectory)
  }
}

extension Root: WireValue {
  static var blank: Self { Self(taskDirectory: "", layersDirectory: "", entries: []) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &taskDirectory)
    list.field(2, &layersDirectory)
    list.field(3, &entries)
    list.field(4, &stagingDirectory)
    list.field(5, &image)
  }
}

extension ImageRoot: WireValue {
  static var blank: Self { Self(layers: []) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &layers)
    list.field(2, &additionalGroups)
    list.field(3, &showsSystemPaths)
    list.field(4, &isPrivileged)
    list.flag(7, &isHardened)
    list.field(5, &keepsInputOpen)
    list.field(6, &hasTerminal)
    list.field(20, &marker)
    list.field(30, &runsc)
  }
}

extension ChrootEntry: WireValue {
  static var blank: Self { Self("") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &source)
    list.field(2, &target)
    list.field(keys: 4, values: 5, &snapshots)
    list.field(6, &bind)
    list.field(7, &writableDirectories)
    list.field(8, &hiddenTargets)
    list.field(210, &renderedTargets)
  }
}

extension BindIDs: WireValue {
  static var blank: Self { Self(onlyOwner: nil, groups: []) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &onlyOwner)
    groups = list.value(2, groups.map { String($0) }).compactMap { UInt32($0) }
  }
}

extension Mount: WireValue {
  static var blank: Self { Self(source: .handedOver, target: "") }

  mutating func fields(_ list: inout WireFields) {
    sourceFields(&list)
    list.field(4, &target)

    // Field 5 calls an overlay read-only, and field 33 has its true attributes.
    let plainAttributes = list.value(5, attributes.union(overlayLayer == nil ? [] : .readOnly))
    let isRecursiveWithHostIDs = list.value(6, recursive && !hasTaskIDs)
    let isRecursiveWithTaskIDs = list.value(30, recursive && hasTaskIDs, omitting: false)
    recursive = isRecursiveWithHostIDs || isRecursiveWithTaskIDs
    list.flag(31, &isGivenToUser)
    list.field(32, &overlayLayer)
    attributes = list.value(33, overlayLayer == nil ? nil : attributes) ?? plainAttributes

    list.field(7, &hasTaskIDs)
    // 8 is retired.
    list.field(11, &trustedPrefix)
    list.field(9, &propagation)
    list.flag(21, &allowsDevices)
    list.flag(22, &isFilledFromImage)
    list.flag(45, &hasModeOfTarget)
    list.flag(40, &isPersistent)
  }

  /// The kind of source has no number: it follows from the fields that are present.
  private mutating func sourceFields(_ list: inout WireFields) {
    var bound: String?
    var size: UInt64?
    var permissions: UInt32?
    var rootPath: String?
    switch source {
    case .bind(let path): bound = path
    case .temporary(let bytes, let mode):
      size = bytes
      permissions = mode
    case .handedOver: break
    case .rootPath(let path): rootPath = path
    }

    list.field(1, &bound)
    list.field(2, &size)
    list.field(3, &permissions)
    let isHandedOver = list.value(10, source == .handedOver, omitting: false)
    list.field(20, &rootPath)

    source =
      if let bound {
        .bind(bound)
      } else if let rootPath {
        .rootPath(rootPath)
      } else if isHandedOver {
        .handedOver
      } else {
        .temporary(sizeBytes: size ?? 0, permissions: permissions ?? 0)
      }
  }
}

extension ResourceLimit: WireValue {
  static var blank: Self { Self(.cpu, 0) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &resource)
    list.field(2, &soft)
    list.field(3, &hard)
  }
}

extension CgroupLimits: WireValue {
  static var blank: Self { Self() }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &cpuShares)
    list.field(2, &cpuQuotaMicroseconds)
    list.field(3, &cpus)
    list.field(4, &memoryBytes)
    list.field(5, &memoryReservationBytes)
    list.field(6, &swapBytes)
    list.field(7, &pids)
    list.field(9, &devices, presence: 8)
    list.field(10, &ioWeight)
    list.field(11, &hugePages)
    // Inverted, because the group of a task whose record lacks the field kills all.
    oomKillsAll = !list.value(12, !oomKillsAll)
    list.field(13, &diskRates)
  }
}

extension DiskRates: WireValue {
  static var blank: Self { Self() }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &devices)
    list.field(2, &readBytes)
    list.field(3, &writeBytes)
    list.field(4, &readOperations)
    list.field(5, &writeOperations)
  }
}

extension HugePageLimit: WireValue {
  static var blank: Self { Self(size: "", bytes: 0) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &size)
    list.field(2, &bytes)
  }
}

extension DeviceRule: WireValue {
  static var blank: Self { Self(major: 0, minor: nil) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &isBlock)
    list.field(2, &major)
    list.field(3, &minor)
    list.field(4, &isReadOnly)
  }
}
