internal import Codec
internal import Glibc
internal import HCL

/// A configuration that can't be used, in words for the operator.
struct ConfigurationError: Error, CustomStringConvertible {
  let description: String
  init(_ description: String) { self.description = description }

  /// Runs `body`, and puts `context` before what it throws.
  static func wrapping<Value>(_ context: String, _ body: () throws -> Value) throws(ConfigurationError) -> Value {
    do { return try body() } catch { throw ConfigurationError("\(context): \(error)") }
  }
}

/// Reads configuration files and directories.
enum ConfigurationFiles {
  /// What every path says, later ones over earlier ones. A directory stands for its `.hcl` and `.json` files in order of
  /// their names.
  /// - Throws: `ConfigurationError` with every mistake of a file, each with its line and a caret.
  static func read(_ paths: [String]) throws(ConfigurationError) -> JSONObject {
    var result = JSONObject()
    for path in paths {
      for file in try files(at: path) { result = merged(result, with: try parse(file)) }
    }
    return result
  }

  /// The configuration in one text. JSON is told from HCL 1 by its first character, whatever the file is called.
  static func parse(_ source: SourceFile) throws(ConfigurationError) -> JSONObject {
    let parsed = BodyDecoder.decodeVersion1(source, schema: agentSchema)
    let (object, diagnostics) = (parsed.result, parsed.diagnostics)
    guard !diagnostics.hasErrors else {
      throw ConfigurationError(DiagnosticRenderer([source]).render(diagnostics.filter { $0.severity == .error }))
    }
    return object
  }

  private static func files(at path: String) throws(ConfigurationError) -> [SourceFile] {
    var status = stat()
    guard stat(path, &status) == 0 else {
      throw ConfigurationError("failed to read configuration \"\(path)\": \(reason(errno)): check the -config flag")
    }
    guard status.st_mode & S_IFMT == S_IFDIR else { return [SourceFile(name: path, bytes: try contents(path))] }
    let names = try entries(path).filter { $0.hasSuffix(".hcl") || $0.hasSuffix(".json") }.sorted()
    var found: [SourceFile] = []
    for name in names where !name.hasPrefix(".") && !name.hasSuffix("~") {
      let file = "\(path)/\(name)"
      found.append(SourceFile(name: file, bytes: try contents(file)))
    }
    return found
  }

  private static func entries(_ path: String) throws(ConfigurationError) -> [String] {
    guard let stream = opendir(path) else {
      throw ConfigurationError("failed to read configuration directory \"\(path)\": \(reason(errno))")
    }
    defer { closedir(stream) }
    var names: [String] = []
    while let entry = readdir(stream) {
      names.append(
        withUnsafePointer(to: &entry.pointee.d_name) {
          $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        })
    }
    return names
  }

  private static func contents(_ path: String) throws(ConfigurationError) -> [UInt8] {
    guard let file = fopen(path, "re") else {
      throw ConfigurationError("failed to read configuration file \"\(path)\": \(reason(errno))")
    }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 65536)
    while true {
      let count = fread(&buffer, 1, buffer.count, file)
      if count == 0 { break }
      bytes += buffer[..<count]
      if bytes.count > 16 << 20 { throw ConfigurationError("configuration file \"\(path)\" is larger than 16 MiB") }
    }
    return bytes
  }

  private static func reason(_ number: Int32) -> String { String(cString: strerror(number)) }
}
