import Codec
import HTTP
import State
import TestKit
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct VariableEventTests {
  @Test(arguments: ["Variable", "*"]) func whoMayListAPathSeesItsChangesAndNoValue(_ topic: String) async throws {
    try await SecuredAPI.with { api in
      let rules = "namespace \"dev\" {\n variables {\n path \"app/*\" { capabilities = [\"list\"] }\n }\n}"
      let secret = try await api.token("lister", rules).secret
      let other = try await api.token("nodes", #"node { policy = "read" }"#).secret
      #expect(try await api.open(.get, "/v1/event/stream?topic=Variable&namespace=dev", as: other).status == .forbidden)
      let response = try await api.open(
        .get, "/v1/event/stream?namespace=*&topic=\(topic)&index=\(api.state.index + 1)", as: secret)
      guard case .stream(let produce) = response.body else { throw Failure("\(response.status)") }
      let items = #"{"Items": {"key": "hunter2"}}"#
      for path in ["hidden?namespace=dev", "app/a?namespace=prod", "app/a?namespace=dev"] {
        try await api.manage(.put, "/v1/var/\(path)", items)
      }
      let held = try await api.manage(.put, "/v1/var/app/b?namespace=dev&lock-acquire", #"{"Lock": {"TTL": "1h"}}"#)
      let lock = try #require(try held.json["Lock"]?["ID"]?.stringValue)
      try await api.manage(.delete, "/v1/var/app/a?namespace=dev")
      let (pieces, sink) = AsyncStream<[UInt8]>.makeStream()
      let streaming = Task { try await produce(HTTPBodyWriter(forwardingTo: { sink.yield($0) })) }
      var events: [JSONValue] = []
      for await piece in pieces {
        events += try JSON.decode(JSONValue.self, from: piece)["Events"]?.arrayValue ?? []
        if events.last?["Payload"]?["Deleted"] == true { break }
      }
      streaming.cancel()
      _ = try? await streaming.value
      #expect(events.map { $0["Key"] } == ["app/a", "app/b", "app/a"])
      #expect(events.map { $0["Payload"]?["Deleted"] } == [false, false, true])
      #expect(
        events.allSatisfy { $0["Type"] == "VariableUpdated" && $0["Payload"]?["Metadata"]?["Namespace"] == "dev" })
      let text = JSON.text(JSONValue.array(events))
      #expect(!text.contains("hunter2") && !text.contains("Items") && !text.contains(lock))
    }
  }

  @Test func aNewNamespaceDoesNotInheritTheEventsOfADeletedOne() async throws {
    try await SecuredAPI.with { api in
      let rules = "namespace \"shop\" {\n variables {\n path \"*\" { capabilities = [\"list\"] }\n }\n}"
      let secret = try await api.token("next-team", rules).secret
      let items = #"{"Items": {"key": "value"}}"#
      try await api.manage(.put, "/v1/namespace", #"{"Name": "shop"}"#)
      try await api.manage(.put, "/v1/var/old?namespace=shop", items)
      try await api.manage(.delete, "/v1/var/old?namespace=shop")
      try await api.manage(.delete, "/v1/namespace/shop")

      try await api.manage(.put, "/v1/namespace", #"{"Name": "shop"}"#)
      try await api.manage(.put, "/v1/var/new?namespace=shop", items)

      let response = try await api.open(.get, "/v1/event/stream?namespace=shop&topic=Variable&index=1", as: secret)
      guard case .stream(let produce) = response.body else { throw Failure("\(response.status)") }
      let (pieces, sink) = AsyncStream<[UInt8]>.makeStream()
      let streaming = Task { try await produce(HTTPBodyWriter(forwardingTo: { sink.yield($0) })) }
      var received = ""
      for await piece in pieces {
        received += String(decoding: piece, as: UTF8.self)
        if received.contains(#""new""#) { break }
      }
      streaming.cancel()
      // The stream ends with its cancellation.
      _ = try? await streaming.value

      #expect(received.contains(#""new""#) && !received.contains(#""old""#), "\(received)")
    }
  }
}
