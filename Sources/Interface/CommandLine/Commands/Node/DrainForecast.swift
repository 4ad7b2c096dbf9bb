internal import Codec
internal import HTTP
internal import Model

/// Says which allocations a drain would leave without a place.
struct DrainForecast {
  private let invocation: Invocation
  private let path: String
  private let nodeID: Identifier
  private var query: [String: String] = [:]

  init(_ invocation: Invocation, _ node: Node, _ spec: DrainSpec) {
    (self.invocation, path) = (invocation, "/v1/node/\(node.id)/drain/preview")
    nodeID = node.id
    if spec.ignoreSystemJobs { query["ignore_system"] = "true" }
    if spec.deadline == .zero { query["no_deadline"] = "true" }
  }

  /// Before a drain, which nothing here may hold up: Nomad has no preview, and one may fail.
  func warn() {
    var client: APIClient = invocation.client
    client.timeout = .seconds(15)
    do {
      guard let preview: DrainPreview = try client.optional(path, query) else { return }
      printWarnings(of: preview)
      if let text = text(of: preview) { invocation.terminal.printError("Warning: " + text + "\n") }
    } catch let error as APIError where error.status == .forbidden {
      // The drain needs the same right, and says so itself.
    } catch {
      invocation.terminal.printError("Could not check whether the allocations have a place elsewhere: \(error)")
    }
  }

  /// For `-dry-run`.
  /// - Returns: the exit status.
  func printAlone() throws -> Int32 {
    guard let preview: DrainPreview = try invocation.client.optional(path, query) else {
      throw CommandFailure("The servers cannot preview a drain: leave out -dry-run")
    }
    printWarnings(of: preview)
    let text: Printed? = text(of: preview)
    invocation.terminal.print(text ?? "No allocation would be left without a place")
    return text == nil ? 0 : 2
  }

  private func printWarnings(of preview: DrainPreview) {
    for warning in preview.warnings { invocation.terminal.printError("Warning: \(warning)") }
  }

  /// Nil if all is well.
  private func text(of preview: DrainPreview) -> Printed? {
    let count: Int = preview.stranded.count.addingReportingOverflow(preview.hidden).partialValue
    guard count > 0 else { return nil }
    var lines: [Printed] = ["\(count) \(count == 1 ? "allocation has" : "allocations have") nowhere to go"]
    let rows: [[String]] = preview.stranded.map {
      [
        invocation.has("verbose") ? $0.allocationID.description : $0.allocationID.short, $0.namespace, $0.name,
        $0.reason,
      ]
    }
    if !rows.isEmpty { lines.append(Table.columns(["ID", "Namespace", "Name", "Reason"], rows)) }
    if preview.hidden > 0 { lines.append("In namespaces that this token may not read: \(preview.hidden)") }
    return lines.joined(separator: "\n")
  }
}
