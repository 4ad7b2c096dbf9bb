import Cron
import Testing

@Suite struct CronWindowTests {
  /// Hours count from Monday, 1970-01-05, 00:00 UTC.
  @Test(
    arguments: [
      ("0 9 * * MON-FRI *", "0 16", 8, false, 9), ("0 9 * * MON-FRI *", "0 16", 9, true, 16),
      ("0 9 * * MON-FRI *", "0 16", 16, false, 33), ("0 9 * * MON-FRI *", "0 16", 130, false, 177),
      ("0 22 * * MON *", "0 6", 26, true, 30), ("0 22 * * MON *", "0 6", 50, false, 190),
      ("0 9 * * * *", "0 9", 9, true, 33),
    ] as [(String, String, Int64, Bool, Int64)])
  func aWindowIsOpenFromItsStartToTheNextEnd(
    _ start: String, _ end: String, _ hour: Int64, _ isOpen: Bool, _ until: Int64
  ) throws {
    let state = try CronWindow(start: start, end: end).state(at: (96 + hour) * 3600, in: .utc)
    #expect(state.isOpen == isOpen && state.until == (96 + until) * 3600)
  }

  @Test(arguments: [("", "0 16"), ("0 9 * * * *", "0 16 * * *"), ("0 9 * * * *", "0 25")])
  func mistakesAreRefused(_ start: String, _ end: String) {
    #expect(throws: CronError.self) { try CronWindow(start: start, end: end) }
  }
}
