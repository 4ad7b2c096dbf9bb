internal import Glibc

/// How many of its generated cases a test runs: a sample in `make test`, and all of them in `make test-long NAME=seeds`.
public enum Sample {
  /// Whether all cases run.
  public static let isFull: Bool = getenv("SERAI_ALL_SEEDS") != nil

  /// The number of cases to run.
  public static func size<Count: BinaryInteger>(_ sample: Count, of all: Count) -> Count { isFull ? all : sample }

  /// The last few of a list, to which new cases are appended.
  public static func last<Case>(_ sample: Int, of all: [Case]) -> [Case] { isFull ? all : all.suffix(sample) }

  /// The seeds of generated histories. `SERAI_HISTORIES=1000-9000` names others.
  public static func seeds(_ sample: Int, of all: Int) -> ClosedRange<Int> {
    let setting: String = getenv("SERAI_HISTORIES").map { String(cString: $0) } ?? ""
    let ends: [Int] = setting.split(separator: "-").compactMap { Int($0) }
    return ends.count == 2 && ends[0] <= ends[1] ? ends[0]...ends[1] : 1...size(sample, of: all)
  }
}
