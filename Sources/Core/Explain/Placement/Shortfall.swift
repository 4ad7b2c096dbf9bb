import Model
import Scheduler

/// The words for a requirement that some nodes do not meet: "needs `need`; the only node `verb` `rest`".
struct Shortfall {
  typealias Quantity = UnmetRequirement.Quantity

  /// What the group asks for; empty where that goes without saying.
  private(set) var need: String = ""
  /// Nil if no node could help: `rest` is then a whole clause.
  private(set) var verb: NodeVerb?
  private(set) var rest: String = ""
  private(set) var quantity: Quantity?
  private var amount: Int64 = 0
  /// What a node has instead, for those who may read nodes. It takes the place of `verb` and `rest`.
  private var observed: ((Node) -> String?)?

  init(needs need: String = "", _ verb: NodeVerb, _ rest: String, observed: ((Node) -> String?)? = nil) {
    self.need = need
    self.verb = verb
    self.rest = rest
    self.observed = observed
  }

  init(clause: String) { rest = clause }

  /// - Parameter name: of devices.
  init(_ amount: some BinaryInteger, _ quantity: Quantity, name: String = "") {
    self.amount = Int64(clamping: amount)
    self.quantity = quantity
    verb = .have
    need = name
  }

  /// One sentence about nodes that all fall short in the same ways.
  /// - Parameters:
  ///   - shortfalls: each with the most that one of the nodes has free.
  ///   - total: how many nodes there are.
  static func sentence(
    _ shortfalls: [(Shortfall, available: Int64)], on nodes: [Node], of total: Int, showsNodes: Bool
  ) -> String {
    var parts: [String] = shortfalls.filter { $0.0.verb == nil }.map(\.0.rest)
    let ofNodes: [(Shortfall, available: Int64)] = shortfalls.filter { $0.0.verb != nil }
    if ofNodes.isEmpty { return parts.joined(separator: "; ") }
    let isOneAmount: Bool = ofNodes.count == 1 && ofNodes[0].0.quantity != nil
    let words: [(need: String, fact: String)] = ofNodes.map { shortfall, available in
      shortfall.words(
        available, showsNodes ? nodes : [], isPlural: nodes.count > 1 && !isOneAmount, isAlone: isOneAmount)
    }
    let needs: [String] = words.map(\.need).filter { !$0.isEmpty }
    if !needs.isEmpty { parts.append("needs \(listed(needs))") }
    let subject: String =
      switch (nodes.count == total, nodes.count) {
      case (true, _) where isOneAmount: "the emptiest node"
      case (true, 1): "the only node"
      case (true, 2): "both nodes"
      case (true, _): "all \(total) nodes"
      case (false, 1): "the only otherwise feasible node"
      case (false, _): "the \(isOneAmount ? "emptiest of the " : "")\(nodes.count) otherwise feasible nodes"
      }
    // "has A and B", not "has A and has B".
    let facts: [String] = words.indices.map { place in
      let verb: Substring = words[place].fact.prefix { $0 != " " }
      let repeats: Bool = place > 0 && verb.hasPrefix("ha") && words[place - 1].fact.hasPrefix(verb + " ")
      return String(words[place].fact.dropFirst(repeats ? verb.count + 1 : 0))
    }
    return (parts + ["\(subject) \(listed(facts))"]).joined(separator: "; ")
  }

  private func words(_ available: Int64, _ nodes: [Node], isPlural: Bool, isAlone: Bool) -> (need: String, fact: String)
  {
    let has: String = NodeVerb.have.form(isPlural: isPlural)
    if let quantity {
      // Rounding must not make too little look like enough.
      let isExact: Bool = Self.text(amount, quantity, isExact: false) == Self.text(available, quantity, isExact: false)
      let asked: String = Self.text(amount, quantity, isExact: isExact)
      let (name, noun): (String, String) =
        switch quantity {
        case .cpu: ("\(asked) of CPU", "CPU")
        case .memory: ("\(asked) of memory", "memory")
        case .disk: ("\(asked) of disk", "disk")
        case .cores: (counted(Int(clamping: amount), "whole core"), "core")
        case .devices: (need, "device")
        }
      if available <= 0 { return (name, "\(has) \(isAlone ? "none" : "no \(noun)") free") }
      let hasUnit: Bool = isAlone || quantity != .cores && quantity != .devices
      let free: String =
        hasUnit ? Self.text(available, quantity, isExact: isExact) : counted(Int(clamping: available), noun)
      return (name, "\(has) \(isPlural ? "at most " : "")\(free) free")
    }
    let values: [String] = observed.map { Set(nodes.compactMap($0)).sorted() } ?? []
    if (1...3).contains(values.count) { return (need, "\(has) \(listed(values, last: "or"))") }
    return (need, "\(verb?.form(isPlural: isPlural) ?? "") \(rest)")
  }

  private static func text(_ amount: Int64, _ quantity: Quantity, isExact: Bool) -> String {
    switch quantity {
    case .memory, .disk: isExact ? "\(amount) MiB" : bytesText(Int(Int32(clamping: amount)) << 20)
    case .cpu: isExact || amount < 10_000 ? "\(amount) MHz" : "\((amount + 500) / 1000) GHz"
    case .cores, .devices: "\(amount)"
    }
  }
}
