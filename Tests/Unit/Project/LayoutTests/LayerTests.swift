import Linux
import TestKit
import Testing

/// Holds every import line of the sources against the lists in Package.swift and the layers in Sources/README.md.
@Suite struct LayerTests {
  let sources = sourcesFolder()

  @Test func everyImportIsListedInThePackage() throws {
    let rows = try layerTable()
    let folders = moduleFolders()
    #expect(rows.count > 15)
    for (module, row) in rows.sorted(by: { $0.key < $1.key }) {
      let files = swiftFiles(under: folders[module] ?? "")
      #expect(!files.isEmpty, "\(module) has a row and no sources")
      for file in files {
        for imported in importedModules(of: try contents(of: file)) {
          #expect(row.mayImport(imported), "\(file) imports \(imported): not in \(module)'s list in Package.swift")
        }
      }
    }
  }

  @Test func thePackageListsNothingThatAModuleDoesNotImport() throws {
    let folders = moduleFolders()
    for (module, row) in try layerTable() {
      let imports = try swiftFiles(under: folders[module] ?? "").flatMap { importedModules(of: try contents(of: $0)) }
      let unused = row.allowed.subtracting(imports).sorted()
      #expect(unused.isEmpty, "\(module) does not import \(unused): remove that from its list in Package.swift")
    }
  }

  @Test func everyRowStandsUnderTheHeadingOfItsFolder() throws {
    let folders = moduleFolders()
    for (module, row) in try layerTable() where module != "CNIPlugins" {
      #expect(folders[module] == "\(sources)/\(row.group)/\(module)", "\(module)'s row stands under \(row.group)")
    }
  }

  @Test func theCoresImportNothingThatDoesInputOrOutput() throws {
    let rows = try layerTable()
    let cores = folders(under: sources + "/Core")
    #expect(cores.contains("Raft"))
    for core in cores {
      let impure = impureImports(of: core, in: rows)
      #expect(impure.isEmpty, "\(core) depends on \(impure): do the I/O in a shell, and pass its result in")
    }
    // The C library has I/O too. These files take only arithmetic and constants from it.
    let arithmetic: Set = ["Packets.swift", "Suspicion.swift", "SignalNames.swift", "FitScore.swift"]
    for file in swiftFiles(under: sources + "/Core") {
      var forbidden: Set = ["Glibc", "FoundationEssentials"]
      if arithmetic.contains(where: { file.hasSuffix("/" + $0) }) { forbidden.remove("Glibc") }
      let found = forbidden.intersection(importedModules(of: try contents(of: file)))
      #expect(found.isEmpty, "\(file) imports \(found), which can do I/O")
    }
  }

  @Test func inputOrOutputBelowACoreIsNoticed() throws {
    var rows = try layerTable()
    rows["Cron"]?.allowed.insert("Linux")
    #expect(impureImports(of: "State", in: rows) == ["Linux"])
  }

  @Test func importsGoDownTheLayersOrSideways() throws {
    let rows = try layerTable()
    for (module, row) in rows {
      for other in row.allowed {
        guard let below = rows[other] else { continue }
        #expect(below.layer <= row.layer, "\(module) (layer \(row.layer)) lists \(other) of layer \(below.layer)")
      }
    }
  }

  @Test func everyFolderUnderSourcesHasARow() throws {
    let rows = try layerTable()
    let executables: Set = ["serai", "serai-supervisor", "serai-device-nvidia", "serai-proxy"]
    for (module, folder) in moduleFolders() where !executables.contains(module) {
      #expect(rows[module] != nil, "\(folder) has no row in Sources/README.md")
    }
  }

  @Test func thePluginProgramImportsOnlyThePlugins() throws {
    let root = sources + "/../cni-plugins"
    #expect(folders(under: root) == ["Plugins", "serai-cni"])
    let imports = try swiftFiles(under: root + "/serai-cni").flatMap { importedModules(of: try contents(of: $0)) }
    #expect(Set(imports) == ["CNIPlugins", "Glibc"])
  }

  /// A check that cannot fail proves nothing: the same functions must reject a file that breaks the rule.
  @Test func aBrokenLayerIsNoticed() throws {
    let rows = try layerTable()
    let row = try #require(rows["Codec"])
    let imports = importedModules(of: "internal import Server\n@testable import Model\npublic import struct HTTP.URL\n")
    #expect(imports == ["Server", "Model", "HTTP"])
    #expect(imports.allSatisfy { !row.mayImport($0) })
    #expect(!row.mayImport("Foundation") && !row.mayImport("FoundationEssentials") && row.mayImport("Glibc"))
  }
}

/// One row of the table.
struct LayerRow {
  /// The headings that the row stands under, such as `Core` or `Node/Sandbox`.
  var group: String
  var layer: Int
  var allowed: Set<String>
  /// Modules that must link without Foundation.
  var glibcOnly: Bool

  func mayImport(_ module: String) -> Bool {
    if ["Glibc", "Locks", "Synchronization", "_Builtin_float"].contains(module) { return true }
    if module == "FoundationEssentials" { return !glibcOnly }
    return allowed.contains(module)
  }
}

/// The rows of Sources/README.md, each with its module's list from Package.swift.
func layerTable() throws -> [String: LayerRow] {
  let lists = try importLists()
  let glibcOnly = needed(by: "serai-supervisor", in: lists).union(needed(by: "serai-cni", in: lists))
  var rows: [String: LayerRow] = [:]
  var group = ""
  var wing = ""
  for line in try contents(of: sourcesFolder() + "/README.md").split(separator: "\n") {
    if line.hasPrefix("## ") {
      group = String(line.dropFirst(3))
      wing = ""
    }
    if line.hasPrefix("### ") { wing = "/" + line.dropFirst(4) }
    let cells = line.split(separator: "|").map { trimmed($0) }
    guard cells.count == 3, let layer = Int(cells[0]) else { continue }
    let module = cells[1].filter { $0 != "`" }
    let allowed = try #require(lists[module], "\(module) is not in Package.swift")
    rows[module] = LayerRow(group: group + wing, layer: layer, allowed: allowed, glibcOnly: glibcOnly.contains(module))
  }
  return rows
}

/// What Package.swift lets each module and program import.
private func importLists() throws -> [String: Set<String>] {
  let declaration = /(?:module|program)\(\s*"(?:\w+\/)*([\w-]+)"(?:,\s*\[([^\]]*)\])?/
  var lists: [String: Set<String>] = [:]
  for found in try contents(of: Programs.packageFolder + "/Package.swift").matches(of: declaration) {
    lists[String(found.1)] = Set((found.2 ?? "").matches(of: /\w+/).map { String($0.0) })
  }
  return lists
}

private func needed(by module: String, in lists: [String: Set<String>]) -> Set<String> {
  (lists[module] ?? []).reduce(into: [module]) { $0.formUnion(needed(by: $1, in: lists)) }
}

/// What a module depends on, directly or not, that is neither a core nor known only to compute.
func impureImports(of module: String, in rows: [String: LayerRow]) -> Set<String> {
  let pure: Set = [
    "BaseEncoding", "Codec", "Cron", "Digests", "FilterExpression", "HCL", "Jobspec", "RegularExpression", "YAML",
  ]
  // These two hand bytes in memory to a C library.
  let shims = ["Digests": ["CGnuTLS", "CCrypt"], "YAML": ["CYAML"]]
  return (rows[module]?.allowed ?? []).subtracting(shims[module] ?? []).reduce(into: []) { found, other in
    found.formUnion(pure.contains(other) || rows[other]?.group == "Core" ? impureImports(of: other, in: rows) : [other])
  }
}

/// The modules named by import lines, in order; comments and strings that merely mention imports do not count.
func importedModules(of source: String) -> [String] {
  let kinds: Set = ["struct", "class", "enum", "protocol", "func", "var", "let", "typealias"]
  let modifiers: Set = [
    "public", "internal", "package", "private", "fileprivate", "@testable", "@preconcurrency", "@_exported",
  ]
  var modules: [String] = []
  for line in source.split(separator: "\n") {
    var words = line.split(separator: " ").map(String.init)
    while let first = words.first, modifiers.contains(first) { words.removeFirst() }
    guard words.first == "import" else { continue }
    words.removeFirst()
    if let kind = words.first, kinds.contains(kind) { words.removeFirst() }
    if let path = words.first, let module = path.split(separator: ".").first { modules.append(String(module)) }
  }
  return modules
}

func sourcesFolder() -> String { Programs.packageFolder + "/Sources" }

/// The folder of each module and program, by its name.
func moduleFolders() -> [String: String] {
  let sources = sourcesFolder()
  var found = ["CNIPlugins": sources + "/../cni-plugins/Plugins"]
  let wings = folders(under: sources + "/Node").map { "Node/" + $0 }
  for group in folders(under: sources).filter({ $0 != "Node" }) + wings {
    for module in folders(under: "\(sources)/\(group)") { found[module] = "\(sources)/\(group)/\(module)" }
  }
  return found
}

func trimmed(_ text: some StringProtocol) -> String {
  var part = Substring(text)
  while part.first == " " { part.removeFirst() }
  while part.last == " " { part.removeLast() }
  return String(part)
}

func contents(of path: String) throws -> String { try Files.readText(path) }

func entries(of folder: String) -> [(name: String, isFolder: Bool)] {
  ((try? fileNames(in: folder)) ?? []).filter { !$0.hasPrefix(".") }.map { ($0, Files.exists("\(folder)/\($0)/.")) }
}

func folders(under folder: String) -> [String] { entries(of: folder).filter(\.isFolder).map(\.name) }

func swiftFiles(under folder: String) -> [String] {
  entries(of: folder).flatMap { entry in
    let path = folder + "/" + entry.name
    if entry.isFolder { return swiftFiles(under: path) }
    return entry.name.hasSuffix(".swift") ? [path] : []
  }
}
