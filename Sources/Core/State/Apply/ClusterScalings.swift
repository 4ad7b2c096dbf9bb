import Codec
import Model

extension State {
  mutating func apply(_ payload: ClusterScalingUpdate, _ changes: inout Changes) throws(StateError) {
    var record: ClusterScaling = reader.clusterScaling(payload.policy) ?? ClusterScaling()
    guard record.modifyIndex == payload.expectedIndex else {
      throw .indexMismatch(expected: payload.expectedIndex, found: record.modifyIndex)
    }
    var event: ScalingEvent = payload.event
    (event.time, event.createIndex) = (UInt64(max(0, reader.time.nanoseconds)), reader.index)
    record.events = Array(([event] + record.events).prefix(Self.keptScalingEvents))
    if payload.endsOperation { (record.operation, record.lastScaled) = (nil, reader.time) }
    if var operation = payload.operation {
      operation.createIndex = reader.index
      record.operation = operation
    }
    if var node = payload.exampleNode {
      node.secretID = .none
      record.exampleNode = node
    }
    (record.policy, record.modifyIndex) = (payload.policy, reader.index)
    put(record, in: ClusterScalingTable.self, &changes)
  }
}
