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

  /// The pages whose sentences do not come from the programs.
  static func written() throws -> [String] {
    try ["README.md"] + all().filter { !["docs/reference/api.md", "docs/reference/cli.md"].contains($0) }
  }

  static func text(_ page: String) throws -> String { try Files.readText("\(root)/\(page)") }

  /// A file in this target's folder `Data`.
  static func data(_ name: String) throws -> String {
    try Files.readText("\(root)/Tests/Unit/Project/DocumentationTests/Data/\(name).txt")
  }

  /// The anchor that a heading gets.
  static func anchor(of heading: some StringProtocol) -> String {
    heading.drop { $0 == "#" || $0 == " " }.lowercased().replacing(" ", with: "-")
      .filter { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" }
  }
}
