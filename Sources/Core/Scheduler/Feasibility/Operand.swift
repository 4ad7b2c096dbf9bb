import Codec
import Model

/// One side of a constraint, an affinity, a spread or a `distinct_property`: a literal, or the name of something that a
/// node has.
///
/// Source: "Interpreted Variables" of Nomad's public documentation, "Node attributes".
enum Operand: Hashable, Sendable {
  case literal(String)
  case nodeID
  case nodeName
  case datacenter
  case nodeClass
  case nodePool
  case attribute(String)
  case metadata(String)
  /// A `${…}` that names nothing a node has; no node has a value for it.
  case unknown

  /// - Parameter region: the one of all nodes, which they don't say themselves.
  init(_ text: String, region: String = "global") {
    guard text.hasPrefix("${"), text.hasSuffix("}") else {
      self = .literal(text)
      return
    }
    let name = text.dropFirst(2).dropLast()
    switch name {
    case "node.unique.id": self = .nodeID
    case "node.unique.name": self = .nodeName
    case "node.region": self = .literal(region)
    case "node.datacenter": self = .datacenter
    case "node.class": self = .nodeClass
    case "node.pool": self = .nodePool
    default:
      if name.hasPrefix("attr.") {
        self = .attribute(String(name.dropFirst(5)))
      } else if name.hasPrefix("meta.") {
        self = .metadata(String(name.dropFirst(5)))
      } else {
        self = .unknown
      }
    }
  }

  /// Whether nodes of one computed class can differ in it.
  var isUniqueToNode: Bool {
    switch self {
    case .nodeID, .nodeName: true
    case .attribute(let key), .metadata(let key): key.hasPrefix("unique.")
    case .literal, .datacenter, .nodeClass, .nodePool, .unknown: false
    }
  }

  /// Nil when the node doesn't have it.
  func value(on node: Node) -> String? {
    switch self {
    case .literal(let text): text
    case .nodeID: node.id.description
    case .nodeName: node.name
    case .datacenter: node.datacenter
    case .nodeClass: node.nodeClass
    case .nodePool: node.nodePool
    case .attribute(let key): node.attributes[key]
    case .metadata(let key): node.meta[key]
    case .unknown: nil
    }
  }
}

extension Operand {
  /// The same where a version is wanted. What a distribution adds to the kernel's number (`6.1.0-18-amd64`,
  /// `6.10.7-200.fc40.x86_64`) makes it no pre-release and no text; `-rc1` does.
  fileprivate func version(on node: Node) -> String? {
    guard let text = value(on: node), self == .attribute("kernel.version") else { return value(on: node) }
    let number = text.utf8.prefix { (0x30...0x39).contains($0) || $0 == UInt8(ascii: ".") }
    let rest = text.dropFirst(number.count)
    guard rest.hasPrefix("-rc") else { return String(text.prefix(number.count)) }
    let candidate = rest.dropFirst(3).prefix { $0.isASCII && $0.isNumber }
    return String(text.prefix(number.count + 3 + candidate.count))
  }
}

/// A constraint, ready to be held against many nodes.
struct NodeConstraint: Sendable {
  let left: Operand
  let right: Operand
  /// Nil for an operator that doesn't exist: no node meets the constraint.
  let operation: ConstraintOperator?
  /// As metrics name it: `${attr.kernel.name} = windows`.
  let text: String

  init(left: String, operand: String, right: String, region: String = "global") {
    self.left = Operand(left, region: region)
    self.right = Operand(right, region: region)
    operation = ConstraintOperator(operand)
    let shown = operand.isEmpty ? "=" : operand
    text = right.isEmpty ? "\(left) \(shown)" : "\(left) \(shown) \(right)"
  }

  init(_ constraint: Constraint, region: String) {
    self.init(left: constraint.lTarget, operand: constraint.operand, right: constraint.rTarget, region: region)
  }

  var isUniqueToNode: Bool { left.isUniqueToNode || right.isUniqueToNode }

  /// Why a value fails a version constraint, where its numbers do not show that.
  func remark(on node: Node) -> String? {
    guard operation == .version || operation == .semanticVersion, let text = left.version(on: node) else { return nil }
    guard let version = Version(text, grammar: operation == .version ? .lenient : .semantic) else {
      return "not a valid version"
    }
    guard version.isPrerelease else { return nil }
    return "its suffix makes it a pre-release" + (operation == .version ? "; the operator semver compares those" : "")
  }

  func holds(on node: Node, comparing comparison: inout OperandComparison) -> Bool {
    guard let operation else { return false }
    if operation == .version || operation == .semanticVersion {
      return comparison.holds(operation, left: left.version(on: node), right: right.value(on: node))
    }
    return comparison.holds(operation, left: left.value(on: node), right: right.value(on: node))
  }
}

/// An affinity, ready to be held against many nodes.
struct NodeAffinity: Sendable {
  let constraint: NodeConstraint
  /// −100 to 100.
  let weight: Int

  init(_ affinity: Affinity, region: String) {
    constraint = NodeConstraint(
      left: affinity.lTarget, operand: affinity.operand, right: affinity.rTarget, region: region)
    weight = affinity.weight ?? 50
  }
}
