internal import GRPC

// hclspec: the schema of a configuration. A nested `Spec` is read as a list, since a struct cannot contain itself.

/// A `oneof`.
struct Spec: ProtoMessage {
  var object: ObjectSpec?
  var array: ArraySpec?
  var attribute: AttributeSpec?
  var block: BlockSpec?
  var blockAttributes: AttributeSpec?
  var blockList: BlockListSpec?
  var blockSet: BlockListSpec?
  var blockMap: BlockMapSpec?
  var fallback: DefaultSpec?
  var literal: Scalar<String>?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &object)
    v.field(2, &array)
    v.field(3, &attribute)
    v.field(4, &block)
    v.field(5, &blockAttributes)
    v.field(6, &blockList)
    v.field(7, &blockSet)
    v.field(8, &blockMap)
    v.field(9, &fallback)
    v.field(10, &literal)
  }
}

struct ObjectSpec: ProtoMessage {
  var members: [Entry<Spec>] = []

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &members) }
}

struct ArraySpec: ProtoMessage {
  var elements: [Spec] = []

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &elements) }
}

struct AttributeSpec: ProtoMessage {
  var name: String = ""
  /// An HCL type expression.
  var type: String = ""
  var isRequired: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &name)
    v.field(2, &type)
    v.field(3, &isRequired)
  }
}

struct BlockSpec: ProtoMessage {
  var name: String = ""
  var isRequired: Bool = false
  var nested: [Spec] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &name)
    v.field(2, &isRequired)
    v.field(3, &nested)
  }
}

struct BlockListSpec: ProtoMessage {
  var name: String = ""
  var minimum: UInt64 = 0
  /// 0 for no limit.
  var maximum: UInt64 = 0
  var nested: [Spec] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &name)
    v.field(2, &minimum)
    v.field(3, &maximum)
    v.field(4, &nested)
  }
}

struct BlockMapSpec: ProtoMessage {
  var name: String = ""
  var labels: [String] = []
  var nested: [Spec] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &name)
    v.field(2, &labels)
    v.field(3, &nested)
  }
}

struct DefaultSpec: ProtoMessage {
  var primary: [Spec] = []
  var fallback: [Spec] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &primary)
    v.field(2, &fallback)
  }
}
