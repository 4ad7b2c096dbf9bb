import Linux
import Raft
import TestKit
import Testing

/// The quorum cases of etcd's raft library, whose answers no one here wrote.
@Suite struct QuorumTests {
  static let folder =
    Programs.packageFolder + "/.build/peers/usr/share/gocode/src/go.etcd.io/etcd/raft/quorum/testdata"

  @Test(.enabled(if: Files.exists(folder), "reads etcd's files: `make peers` unpacks them"))
  func etcdsCasesAgree() throws {
    let cases = try ["majority_commit", "majority_vote", "joint_commit", "joint_vote"].flatMap { name in
      let text = String(decoding: try Files.read("\(Self.folder)/\(name).txt", limit: 1 << 20), as: UTF8.self)
      return text.split(separator: "\n\n").compactMap(Case.init)
    }
    #expect(cases.count == 127)
    for one in cases {
      if one.question.hasPrefix("committed") {
        let reached = Quorum.reached(one.incoming, one.outgoing) { UInt64(one.value("idx", of: $0)) ?? 0 }
        #expect((reached == .max ? "∞" : "\(reached)") == one.answer, "\(one.question)")
      } else {
        let verdict = Quorum.verdict(one.incoming, one.outgoing) {
          ["y": true, "n": false][one.value("votes", of: $0)]
        }
        #expect(verdict == ["VoteWon": .won, "VoteLost": .lost, "VotePending": .open][one.answer], "\(one.question)")
      }
    }
  }

  /// What a majority is, written down by hand: values of the voters in order, nil for one that is not heard of.
  @Test(
    arguments: [
      ([], [], UInt64.max), ([5], [], 5), ([nil], [], 0), ([5, 9], [], 5), ([5, nil], [], 0), ([5, 9, 7], [], 7),
      ([5, nil, 7], [], 5), ([nil, nil, 7], [], 0), ([4, 4, 4, 9], [], 4), ([1, 2, 3, 4], [], 2),
      ([1, 2, 3, 4, 5], [], 3),
      ([3, nil, nil, 4, 5], [], 3), ([9, 9, 9], [1, 2, 3], 2), ([9, 9, 9], [nil, nil, 3], 0), ([nil, 2, 2], [7], 2),
      ([7], [7], 7), ([], [4], 4),
    ] as [([UInt64?], [UInt64?], UInt64)])
  func whatAMajorityHasReached(incoming: [UInt64?], outgoing: [UInt64?], expected: UInt64) {
    let (first, second) = Self.voters(incoming, outgoing)
    let values = incoming + outgoing
    #expect(Quorum.reached(first, second) { values[Int($0.rawValue) - 1] ?? 0 } == expected)
  }

  @Test(
    arguments: [
      ("", "", .won), ("y", "", .won), ("n", "", .lost), ("_", "", .open), ("yn", "", .lost), ("y_", "", .open),
      ("yyn", "", .won), ("y_n", "", .open), ("ynn", "", .lost), ("yynn", "", .lost), ("yyy_", "", .won),
      ("yyn_", "", .open), ("yyynn", "", .won), ("yynn_", "", .open), ("nnn__", "", .lost), ("yyy", "nnn", .lost),
      ("yyy", "y__", .open), ("yyy", "yy_", .won), ("y__", "n", .lost), ("", "y", .won),
    ] as [(String, String, Quorum.Verdict)])
  func howAVoteStands(incoming: String, outgoing: String, expected: Quorum.Verdict) {
    let (first, second) = Self.voters(Array(incoming), Array(outgoing))
    let votes = Array(incoming + outgoing)
    let verdict = Quorum.verdict(first, second) { id in
      switch votes[Int(id.rawValue) - 1] {
      case "y": true
      case "n": false
      default: nil
      }
    }
    #expect(verdict == expected)
  }

  private static func voters<Value>(_ incoming: [Value], _ outgoing: [Value]) -> ([ServerID], [ServerID]) {
    (
      incoming.indices.map { ServerID(UInt64($0 + 1)) },
      outgoing.indices.map { ServerID(UInt64(incoming.count + $0 + 1)) }
    )
  }

  /// Every assignment of four values to up to five voters, against the definition: sorted, the value that a majority has.
  @Test func everySmallConfigurationAgreesWithSorting() {
    for count in 1...5 {
      var places = [Int](repeating: 0, count: count)
      for number in 0..<(1 << (2 * count)) {
        for voter in 0..<count { places[voter] = (number >> (2 * voter)) & 3 }
        let sorted = places.sorted(by: >)
        #expect(Quorum.reached(count: count) { UInt64(places[$0]) } == UInt64(sorted[count / 2]))
        // 0: no, 1: yes, 2 and 3: silent. Won when the silent can't turn it, lost when they can't save it.
        let (yes, silent) = (places.count { $0 == 1 }, places.count { $0 > 1 })
        let expected: Quorum.Verdict = 2 * yes > count ? .won : 2 * (yes + silent) > count ? .open : .lost
        #expect(Quorum.verdict(count: count) { places[$0] > 1 ? nil : places[$0] == 1 } == expected)
      }
    }
  }
}

/// A paragraph of etcd's files: comments, a question such as `vote cfg=(1,2) cfgj=(2,3) votes=(y,n,_)`, and the answer last.
private struct Case {
  let question: Substring
  let answer: String

  init?(_ paragraph: Substring) {
    let lines = paragraph.split(separator: "\n").filter { !$0.hasPrefix("#") }
    guard let first = lines.first, let last = lines.last else { return nil }
    question = first
    answer = String(last.replacing("<empty majority quorum>", with: ""))
  }

  var incoming: [ServerID] { voters("cfg") }
  var outgoing: [ServerID] { voters("cfgj") }

  /// Such lists have one item for each voter, in the order in which they are first named.
  func value(_ key: String, of voter: ServerID) -> String {
    zip(incoming + outgoing.filter { !incoming.contains($0) }, list(key)).first { $0.0 == voter }?.1 ?? "_"
  }

  private func voters(_ key: String) -> [ServerID] { list(key).compactMap { UInt64($0) }.map { ServerID($0) } }

  private func list(_ key: String) -> [String] {
    guard let start = question.firstRange(of: " \(key)=(")?.upperBound else { return [] }
    return question[start...].prefix { $0 != ")" }.split { ", ".contains($0) }.map(String.init)
  }
}
