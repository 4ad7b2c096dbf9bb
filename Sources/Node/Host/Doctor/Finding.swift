public import Codec

/// The result of one check.
public struct Finding: Sendable, Equatable {
  /// How much it matters.
  public enum Severity: String, Sendable, CaseIterable {
    /// Nothing to do.
    case ok
    /// An optional feature is not available.
    case note
    /// The agent runs, but something is weaker than it could be or will fail later.
    case warning
    /// The agent, or a feature that most jobs use, does not work.
    case fault
  }

  /// What was checked, such as `cgroups`.
  public let check: String
  /// How much it matters.
  public let severity: Severity
  /// What was found.
  public let message: String
  /// What to do; empty when all is well.
  public let fix: String

  /// Nothing to do.
  public static func ok(_ check: String, _ message: String) -> Finding { Finding(.ok, check, message, fix: "") }

  /// A finding with its remedy.
  public init(_ severity: Severity, _ check: String, _ message: String, fix: String) {
    self.severity = severity
    self.check = check
    self.message = message
    self.fix = fix
  }
}

/// All findings of one run.
public struct Report: Sendable {
  private let findings: [Finding]

  /// The findings, in the order in which they are printed.
  public init(_ findings: [Finding]) { self.findings = findings }

  /// Whether the exit status is 1.
  public var hasFault: Bool { count(.fault) > 0 }

  private func count(_ severity: Finding.Severity) -> Int { findings.count { $0.severity == severity } }

  /// A line for each finding, its fix below it, and the totals.
  public var text: String {
    func padded(_ text: String, _ width: Int) -> String {
      text + String(repeating: " ", count: max(width - text.count, 0))
    }
    let width: Int = (findings.map(\.check.count).max() ?? 0) + 2
    let indent: String = "\n" + padded("", 9 + width)
    let lines: [String] = findings.map { finding in
      padded(finding.severity.rawValue, 9) + padded(finding.check, width)
        + finding.message.split(separator: "\n").joined(separator: indent)
        + (finding.fix.isEmpty ? "" : indent + "Fix: " + finding.fix)
    }
    return lines.joined(separator: "\n") + "\n\nFaults: \(count(.fault)), warnings: \(count(.warning))"
  }

  /// What `-json` prints.
  public var json: JSONValue {
    let entries: [JSONValue] = findings.map { finding in
      [
        "Check": .string(finding.check), "Status": .string(finding.severity.rawValue),
        "Message": .string(finding.message), "Fix": .string(finding.fix),
      ]
    }
    return [
      "Faults": .int(Int64(count(.fault))), "Warnings": .int(Int64(count(.warning))), "Findings": .array(entries),
    ]
  }
}
