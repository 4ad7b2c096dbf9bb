import Testing

@Suite struct ArgumentsTests {
  /// As libfaketime does, with which clocks are tried out: the standard library finds no arguments then.
  @Test func argumentsAreFoundWhereALibraryHasMovedTheEnvironment() async throws {
    try await Scratch.with { scratch in
      let library = try await scratch.library(
        "move",
        "#include <stdlib.h>\n__attribute__((constructor)) static void move(void) { setenv(\"MOVED\", \"1\", 1); }\n")
      let outcome = try await scratch.run(
        try Programs.path("serai"), ["version"], environment: ["LD_PRELOAD": library])
      #expect(outcome.output.hasPrefix("Serai v"), "\(outcome)")
    }
  }
}
