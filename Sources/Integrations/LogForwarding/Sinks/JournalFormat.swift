/// Entries in the native protocol of systemd's journal: one datagram of fields for each. Pure.
public enum JournalFormat {
  /// A field in the form with a length, in which a value cannot add fields of its own.
  public static func field(_ name: String, _ value: some Collection<UInt8>) -> [UInt8] {
    var bytes: [UInt8] = Array(name.utf8)
    bytes.append(0x0A)
    withUnsafeBytes(of: UInt64(value.count).littleEndian) { bytes += $0 }
    bytes += value
    bytes.append(0x0A)
    return bytes
  }

  static func messages(of group: LineGroup) -> (Line) -> [UInt8] {
    let header: [UInt8] =
      field("PRIORITY", String(group.severity).utf8) + field("SYSLOG_IDENTIFIER", group.programName.utf8)
      + group.sortedLabels.flatMap { field("SERAI_" + $0.key.uppercased(), $0.value.utf8) }
    return { header + field("MESSAGE", $0.text) }
  }
}
