/// Writes a definition back as text: default delimiters, single spaces, no comments and no trim markers.
struct CanonicalText {
  private let source: SourceText
  private(set) var bytes: [UInt8] = []

  init(_ definition: Definition) {
    source = definition.source
    write(definition.body)
  }

  private mutating func write(_ statements: [Statement]) {
    for statement in statements {
      switch statement.kind {
      case .text(let span): bytes += source.bytes[span]
      case .action(let pipeline): action("", pipeline)
      case .jump(let jump): action(ByteString(jump.rawValue))
      case .include(let name, let data): action("template " + Quoting.quoted(name), data)
      case .loop(let clause, let otherwise): write("range", [clause], otherwise)
      case .choice(let clauses, let movesDot, let otherwise): write(movesDot ? "with" : "if", clauses, otherwise)
      }
    }
  }

  /// Writes `else if` in its long form, as an `if` inside the `else`.
  private mutating func write(_ keyword: ByteString, _ clauses: [Clause], _ otherwise: [Statement]?) {
    for (index, clause) in clauses.enumerated() {
      if index > 0 { action("else") }
      action(keyword, clause.head)
      write(clause.body)
    }
    if let otherwise {
      action("else")
      write(otherwise)
    }
    for _ in clauses { action("end") }
  }

  private mutating func action(_ words: ByteString, _ pipeline: Pipeline? = nil) {
    bytes += Array("{{".utf8) + words.bytes
    if let pipeline {
      if !words.isEmpty { bytes.append(.space) }
      write(pipeline)
    }
    bytes += "}}".utf8
  }

  private mutating func write(_ pipeline: Pipeline) {
    bytes += pipeline.targets.map(\.name.bytes).joined(separator: ", ".utf8)
    if !pipeline.targets.isEmpty { bytes += (pipeline.declares ? " := " : " = ").utf8 }
    for (index, stage) in pipeline.stages.enumerated() {
      if index > 0 { bytes += " | ".utf8 }
      write(stage.head)
      for argument in stage.arguments {
        bytes.append(.space)
        write(argument)
      }
    }
  }

  private mutating func write(_ term: Term) {
    guard case .group(let inner) = term.root else { return bytes += source.bytes[term.span] }
    bytes += "(".utf8
    write(inner)
    bytes += ")".utf8
    for name in term.path { bytes += ("." + name).bytes }
  }
}
