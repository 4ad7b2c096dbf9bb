/// A span in its two largest units: "1y2mo", "3d4h", "13m17s", "5s", "0s".
public func spanText(seconds: Int64) -> String {
  let units: [(Int64, String)] = [
    (31_536_000, "y"), (2_592_000, "mo"), (86_400, "d"), (3_600, "h"), (60, "m"), (1, "s"),
  ]
  for (index, unit) in units.enumerated() where seconds >= unit.0 {
    let major = "\(seconds / unit.0)\(unit.1)"
    guard index + 1 < units.count else { return major }
    let minor = seconds % unit.0 / units[index + 1].0
    return minor == 0 ? major : "\(major)\(minor)\(units[index + 1].1)"
  }
  return "0s"
}

/// Bytes for people: IEC units, "788 KiB", "1.5 GiB".
public func bytesText(_ bytes: Int) -> String {
  let units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"]
  var value = Double(bytes)
  var unit = 0
  while abs(value) >= 1024, unit < units.count - 1 {
    value /= 1024
    unit += 1
  }
  let tenths = Int((value * 10).rounded())
  let number =
    value >= 10 || value < 0 || unit == 0 || tenths % 10 == 0
    ? "\(Int(value.rounded()))" : "\(tenths / 10).\(tenths % 10)"
  return "\(number) \(units[unit])"
}
