extension Server {
  /// Returns when the core's thread has taken a turn: never, if it is stuck.
  public func waitForCore() async { _ = await core.instant() }
}
