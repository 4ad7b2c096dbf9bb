public import Linux

/// What a device node stands for.
public struct DeviceNumber: Sendable, Equatable {
  /// Block or character device.
  public var isBlock: Bool
  /// Major number.
  public var major: UInt32
  /// Minor number.
  public var minor: UInt32

  /// A number.
  public init(isBlock: Bool, major: UInt32, minor: UInt32) {
    (self.isBlock, self.major, self.minor) = (isBlock, major, minor)
  }

  /// That of a file; nil if it is no device node.
  public init?(_ status: FileStatus) {
    guard status.kind == .characterDevice || status.kind == .blockDevice else { return nil }
    self.init(isBlock: status.kind == .blockDevice, major: status.deviceMajor, minor: status.deviceMinor)
  }
}

extension DeviceNode {
  /// The number of the file that `source` has led to.
  ///
  /// - Throws: ENODEV if that is no device node, or another device than the one that was checked.
  func confirm(_ status: FileStatus) throws(SystemError) -> DeviceNumber {
    guard let found = DeviceNumber(status) else {
      throw SystemError("grant device", source, .noDevice, advice: "it is no device node")
    }
    guard number == nil || number == found else {
      throw SystemError("grant device", source, .noDevice, advice: "it has become another device since it was checked")
    }
    return found
  }
}
