import Glibc
import Linux
import TestKit
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct RunbookTests {
  /// `Tests/Support/Runbooks/run.sh` plays the machines, and fails if a block is left that it has not run.
  @Test(arguments: ["tokens", "certificates"]) func everyRunbookWorksAsItIsWritten(with kind: String) async throws {
    let manual = try Manual(pages: ["docs/operate/runbooks.md"])
    try await Scratch.with { scratch in
      try Files.makeDirectories(scratch.folder + "/blocks")
      for section in manual.sections {
        for (index, block) in section.blocks.enumerated() {
          try scratch.write("blocks/\(section.title) \(index + 1)", block.joined(separator: "\n") + "\n")
        }
      }
      let script: String = """
        cd "$0" && unshare --net --pid --mount-proc --kill-child "$@"
        echo "the runbooks have ended"
        """
      let (pid, log) = try scratch.launch(
        "/bin/sh",
        [
          "-c", script, scratch.folder, Programs.packageFolder + "/Tests/Support/Runbooks/run.sh",
          Files.parent(of: try Programs.path("serai")), scratch.name, kind,
        ])
      // The namespaces end with `unshare`, which is in the shell's process group.
      scratch.atEnd { kill(-pid, SIGKILL) }
      let output: String = try await eventually("the runbooks end", within: 600, every: .milliseconds(200)) {
        let text: String = try Files.readText(log)
        return text.contains("the runbooks have ended") ? text : nil
      }
      try #require(output.contains("every runbook has worked"), "\(output.suffix(3000))")
    }
  }
}
