extension TimeZone {
  /// The zone with a name of the tz database. "UTC" needs no file; "Local" is the host's own zone.
  /// - Parameter read: returns the contents of the file at a path, or nil if it can't be read.
  /// - Returns: nil if the host has no such zone.
  public static func named(_ name: String, read: (String) -> [UInt8]?) -> TimeZone? {
    if name == "UTC" { return .utc }
    guard isValidName(name), let bytes = read(name == "Local" ? "/etc/localtime" : "/usr/share/zoneinfo/\(name)") else {
      return nil
    }
    return try? TimeZone(tzif: bytes)
  }

  /// Letters, digits and `+-_/`, so that no name leads out of the database's directory.
  private static func isValidName(_ name: String) -> Bool {
    name.utf8.count <= 64 && !name.hasPrefix("/")
      && name.utf8.allSatisfy { byte in
        (0x30...0x39).contains(byte) || (0x41...0x5A).contains(byte) || (0x61...0x7A).contains(byte)
          || [0x2B, 0x2D, 0x2F, 0x5F].contains(byte)
      }
  }
}
