internal import Codec
internal import Model

extension APIClient {
  /// Empty if the servers do not say, as Nomad does not.
  func data(onNode node: Identifier) -> [NodeData] { (try? get("/v1/node/\(node)/data")) ?? [] }
}

extension NodeData {
  /// The table of `node status`.
  static func table(_ items: [NodeData], _ invocation: Invocation) -> Printed {
    let rows = items.map { item -> [String] in
      let id = item.id.isNone ? "" : invocation.shown(item.id)
      return [item.noun, id, item.name, item.namespace, item.usedBytes.map(size) ?? "", item.status]
    }
    return Table.columns(["Kind", "ID", "Name", "Namespace", "Used", "Status"], rows)
  }

  /// How far its move has got; nil if it is not moving.
  var progress: String? {
    if targetName.isEmpty { return nil }

    var text = "moving to node \"\(targetName)\""
    if let move { text += ": \(move.phase.text)" }
    if let copiedBytes, let usedBytes {
      text += ", \(Self.size(min(copiedBytes, usedBytes))) of \(Self.size(usedBytes))"
    }
    return text
  }

  /// Its problem as the end of a sentence.
  var problemClause: String { problem.isEmpty ? "" : ": \(problem)" }

  private var status: String {
    switch role {
    case .only: "only copy, " + (progress ?? (migrates ? "moves in a drain" : "stays in a drain")) + problemClause
    case .spare: "second copy, " + (progress ?? "left by a move") + problemClause
    case .unrecorded: "a copy that the servers do not use"
    }
  }

  private static func size(_ bytes: Int64) -> String { bytesText(Int(clamping: bytes)) }
}

/// The lines that a drain prints about the data on its node.
struct DrainDataReport {
  /// Each look has two nodes measure their copies.
  private static let interval: Duration = .seconds(2)

  private var nextLook: ContinuousClock.Instant = .now
  private var lastLines: Set<String> = []

  /// What has changed since the last call.
  mutating func news(on node: Identifier, _ client: APIClient) -> [String] {
    guard .now >= nextLook else { return [] }

    let lines = client.data(onNode: node).filter(\.migrates).map { item in
      let state = item.progress.map { "is \($0)" } ?? "has not left yet"
      return "Data: \(item.title) \(state)\(item.problemClause)"
    }
    nextLook = .now + Self.interval

    defer { lastLines = Set(lines) }
    return lines.filter { !lastLines.contains($0) }
  }

  /// Names the data that a drain has left on its node.
  static func remains(_ items: [NodeData]) -> [String] {
    items.compactMap { item in
      if item.migrates {
        return "Warning: keep this node on, because \(item.title) has not left yet\(item.problemClause)"
      }

      switch item.role {
      case .only: return "Data: the only copy of \(item.title) stays on this node"
      case .unrecorded:
        return "Data: \(item.title) stays on this node. The servers do not use this copy, but it may be the only one"
      case .spare: return nil
      }
    }
  }
}
