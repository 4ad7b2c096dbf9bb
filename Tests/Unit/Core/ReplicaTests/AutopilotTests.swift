import Model
import Raft
import Replica
import Testing

@Suite struct AutopilotTests {
  private func members(_ roles: [Member.Role]) -> Membership {
    Membership(
      roles.enumerated().map { Member(id: ServerID(UInt64($0 + 1)), address: "s\($0 + 1)", role: $1) })
  }

  private func server(
    _ number: UInt64, _ state: AutopilotServer.State = .alive, mayJoin: Bool = true, at: String? = nil
  )
    -> AutopilotServer
  {
    AutopilotServer(
      id: ServerID(number), name: "s\(number)", address: at ?? "s\(number)", state: state, mayJoin: mayJoin)
  }

  /// What is done with these members and servers after `seconds` in which nothing changed; silent ones do not answer.
  private func decision(
    _ membership: Membership, _ servers: [AutopilotServer], silent: Set<UInt64> = [], full: Set<UInt64> = [],
    seconds: UInt64 = 60,
    _ configure: (inout AutopilotConfiguration) -> Void = { _ in }
  ) -> Autopilot.Decision? {
    var configuration = AutopilotConfiguration()
    configure(&configuration)
    var autopilot = Autopilot()
    let progress = membership.members.map { member in
      let isSilent = silent.contains(member.id.rawValue)
      return MemberProgress(
        id: member.id, match: isSilent ? 0 : 100, sinceContact: isSilent ? 60_000_000_000 : 0,
        isDiskFull: full.contains(member.id.rawValue))
    }
    var last: Autopilot.Decision?
    for now in [0, seconds * 1_000_000_000] {
      last = autopilot.next(
        membership: membership, isChanging: false, leader: ServerID(1), progress: progress, last: 100, servers: servers,
        configuration: configuration, now: now)
    }
    return last
  }

  @Test func aNewServerBecomesAMemberWithoutAVoteAndGetsOneWhenItIsStable() throws {
    let one = members([.voter])
    let arrival = try #require(decision(one, [server(2)]))
    #expect(arrival.membership == members([.voter, .learner]))
    #expect(decision(one, [server(2, mayJoin: false)]) == nil, "it belongs to another cluster")
    let two = arrival.membership
    #expect(decision(two, [server(2)], seconds: 5) == nil, "not yet")
    #expect(try #require(decision(two, [server(2)], seconds: 11)).membership == members([.voter, .voter]))
    #expect(decision(two, [server(2)], silent: [2]) == nil)
    #expect(decision(two, [server(2)], full: [2]) == nil)
    #expect(decision(two, [server(2)], seconds: 2) { $0.serverStabilizationTime = "1s" } != nil)
  }

  /// Else its cluster could be left with variables that nobody can read.
  @Test func whoHasNoKeysGetsNoVote() throws {
    func keyless(_ number: UInt64) -> AutopilotServer {
      var server = server(number)
      server.hasKeys = false
      return server
    }
    #expect(decision(members([.voter, .learner]), [keyless(2)]) == nil)
    #expect(
      decision(members([.voter, .learner, .learner]), [keyless(2), server(3)]) == nil, "two would bear no failure")
    let three = try #require(
      decision(members([.voter, .voter, .learner, .learner]), [server(2), keyless(3), server(4)]))
    #expect(three.membership == members([.voter, .voter, .learner, .voter]))
  }

  /// Two voters bear no failure, and one of them less than the one before bore: from one server to three there is one step.
  @Test func newServersGetTheirVotesTogether() throws {
    let servers = [server(2), server(3)]
    #expect(try #require(decision(members([.voter]), servers)).membership == members([.voter, .learner]))
    #expect(
      try #require(decision(members([.voter, .learner]), servers)).membership == members([.voter, .learner, .learner]))
    let three = members([.voter, .learner, .learner])
    #expect(try #require(decision(three, servers)).membership == members([.voter, .voter, .voter]))
    // The third came later: the second waits for it, but not for one that does not answer.
    var autopilot = Autopilot()
    func next(_ second: UInt64, silentUntil: UInt64) -> Membership? {
      let progress = (1...3).map { number in
        MemberProgress(
          id: ServerID(number), match: 9, sinceContact: number == 3 && second < silentUntil ? 60_000_000_000 : 0)
      }
      return autopilot.next(
        membership: three, isChanging: false, leader: ServerID(1), progress: progress, last: 9, servers: servers,
        configuration: AutopilotConfiguration(), now: second * 1_000_000_000)?.membership
    }
    for second in 0..<16 as Range<UInt64> { #expect(next(second, silentUntil: 6) == nil) }
    #expect(next(16, silentUntil: 6) == members([.voter, .voter, .voter]))
    autopilot = Autopilot()
    for second in 0..<10 as Range<UInt64> { #expect(next(second, silentUntil: 99) == nil) }
    #expect(next(10, silentUntil: 99) == members([.voter, .voter, .learner]))
  }

  @Test func aServerThatLeftGoesUnlessTheRestWouldHaveNoMajority() throws {
    let three = members([.voter, .voter, .voter])
    let left = try #require(decision(three, [server(2), server(3, .left)], silent: [3]))
    #expect(left.membership == members([.voter, .voter]))
    #expect(decision(three, [server(2, .failed), server(3, .left)], silent: [2, 3]) == nil)
  }

  @Test func aFailedServerStaysUntilAnotherIsThereInItsPlace() throws {
    let three = members([.voter, .voter, .voter])
    #expect(decision(three, [server(2), server(3, .failed)], silent: [3]) == nil)
    let four = members([.voter, .voter, .voter, .voter])
    let servers = [server(2), server(3), server(4, .failed)]
    #expect(try #require(decision(four, servers, silent: [4])).membership == three)
    #expect(decision(four, servers, silent: [4], seconds: 5) == nil, "it may come back")
    #expect(decision(four, servers, silent: [4]) { $0.cleanupDeadServers = false } == nil)
    #expect(decision(four, servers, silent: [4]) { $0.minQuorum = 4 } == nil)
    #expect(decision(four, [server(2), server(3, .failed), server(4, .failed)], silent: [3, 4]) == nil)
  }

  @Test func aServerThatIsNotComingBackGoesAndAnUnknownOneLikeOneThatFailed() throws {
    let three = members([.voter, .voter, .voter])
    let forgotten = [server(2), server(3, .forgotten)]
    #expect(decision(three, forgotten) == nil, "it is heard of")
    #expect(try #require(decision(three, forgotten, silent: [3])).membership == members([.voter, .voter]))
    #expect(decision(three, [server(2)], silent: [3]) == nil)
    let four = members([.voter, .voter, .voter, .voter])
    #expect(try #require(decision(four, [server(2), server(3)], silent: [4])).membership == three)
  }

  @Test func ofFiveServersAFailedOneGoesAndAlsoASecondOneOfSeven() throws {
    let five = members([.voter, .voter, .voter, .voter, .voter])
    let servers = [server(2), server(3), server(4), server(5, .failed)]
    let wanted = try #require(decision(five, servers, silent: [5]))
    #expect(wanted.membership == members([.voter, .voter, .voter, .voter]))
    let seven = members([.voter, .voter, .voter, .voter, .voter, .voter, .voter])
    let others = [server(2), server(3), server(4), server(5), server(6, .failed), server(7, .failed)]
    #expect(try #require(decision(seven, others, silent: [6, 7])).membership.voters.count == 6)
    #expect(
      decision(five, [server(2), server(3, .failed), server(4, .failed), server(5, .failed)], silent: [3, 4, 5]) == nil)
  }

  @Test func whoWasTakenOutStaysOutUntilItBeginsAnew() throws {
    let out = Membership(
      members([.voter, .voter]).members, removed: [Membership.Removed(id: ServerID(3), life: 7)])
    func alive(_ life: UInt64) -> AutopilotServer {
      AutopilotServer(id: ServerID(3), name: "s3", address: "s3", state: .alive, mayJoin: true, life: life)
    }
    #expect(decision(out, [server(2), alive(7)]) == nil)
    let back = try #require(decision(out, [server(2), alive(8)]))
    #expect(back.membership == members([.voter, .voter, .learner]), "and is forgotten as one that was taken out")
    #expect(Membership(decoding: out.encoded) == out)
  }

  @Test func anotherAddressMakesNoOtherServer() throws {
    let three = members([.voter, .voter, .voter])
    let moved = try #require(decision(three, [server(2, at: "elsewhere"), server(3)]))
    #expect(moved.membership.voters == three.voters)
    #expect(moved.membership.member(ServerID(2))?.address == "elsewhere")
  }
}
