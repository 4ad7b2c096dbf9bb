internal import GRPC

// The messages of the base service, and those that drivers and devices share. Only the fields that are used are listed.

/// A message whose only field is a message.
struct Wrapper<Content: ProtoMessage>: ProtoMessage {
  var content: Content?

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &content) }
}

/// A message whose only field is a number, truth value or string.
struct Scalar<Content: ProtoScalar>: ProtoMessage {
  var value: Content = Content()

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &value) }
}

/// An entry of a map from strings to messages.
struct Entry<Content: ProtoMessage>: ProtoMessage {
  var key: String = ""
  var value: Content?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &key)
    v.field(2, &value)
  }
}

/// A `Duration` or a `Timestamp`.
struct TimeMessage: ProtoMessage {
  var seconds: Int64 = 0
  var nanoseconds: Int32 = 0

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &seconds)
    v.field(2, &nanoseconds)
  }
}

struct PluginInfo: ProtoMessage {
  /// 2 for a driver, 3 for a device plugin.
  var type: Int32 = 0
  var apiVersions: [String] = []
  var version: String = ""
  var name: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &type)
    v.field(2, &apiVersions)
    v.field(3, &version)
    v.field(4, &name)
  }
}

struct SetConfigRequest: ProtoMessage {
  /// MessagePack.
  var config: [UInt8] = []
  var agent: Wrapper<AgentSettings>?
  var apiVersion: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &config)
    v.field(2, &agent)
    v.field(3, &apiVersion)
  }
}

/// `NomadDriverConfig`.
struct AgentSettings: ProtoMessage {
  var highestPort: UInt32 = 0
  var lowestPort: UInt32 = 0
  var topology: Topology?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &highestPort)
    v.field(2, &lowestPort)
    v.field(3, &topology)
  }
}

struct Topology: ProtoMessage {
  var nodes: [UInt32] = []
  var distances: Distances?
  var cores: [Core] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &nodes)
    v.field(2, &distances)
    v.field(3, &cores)
  }
}

/// Between NUMA nodes.
struct Distances: ProtoMessage {
  var dimension: UInt32 = 0
  var values: [UInt32] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &dimension)
    v.field(2, &values)
  }
}

struct Core: ProtoMessage {
  var id: UInt32 = 0
  var baseMHz: UInt64 = 0
  var maximumMHz: UInt64 = 0

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(3, &id)
    v.field(6, &baseMHz)
    v.field(7, &maximumMHz)
  }
}

/// A `oneof`. Its members are read as lists, which tells a zero from an absent value.
struct AttributeMessage: ProtoMessage {
  var float: [Double] = []
  var int: [Int64] = []
  var string: [String] = []
  var bool: [Bool] = []
  var unit: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &float)
    v.field(2, &int)
    v.field(3, &string)
    v.field(4, &bool)
    v.field(5, &unit)
  }
}

struct MountMessage: ProtoMessage {
  var taskPath: String = ""
  var hostPath: String = ""
  var isReadOnly: Bool = false
  var propagation: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &taskPath)
    v.field(2, &hostPath)
    v.field(3, &isReadOnly)
    v.field(4, &propagation)
  }
}

struct DeviceNodeMessage: ProtoMessage {
  var taskPath: String = ""
  var hostPath: String = ""
  var permissions: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &taskPath)
    v.field(2, &hostPath)
    v.field(3, &permissions)
  }
}

extension TimeMessage {
  init(totalNanoseconds total: Int64) {
    self.init(seconds: total / 1_000_000_000, nanoseconds: Int32(total % 1_000_000_000))
  }

  /// Seconds beyond what fits are cut off.
  var totalNanoseconds: Int64 { min(max(seconds, -9_000_000_000), 9_000_000_000) * 1_000_000_000 + Int64(nanoseconds) }
}
