import Linux
import TestKit

/// The manual's files, by their paths from the top of the repository.
enum Pages {
  static let root = Programs.packageFolder
  static let index = "docs/README.md"

  /// The pages in a folder and below it.
  static func all(in folder: String = "docs") throws -> [String] {
    let names = try FileDescriptor.open("\(root)/\(folder)", [.directory]).entries().map(\.name)
    return try names.sorted().filter { !$0.hasPrefix(".") }.flatMap { name -> [String] in
      let path = "\(folder)/\(name)"
      if name.hasSuffix(".md") { return [path] }
      return Files.exists("\(root)/\(path)/.") ? try all(in: path) : []
    }
  }

  /// The pages that are not generated.
  static func written() throws -> [String] {
    try ["README.md"] + all().filter { !$0.hasPrefix("docs/reference/") || $0 == "docs/reference/limits.md" }
  }

  static func text(_ page: String) throws -> String { try Files.readText("\(root)/\(page)") }
}
