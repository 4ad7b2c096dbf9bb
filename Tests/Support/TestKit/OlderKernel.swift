internal import Linux

/// Tests/Support/OlderKernel: runs a command with the calls refused that an older Linux lacks.
public enum OlderKernel {
  /// Builds the program in a folder.
  ///
  /// - Parameter version: "5.10" or "5.15".
  /// - Returns: the words that go before the command.
  public static func launcher(_ version: String, in folder: String) throws -> [String] {
    let program: String = folder + "/older-kernel"
    let source: String = Programs.packageFolder + "/Tests/Support/OlderKernel/older-kernel.c"
    let result: ProgramResult = try SpawnRequest(
      path: "/usr/bin/cc", arguments: ["cc", "-o", program, source], environment: ["PATH=/usr/bin:/bin"]
    ).run(timeout: .seconds(300))
    guard result.status.exitCode == 0 else { throw Failure(String(decoding: result.errors, as: UTF8.self)) }
    return [program, version]
  }
}
