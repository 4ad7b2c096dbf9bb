import Testing

@testable import Runner

/// Tasks without cores of their own keep off those that others have for themselves.
@Suite struct CoreSharingTests {
  @Test func theOthersGiveACoreUpAndGetItBack() {
    var sharing = CoreSharing(usable: [0, 1, 2, 3], isPartOfHost: false)
    #expect(sharing.enter("a", cores: "") == "", "nobody has cores of their own: nothing is bound")
    sharing.started("a")
    #expect(sharing.next() == nil)

    #expect(sharing.enter("own", cores: "1-2") == "1-2")
    var change = sharing.next()
    #expect(change?.attempt == "a" && change?.cores == "0,3")
    #expect(sharing.next() == nil, "what was said is done")
    #expect(sharing.enter("b", cores: "") == "0,3")
    sharing.started("b")
    #expect(sharing.next() == nil)

    sharing.left("b")
    sharing.left("own")
    change = sharing.next()
    #expect(change?.attempt == "a" && change?.cores == "0-3" && sharing.next() == nil)
  }

  /// Who was given a list before it changed is bound anew as soon as there is something to bind.
  @Test func aTaskThatIsBeingStartedIsNotForgotten() {
    var sharing = CoreSharing(usable: [0, 1], isPartOfHost: false)
    _ = sharing.enter("a", cores: "")
    _ = sharing.enter("own", cores: "0")
    #expect(sharing.next() == nil)
    sharing.started("a")
    #expect(sharing.next()?.cores == "1")
  }

  @Test func whatTheNodeKeepsIsNobodys() {
    var sharing = CoreSharing(usable: [2, 3], isPartOfHost: true)
    #expect(sharing.enter("a", cores: "") == "2-3")
  }

  /// The agent that started it may have ended while it was about to bind it.
  @Test func aTaskOfAnEarlierAgentIsLookedAt() {
    var sharing = CoreSharing(usable: [0, 1], isPartOfHost: false)
    sharing.recovered("own", cores: "1")
    sharing.recovered("a", cores: "")
    #expect(sharing.next()?.cores == "0" && sharing.next() == nil)
  }

  @Test func withoutTheControllerNothingIsBound() {
    var sharing = CoreSharing(usable: [], isPartOfHost: false)
    #expect(sharing.enter("a", cores: "") == "")
    sharing.started("a")
    #expect(sharing.next() == nil)
  }
}
