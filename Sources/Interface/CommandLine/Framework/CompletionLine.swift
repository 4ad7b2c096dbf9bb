internal import Linux

/// The line in a user's shell files that loads the completion: `-autocomplete-install` writes it there, and
/// `-autocomplete-uninstall` takes it out again.
enum CompletionLine {
  private static let files = [(shell: "bash", name: ".bashrc"), (shell: "zsh", name: ".zshrc")]

  private static func bytes(for shell: String) -> [UInt8] {
    Array("command -v \(Help.program) >/dev/null && source <(\(Help.program) completion \(shell))".utf8)
  }

  /// Sees to it that each of the files that exist has the line, or that none has.
  /// - Returns: the files that had to be changed.
  static func set(_ isWanted: Bool, home: String) throws(CommandFailure) -> [String] {
    let present = files.map { (shell: $0.shell, path: "\(home)/\($0.name)") }.filter { LocalFile.exists($0.path) }
    guard !present.isEmpty else {
      let names = files.map(\.name).joined(separator: " or ")
      throw CommandFailure("There is no \(names) in \"\(home)\"; see `\(Help.program) completion -help`")
    }
    var changed: [String] = []
    for (shell, path) in present {
      let line = bytes(for: shell)
      let before = try LocalFile.read(path)
      let lines = before.split(separator: 0x0A, omittingEmptySubsequences: false)
      if lines.contains(where: { $0.elementsEqual(line) }) == isWanted { continue }
      do throws(SystemError) {
        // Written in place: such a file is often a link to one that is kept elsewhere.
        if isWanted {
          let end: [UInt8] = before.isEmpty || before.last == 0x0A ? [] : [0x0A]
          try FileDescriptor.open(path, [.writeOnly, .append]).writeAll(end + line + [0x0A])
        } else {
          let rest = Array(lines.filter { !$0.elementsEqual(line) }.joined(separator: [0x0A]))
          try FileDescriptor.open(path, [.writeOnly, .truncate]).writeAll(rest)
        }
      } catch {
        throw CommandFailure("Error writing \(path): \(error)")
      }
      changed.append(path)
    }
    return changed
  }
}
