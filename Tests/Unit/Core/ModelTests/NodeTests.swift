import Codec
import Testing

@testable import Model

@Suite struct NodeTests {
  private func event(_ number: Int) -> NodeEvent {
    var event = NodeEvent()
    event.message = "event \(number)"
    event.createIndex = UInt64(number)
    return event
  }

  @Test func aNodeKeepsItsTenNewestEventsHoweverManyThereWere() {
    var node = Node()
    var versions: [Node] = []
    for number in 1...35 {
      node.add(event(number))
      versions.append(node)
      #expect(node.events == (max(1, number - 9)...number).map(event))
    }
    // Copies share the events before, and none sees what another got later.
    for (place, version) in versions.enumerated() { #expect(version.events.last == event(place + 1)) }
  }

  @Test func whatAClientSaysOfItselfGoesThroughEveryFormatAndStaysOutOfOtherCopies() throws {
    var node = Node()
    node.name = "worker"
    node.attributes = ["kernel.name": "linux"]
    node.nodeMaxAllocs = 7
    node.status = .ready
    for number in 1...3 { node.add(event(number)) }
    var other = node
    other.attributes["cpu.arch"] = "amd64"
    #expect(node.attributes == ["kernel.name": "linux"] && other.attributes.count == 2)
    #expect(node != other && !node.hasSameDescription(as: other))
    #expect(try Binary.decode(Node.self, from: Binary.encode(other)) == other)
    let shown = try JSON.decode(Node.self, from: JSON.encode(other))
    #expect(shown.attributes == other.attributes && shown.events == other.events && shown.nodeMaxAllocs == 7)
  }
}
