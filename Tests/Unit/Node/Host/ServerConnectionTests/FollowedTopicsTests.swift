import Model
import Testing

@testable import ServerConnection

@Suite struct FollowedTopicsTests {
  private var topics = FollowedTopics()
  private let start = ContinuousClock.now

  private mutating func use(_ name: String, isLookUp: Bool = true) {
    _ = topics.add(CatalogTopic(.service, name), now: start)
    let now = start
    if isLookUp { topics.entries[CatalogTopic(.service, name)]?.lookedUp = now }
  }

  /// - Returns: how many topics' readers are woken.
  @discardableResult private mutating func fill(_ name: String, isWhole: Bool = true) -> Int {
    var (heading, row) = (CatalogMessage(), CatalogMessage())
    (heading.topic, heading.isWhole, heading.digest, row.records) = ("service/" + name, isWhole, 7, CatalogRecords())
    return topics.apply([TopicUpdate(heading: heading, rows: [row])], at: 5).count
  }

  @Test mutating func aNameIsKeptByItsUse() {
    for name in ["asked", "typo"] { use(name) }
    for name in ["held", "watched"] { use(name, isLookUp: false) }
    topics.entries[CatalogTopic(.service, "held")]?.holders = 1
    topics.isConnected = true
    fill("asked")
    #expect(
      topics.takeInterest()?.added == ["service/asked": 7, "service/typo": 0, "service/held": 0, "service/watched": 0])
    for (seconds, gone) in [
      (29, nil), (30, "watched"), (600, "typo"), (86_399, nil), (86_400, "asked"), (1 << 20, nil),
    ] {
      topics.expire(now: start + .seconds(seconds))
      #expect(topics.takeInterest()?.removed == gone.map { ["service/" + $0] })
    }
  }

  @Test mutating func aFloodOfUnknownNamesDisplacesNoKnownOne() {
    use("db")
    fill("db")
    for number in 0...FollowedTopics.mostUnheld { use("typo-\(number)") }
    #expect(topics.entries.count <= FollowedTopics.mostUnheld && topics.unsent.count == topics.entries.count)
    #expect(topics.entries[CatalogTopic(.service, "db")]?.copy.isKnown == true)
  }

  @Test mutating func aRefusedTopicIsAskedForAgainWhileItIsHeld() {
    let topic = CatalogTopic(.service, "db")
    use("db")
    topics.entries[topic]?.holders = 1
    _ = topics.takeInterest()
    fill("db")
    use("db")
    #expect(topics.takeInterest() == nil)

    var heading = CatalogMessage()
    heading.topic = topic.description
    heading.refusal = "the node runs nothing in this namespace"
    _ = topics.apply([TopicUpdate(heading: heading)], at: 6)
    #expect(topics.entries[topic]?.refusal == heading.refusal)

    use("db")
    #expect(topics.takeInterest()?.added == ["service/db": 7])
    #expect(topics.entries[topic]?.refusal == nil)
    #expect(topics.entries[topic]?.isCurrent == false)

    // Readers that wait for the answer are woken even if it changes nothing.
    #expect(fill("db") == 1)
    #expect(topics.entries[topic]?.isCurrent == true)
  }

  @Test mutating func onlyAWholeCopyBeginsATopicAndOnlyAChangeWakesIt() {
    for name in ["db", "other"] { use(name) }
    fill("db", isWhole: false)
    #expect(topics.entries.values.allSatisfy { !$0.copy.isKnown })
    let woken = [fill("db"), fill("db"), fill("unused")]
    #expect(woken == [1, 0, 0])
  }
}
