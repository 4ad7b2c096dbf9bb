extension FixedWidthInteger {
  /// A whole number that another program has written; nil for any other text, and outside the range that the caller can
  /// compute with.
  public init?(_ text: (some StringProtocol)?, in range: ClosedRange<Self>) {
    guard let text, let number = Self(text), range.contains(number) else { return nil }
    self = number
  }
}
