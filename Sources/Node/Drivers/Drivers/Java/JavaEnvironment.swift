internal import Linux

/// Leads a task, and the commands that run in it, to the task's own Java runtime.
enum JavaEnvironment {
  /// Where the host's default `java` and its tools may be.
  private static let systemDirectories: Set<String> = [
    "/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin",
  ]

  /// Adds the runtime to `NAME=value` lines. The job's own JAVA_HOME stays, and so does what it has put first in PATH.
  static func adding(home: String, to environment: [String]) -> [String] {
    let prefix: String = "PATH="
    let lines: [String] = environment.map { line in
      line.hasPrefix(prefix) ? prefix + adding(home: home, toPath: line.dropFirst(prefix.count)) : line
    }
    return lines.contains { $0.hasPrefix("JAVA_HOME=") } ? lines : lines + ["JAVA_HOME=\(home)"]
  }

  private static func adding(home: String, toPath path: Substring) -> String {
    // Java 8 has jcmd and the other tools beside its runtime.
    let homes: [String] = home.hasSuffix("/jre") ? [home, Files.parent(of: home)] : [home]
    let tools: [String] = homes.map { $0 + "/bin" }.filter { !systemDirectories.contains($0) }

    var directories: [String] = path.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
    let position: Int = directories.firstIndex(where: systemDirectories.contains) ?? directories.endIndex
    directories.insert(contentsOf: tools, at: position)
    return directories.joined(separator: ":")
  }
}
