import Glibc

/// The seeds of generated cases. `SERAI_HISTORIES=1000-9000` plays others than those of every run.
enum Seeds {
  static func upTo(_ count: Int) -> ClosedRange<Int> {
    let ends = (getenv("SERAI_HISTORIES").map { String(cString: $0) } ?? "").split(separator: "-").compactMap {
      Int($0)
    }
    return ends.count == 2 && ends[0] <= ends[1] ? ends[0]...ends[1] : 1...count
  }
}
