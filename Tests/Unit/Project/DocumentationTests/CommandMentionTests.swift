import Testing

@testable import CommandLine

/// What the manual's sentences tell people to type exists. Its blocks of commands are executed by IntegrationTests.
@Suite struct CommandMentionTests {
  /// The texts between single backticks, outside of blocks.
  private static func spans(_ text: String) -> [String] {
    var isBlock = false
    var prose = ""
    for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
      if line.hasPrefix("```") {
        isBlock.toggle()
      } else if !isBlock {
        prose += line + " "
      }
    }
    let parts = prose.split(separator: "`", omittingEmptySubsequences: false)
    return stride(from: 1, to: parts.count, by: 2).map { String(parts[$0]) }
  }

  /// The words of a span that is a command line; nil for other code.
  private static func words(_ span: String) -> [String]? {
    var words = span.split(separator: " ").map(String.init)
    let isWhole = words.first == "serai"
    if isWhole { words.removeFirst() }
    // The header of a configuration block.
    if span.hasPrefix("plugin \"") { return nil }
    // What other modules carry out has tests there.
    guard let first = words.first, !["agent", "config", "doctor"].contains(first), !span.contains("{"),
      !span.contains(" = ")
    else {
      return nil
    }
    guard isWhole || CommandRegistry.commands.contains(where: { $0.path.first == first && words.count > 1 }) else {
      return nil
    }
    return words
  }

  @Test func everyCommandOfASentenceIsOneAndHasItsFlags() throws {
    var count = 0
    for span in try Pages.written().map(Pages.text).flatMap(Self.spans) {
      guard let words = Self.words(span) else { continue }
      count += 1
      let path = Array(words.prefix { !$0.hasPrefix("-") })
      let isGroup = CommandRegistry.commands.contains { $0.path.count > path.count && $0.path.starts(with: path) }
      let command = Completion.command(for: path, among: CommandRegistry.commands)?.0
      #expect(isGroup || command != nil, "`\(span)`")
      guard let command else { continue }
      // A dash alone stands for standard input.
      for flag in words.filter({ $0.hasPrefix("-") && $0 != "-" }) {
        let name = flag.drop { $0 == "-" }.prefix { $0 != "=" }
        #expect(command.allFlags.contains { $0.name == name }, "`\(span)`: -\(name)")
      }
    }
    #expect(count > 15, "\(count) commands in sentences")
  }
}
