internal import Glibc
internal import Linux

/// Whether the tests may mount, make namespaces and change ids.
public let isRoot: Bool = geteuid() == 0

/// The programs of this package, where the build put them, or in the folder that `SERAI_PROGRAMS` names: a release build,
/// for what would take a debug build hours.
public enum Programs {
  /// The path of one of them.
  public static func path(_ name: String) throws -> String {
    if let folder = getenv("SERAI_PROGRAMS") { return "\(String(cString: folder))/\(name)" }
    var places: [String] = [Files.parent(of: try Files.readLink("/proc/self/exe") ?? "")]
    // `swift test` runs a helper of the toolchain; the bundle that it loads is named in its arguments.
    for argument in CommandLine.arguments where argument.contains("/") {
      places.append(Files.parent(of: argument.split(separator: "=").last.map(String.init) ?? argument))
    }
    guard let found = places.map({ "\($0)/\(name)" }).first(where: Files.exists) else {
      throw Failure("no \(name) beside the tests: looked into \(places.joined(separator: ", "))")
    }
    return found
  }

  /// The folder that holds Package.swift.
  public static let packageFolder: String = (0..<4).reduce(#filePath) { path, _ in Files.parent(of: path) }
}
