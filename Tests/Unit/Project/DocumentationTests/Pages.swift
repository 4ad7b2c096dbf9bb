import Linux

/// The manual's files, by their paths from the top of the repository.
enum Pages {
  static let root = "/" + #filePath.split(separator: "/").dropLast(5).joined(separator: "/")

  /// The pages that are not generated.
  static func written() throws -> [String] {
    let names = try FileDescriptor.open(root + "/docs", [.directory]).entries().map(\.name)
    return ["README.md"] + names.filter { $0.hasSuffix(".md") }.sorted().map { "docs/" + $0 }
  }

  static func text(_ page: String) throws -> String { try Files.readText("\(root)/\(page)") }
}
