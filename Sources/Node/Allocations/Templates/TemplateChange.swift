internal import Model

/// What is done to a task after its templates have changed (`change_mode`).
enum TemplateChange: Sendable, Equatable {
  case restart
  case signal(String)
  case script(ChangeScript)

  static let restartReason: String = "Template with change_mode restart re-rendered"

  /// Nil for `noop`.
  init?(_ template: Template) {
    switch template.changeMode ?? "restart" {
    case "restart": self = .restart
    case "signal":
      let name = template.changeSignal ?? "SIGHUP"
      self = .signal(SignalNames.all.first { $0.number == SignalNames.number(name) }?.name ?? name)
    case "script":
      guard let script = template.changeScript else { return nil }
      self = .script(script)
    default: return nil
    }
  }

  /// What templates that have changed together ask for: each signal and script once, or only a restart if any asks for one.
  static func merged(_ templates: [Template]) -> [TemplateChange] {
    var changes: [TemplateChange] = []
    for change in templates.compactMap({ TemplateChange($0) }) where !changes.contains(change) {
      changes.append(change)
    }
    return changes.contains(.restart) ? [.restart] : changes
  }
}
