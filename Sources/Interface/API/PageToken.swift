internal import BaseEncoding
internal import Codec
internal import HTTP
internal import State

/// A list's position as it travels in the `X-Nomad-NextToken` header. Names may hold anything, a header may not: control
/// characters, spaces and the percent sign are percent-encoded.
enum PageToken {
  static func encode(_ key: String) -> String {
    var token: String = ""
    for scalar in key.unicodeScalars {
      guard scalar.properties.generalCategory == .control || scalar == " " || scalar == "%" else {
        token.unicodeScalars.append(scalar)
        continue
      }
      for byte in scalar.utf8 { token += (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true) }
    }
    return token
  }

  /// A percent sign without two hexadecimal digits stands for itself.
  static func decode(_ token: String) -> String { PercentEscapes.decodeLeniently(token.utf8) }
}

extension Identifier: PageKey {
  /// What is no id stands after all.
  init(token: String) {
    self = IdentifierPrefix(token.cut(atFirst: ".")?.after ?? token)?.lower ?? Identifier(high: .max, low: .max)
  }
  var token: String { description }
}

extension Name: PageKey {
  init(token: String) { self.init(token) }
  var token: String { text }
}

extension JobKey: PageKey {
  /// The name of a namespace has no dot.
  init(token: String) { self = token.cut(atFirst: ".").map(JobKey.init) ?? JobKey(token, "") }
  var token: String { "\(namespace).\(id)" }
}

extension VariableKey: PageKey {
  init(token: String) { self = token.cut(atFirst: ".").map(VariableKey.init) ?? VariableKey(token, "") }
  var token: String { "\(namespace).\(path)" }
}

extension CreationKey: PageKey {
  /// A part that cannot be read counts as the lowest.
  init(token: String) {
    self.init(
      UInt64(token.split(separator: ".").first, in: 0...UInt64.max) ?? 0,
      Identifier(token.cut(atFirst: ".")?.after ?? token) ?? .none)
  }
  var token: String { "\(index).\(id)" }
}

extension JobChangeKey: PageKey {
  /// The index alone will do.
  init(token: String) {
    self.init(
      UInt64(token.split(separator: ".").first, in: 0...UInt64.max) ?? .max,
      JobKey(token: token.cut(atFirst: ".")?.after ?? ""))
  }
  var token: String { "\(index).\(job.token)" }
  var lastOfToken: JobChangeKey { job.namespace.isEmpty ? JobChangeKey(index, JobKey("~", "")) : self }
}
