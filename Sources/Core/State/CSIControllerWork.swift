public import Model

extension CSIClaim {
  /// The call that a controller is to make for this claim; nil if there is none.
  public var controllerOperation: CSIOperation? {
    switch state {
    case .attaching: hasFailed ? nil : .attachVolume
    case .detaching: .detachVolume
    case .reserved, .attached: nil
    }
  }

  /// The entry that records what came of `controllerOperation`; nil if it says nothing new.
  /// - Parameter attempts: how often the call has been made, this time included.
  public func change(after response: CSIPluginResponse, attempts: Int) -> CSIClaimChange? {
    var claim: CSIClaim = self
    // What does not exist is not attached.
    guard let failure = response.failure, !(state == .detaching && failure.kind == .notFound) else {
      claim.publishContext = response.publishContext
      return CSIClaimChange(state == .detaching ? .detached : .attached, claim)
    }
    claim.hasFailed = state == .attaching && failure.isFinal(afterAttempts: attempts)
    claim.problem = failure.message
    return claim == self ? nil : CSIClaimChange(.failed, claim)
  }
}
