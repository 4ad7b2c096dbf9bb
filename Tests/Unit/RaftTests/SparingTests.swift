import Testing

@testable import Raft

/// Servers on one machine: entries go at once to those alone whose answers make a majority.
@Suite struct SparingTests {
  private func group(_ voters: Int, sharesMachine: Bool = true) -> Group {
    var group = Group(voters: voters)
    for server in group.cores.keys { group.cores[server]?.setSharesMachine(sharesMachine) }
    group.elect(id(1))
    group.run(milliseconds: 100)
    return group
  }

  /// Who was sent an entry by the first server.
  private func addressees(_ group: Group) -> [UInt64] {
    group.mail.filter { if case .append(let append) = $0.body { !append.entries.isEmpty } else { false } }
      .map(\.to.rawValue).sorted()
  }

  @Test(arguments: [(3, 1), (4, 2), (5, 2), (7, 3)])
  func asManyAsMakeAMajorityAreSentEntriesAtOnce(voters: Int, needed: Int) {
    var group = group(voters)
    // For the first it is everybody's turn, for the second it is not.
    group.propose(id(1), "a")
    #expect(addressees(group).count == voters - 1)
    group.deliver()
    group.propose(id(1), "b")
    #expect(addressees(group).count == needed)
    group.deliver()
    #expect(group.core(id(1)).commit == group.core(id(1)).last.index)
    #expect(group.core(id(1)).nextDeadline <= group.now + group.limits.spareInterval)
    group.now += group.limits.spareInterval
    group.call(id(1)) { core, now, jitter in core.tick(now: now, jitter: jitter) }
    #expect(addressees(group).count == voters - 1 - needed)
    group.deliver()
    for server in group.cores.keys { #expect(group.core(server).last == group.core(id(1)).last) }
  }

  @Test func onMachinesOfTheirOwnAllAreSentThemAtOnce() {
    var group = group(3, sharesMachine: false)
    for text in ["a", "b", "c"] {
      group.propose(id(1), text)
      #expect(addressees(group) == [2, 3])
      group.deliver()
    }
  }

  /// Whoever does not answer is replaced by one that has waited: the first change is late by one interval, the next are not.
  @Test func aSpareFollowerTakesThePlaceOfOneThatIsSilent() throws {
    var group = group(3)
    group.propose(id(1), "a")
    group.deliver()
    group.propose(id(1), "b")
    let prompt = try #require(addressees(group).first)
    group.deliver()
    group.cut = [id(prompt)]
    group.propose(id(1), "c")
    group.deliver()
    #expect(group.texts(id(1)) == ["a", "b"])
    group.now += group.limits.spareInterval
    group.call(id(1)) { core, now, jitter in core.tick(now: now, jitter: jitter) }
    group.deliver()
    #expect(group.texts(id(1)) == ["a", "b", "c"])
    for text in ["d", "e", "f"] {
      group.propose(id(1), text)
      group.deliver()
      #expect(group.texts(id(1)).last == text)
    }
  }
}
