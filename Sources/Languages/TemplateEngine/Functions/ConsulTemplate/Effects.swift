// Functions that do more than return a value.
extension FunctionSets {
  static func addEffects(_ table: inout FunctionTable) {
    table.add("writeToFile", Array(repeating: .string, count: 5), variadic: .string, result: .string) { call in
      func word(_ index: Int) -> String { String(decoding: call.text(index), as: UTF8.self) }
      guard call.arguments.count <= 6 else {
        throw FunctionFailure("expected a path, a user, a group, permissions, optional flags and the content")
      }
      guard let permissions = UInt32(word(3), radix: 8), permissions <= 0o7777 else {
        throw FunctionFailure("the permissions must be octal, such as \"0644\"")
      }
      let flags: [Substring] = call.arguments.count == 6 ? word(4).split { $0 == "," || $0 == " " } : []
      guard flags.allSatisfy({ $0 == "append" || $0 == "newline" }) else {
        throw FunctionFailure("the flags must be \"append\", \"newline\" or \"append,newline\"")
      }
      let bytes: [UInt8] = call.text(call.arguments.count - 1) + (flags.contains("newline") ? [.newline] : [])
      try call.rendering.charge(bytes: bytes.count)
      try call.rendering.host.write(
        TemplateFileWrite(
          path: word(0), user: word(1), group: word(2), permissions: permissions, appends: flags.contains("append"),
          bytes: bytes))
      return ""
    }
    table.add("plugin", variadic: .any) { _ in
      throw FunctionFailure("templates cannot run programs: use a prestart task")
    }
  }
}
