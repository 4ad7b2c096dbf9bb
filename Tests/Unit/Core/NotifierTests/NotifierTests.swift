import Codec
import Notifier
import TestKit
import Testing

/// Drives a notifier second by second, with a webhook that keeps what it takes.
private struct Bench {
  static let timing = Notifier.Timing(alertAfter: .seconds(30), recoverAfter: .seconds(60), groupWait: .seconds(10))

  var notifier = Notifier(timing, delivered: [])
  var second: Int64 = 0
  var outcome = Notifier.Outcome.delivered
  var attempts: [Int64] = []
  var messages: [[Observation]] = []

  var told: [String] { messages.map { $0.map { "\($0.name) \($0.condition)" }.joined(separator: ", ") } }

  mutating func run(_ seconds: Int, _ conditions: [String: Observation.Condition]) {
    let all = conditions.sorted { $0.key < $1.key }.map {
      Observation($0.value == .failure ? .periodic : .job, id: $0.key, $0.value, summary: "", name: $0.key, page: "")
    }
    for _ in 0..<seconds {
      second += 1
      notifier.observe(all, at: .seconds(second))
      guard let message = notifier.nextMessage(at: .seconds(second)) else { continue }
      attempts.append(second)
      if case .delivered = outcome { messages.append(message) }
      notifier.finish(outcome, at: .seconds(second))
    }
  }

  /// The new leader has only what was stored as text.
  mutating func changeLeader() {
    let stored: [String] = notifier.delivered.map(\.description)
    notifier = Notifier(Self.timing, delivered: Set(stored.compactMap(AlertFingerprint.init)))
  }
}

@Suite struct NotifierTests {
  @Test func aProblemAndItsEndAreEachToldOnce() {
    var bench = Bench()
    bench.run(600, ["web": .problem])
    bench.run(600, ["web": .fine])
    #expect(bench.told == ["web problem", "web fine"] && bench.attempts == [41, 671])
    #expect(bench.notifier.delivered.isEmpty)
  }

  @Test func theProblemOfWhatIsRemovedIsClosed() {
    var bench = Bench()
    bench.run(100, ["web": .problem, "run": .failure])
    bench.changeLeader()
    bench.run(5, ["web": .problem, "run": .failure, "untold": .problem])
    bench.run(600, [:])

    #expect(bench.told == ["run failure", "web problem", "web fine"])
    #expect(bench.messages.last?.first?.cause == "it has been removed from the cluster")
    #expect(bench.notifier.delivered.isEmpty)
  }

  @Test func aNewLeaderClosesTheProblemOfWhatItHasNeverSeen() {
    var bench = Bench()
    bench.run(100, ["web": .problem, "run": .failure])
    bench.run(5, [:])
    bench.changeLeader()
    bench.run(600, [:])

    #expect(bench.told == ["run failure", "web problem", " fine"])
    #expect(bench.messages.last?.first?.fingerprint == bench.messages.dropLast().last?.first?.fingerprint)
    #expect(bench.messages.last?.first?.summary == "Closed: an earlier alert about a job")
    #expect(bench.notifier.delivered.isEmpty)
  }

  @Test func whatANewLeaderSeesLateIsNeitherClosedNorRepeated() {
    var bench = Bench()
    bench.run(100, ["web": .problem])
    bench.changeLeader()
    bench.run(30, [:])
    bench.run(600, ["web": .problem])
    #expect(bench.told == ["web problem"])
  }

  @Test func aShortProblemIsNotTold() {
    var bench = Bench()
    bench.run(29, ["web": .problem])
    bench.run(600, ["web": .fine])
    bench.run(29, ["web": .problem])
    bench.run(600, ["web": .fine])
    #expect(bench.told == [])
  }

  @Test func flappingIsOneIncident() {
    var bench = Bench()
    for _ in 0..<50 {
      bench.run(5, ["web": .problem])
      bench.run(5, ["web": .undecided])
      bench.run(40, ["web": .fine])
    }
    #expect(bench.told == ["web problem"])
  }

  @Test func aBurstIsOneMessage() {
    var bench = Bench()
    bench.run(5, ["a": .failure])
    bench.run(600, ["a": .failure, "b": .failure])
    #expect(bench.told == ["a failure, b failure"])

    bench.run(1, [:])
    #expect(bench.notifier.delivered.isEmpty, "what is gone is forgotten")
  }

  @Test func whatHappensDuringAnOutageIsToldAfterIt() {
    var bench = Bench(outcome: .failed(retryAfter: .zero))
    bench.run(100, ["web": .problem])
    bench.run(100, ["web": .fine])
    #expect(bench.attempts == [41, 42, 44, 49, 59, 89, 149])

    bench.outcome = .delivered
    bench.run(300, ["web": .fine])
    #expect(bench.told == ["web problem, web fine"])
  }

  @Test func retryAfterIsKeptAndARejectedMessageIsDropped() {
    var bench = Bench(outcome: .failed(retryAfter: .seconds(100)))
    bench.run(20, ["a": .failure])
    bench.outcome = .rejected
    bench.run(600, ["a": .failure])
    #expect(bench.attempts == [11, 111])
  }

  @Test func aNewLeaderRepeatsNothingAndLosesNothing() {
    var bench = Bench()
    bench.run(60, ["web": .problem])
    bench.run(5, ["web": .problem, "run": .failure])
    bench.changeLeader()
    bench.run(100, ["web": .problem, "run": .failure])
    bench.changeLeader()
    bench.run(100, ["web": .fine, "run": .failure])
    #expect(bench.told == ["web problem", "run failure", "web fine"])
  }

  @Test func whatExceedsTheBacklogFollowsLater() {
    var bench = Bench()
    bench.run(30, Dictionary(uniqueKeysWithValues: (0..<1200).map { ("\($0)", .failure) }))
    #expect(bench.messages.map(\.count) == [1000, 200])
  }

  @Test(arguments: 0..<20 as Range<UInt64>) func theWebhookEndsUpKnowingTheTruth(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var bench = Bench()
    var conditions: [String: Observation.Condition] = ["a": .fine, "b": .fine, "c": .fine]
    for _ in 0..<60 {
      conditions[random.pick(["a", "b", "c"])] = random.pick([.problem, .fine, .undecided])
      bench.outcome = random.chance(30) ? .failed(retryAfter: .zero) : .delivered
      if random.chance(15) { bench.changeLeader() }
      bench.run(random.below(80), conditions)
    }
    bench.outcome = .delivered
    conditions = conditions.mapValues { $0 == .problem ? .problem : .fine }
    bench.run(600, conditions)

    for (id, condition) in conditions {
      let history = [.fine] + bench.messages.joined().filter { $0.name == id }.map(\.condition)
      #expect(history.last == condition)
      #expect(zip(history, history.dropFirst()).allSatisfy { $0 != $1 }, "nothing is told twice")
    }
  }
}

@Suite struct MessageFormatTests {
  private let origin = MessageFormat.Origin(region: "eu", uiURL: "https://serai.test")

  private func notice(_ text: String) -> Observation {
    Observation(
      .job, id: "a", .problem, summary: text, cause: "why", namespace: "shop", name: "web", page: "jobs/web@shop")
  }

  @Test func jsonHasTheCauseAndALink() {
    let event = MessageFormat.json.message(of: [notice("down")], from: origin).body["Events"]?.arrayValue?.first
    #expect(event?["Status"] == "firing" && event?["Cause"] == "why" && event?["Namespace"] == "shop")
    #expect(event?["Link"] == "https://serai.test/ui/jobs/web@shop")
  }

  @Test func usersTextStaysTextInSlack() {
    let body = MessageFormat.slack.message(of: [notice("<!channel> @all\n<http://x|y> &")], from: origin).body
    #expect(body["mrkdwn"] == false)
    #expect(
      body["text"]
        == "🔴 [eu]\u{200B} &lt;!channel&gt; @\u{200B}all &lt;http://x|y&gt; &amp;\nwhy\nhttps://serai.test/ui/jobs/web@shop"
    )
  }

  @Test func aSlackMessageIsBounded() throws {
    let notices = Array(repeating: notice(String(repeating: "x", count: 9000)), count: 50)
    let text = try #require(MessageFormat.slack.message(of: notices, from: origin).body["text"]?.stringValue)
    #expect(text.utf8.count < 12_000 && text.contains("And 30 more"))
  }

  /// The bodies that a webhook takes which rejects all that are longer than `limit`.
  private func deliver(_ count: Int, as format: MessageFormat, limit: Int) -> [JSONValue] {
    let cause = String(repeating: "&", count: 600)
    let notices = (0..<count).map {
      Observation(.periodic, id: "\($0)", .failure, summary: "run \($0)", cause: cause, name: "\($0)", page: "")
    }
    var notifier = Notifier(Bench.timing, delivered: [])
    notifier.observe(notices, at: .zero)

    var taken: [JSONValue] = []
    for second in Int64(1)...60 {
      guard let due = notifier.nextMessage(at: .seconds(second)) else { continue }
      let message = format.message(of: due, from: origin, mostBytes: notifier.mostBytes)
      let fits = JSON.encode(message.body).count <= limit
      if fits { taken.append(message.body) }
      notifier.finish(fits ? message.ifTaken : message.ifRejected, at: .seconds(second))
    }

    #expect(notifier.delivered.count == count && notifier.mostBytes == .max, "the attempts have an end")
    return taken
  }

  @Test(arguments: [1, 30]) func aSlackMessageThatIsTooLongIsShortened(_ count: Int) throws {
    let texts = deliver(count, as: .slack, limit: 2000).compactMap { $0["text"]?.stringValue }
    try #require(texts.count == 1)
    #expect(texts[0].contains("run 0") && texts[0].contains("And 29 more") == (count == 30))
  }

  @Test func eventsThatAreTooManyArriveInParts() {
    let events = deliver(30, as: .json, limit: 4000).flatMap { $0["Events"]?.arrayValue ?? [] }
    #expect(events.map { $0["Name"]?.stringValue } == (0..<30).map { "\($0)" })
  }

  @Test(arguments: MessageFormat.allCases) func aWebhookThatTakesNothingBlocksNothing(_ format: MessageFormat) {
    #expect(deliver(30, as: format, limit: 0).isEmpty)
  }

  @Test func anEventThatIsRejectedTakesNoOtherWithIt() {
    let notices = ["a", "bad", "c", "d"].map {
      Observation(.periodic, id: $0, .failure, summary: "", name: $0, page: "")
    }
    var notifier = Notifier(Bench.timing, delivered: [])
    notifier.observe(notices, at: .zero)

    var taken: [JSONValue] = []
    for second in Int64(1)...60 {
      guard let due = notifier.nextMessage(at: .seconds(second)) else { continue }
      let message = MessageFormat.json.message(of: due, from: origin, mostBytes: notifier.mostBytes)
      let names = message.body["Events"]?.arrayValue?.compactMap { $0["Name"] } ?? []
      let isTaken = !names.contains("bad")
      if isTaken { taken += names }
      notifier.finish(isTaken ? message.ifTaken : message.ifRejected, at: .seconds(second))
    }

    #expect(taken == ["a", "c", "d"])
  }
}
