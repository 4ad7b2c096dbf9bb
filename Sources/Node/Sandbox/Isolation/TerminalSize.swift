/// The size that a task's terminal has at the start; zero if it is not known.
public struct TerminalSize: Sendable, Equatable {
  /// Lines.
  public var rows: UInt16
  /// Characters in a line.
  public var columns: UInt16

  /// Numbers out of range become the nearest that a terminal can have.
  public init(rows: some BinaryInteger, columns: some BinaryInteger) {
    (self.rows, self.columns) = (UInt16(clamping: rows), UInt16(clamping: columns))
  }
}
