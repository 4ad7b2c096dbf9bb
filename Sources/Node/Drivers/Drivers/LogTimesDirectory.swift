extension TaskDirectories {
  /// Holds the time index of each of the allocation's log files. No task sees it.
  public var logTimes: String { allocation + "/.layers/.log-times" }
}
