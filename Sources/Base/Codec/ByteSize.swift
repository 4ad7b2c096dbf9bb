/// Sizes as people write them.
public enum ByteSize {
  /// The bytes of "1000", "100GB", "1.5G" or "512 MiB"; nil for anything else. Units are powers of 1000, or of 1024 with an "i".
  public static func parse(_ text: String) -> Int64? {
    let number: Substring = text.prefix { $0 == "." || $0.isASCII && $0.isNumber }
    var unit: String = text.dropFirst(number.count).filter { $0 != " " }.uppercased()
    if unit.hasSuffix("B") { unit.removeLast() }
    let isBinary: Bool = unit.count == 2 && unit.hasSuffix("I")
    guard let power = ["", "K", "M", "G", "T", "P", "E"].firstIndex(of: isBinary ? String(unit.dropLast()) : unit)
    else { return nil }
    let factor: Int64 = (0..<power).reduce(1) { product, _ in product * (isBinary ? 1024 : 1000) }
    guard let whole = Int64(number) else {
      return Double(number).flatMap { Int64(exactly: ($0 * Double(factor)).rounded()) }
    }
    let (product, overflow): (Int64, Bool) = whole.multipliedReportingOverflow(by: factor)
    return overflow ? nil : product
  }
}
