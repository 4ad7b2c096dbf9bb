import Linux

/// The pages of the manual that show commands: which commands it shows, under which heading, and what they are said to print.
struct Manual {
  /// A command and the lines that the manual shows below it.
  struct Shown {
    var command: String
    var output: [String]
  }

  /// A fenced code block.
  struct Block {
    /// The word after the opening fence.
    var language: String
    /// Whether the line above it is `<!-- Not run: REASON -->`.
    var isMarkedNotRun: Bool
    var lines: [String] = []

    /// The name under which the reader saves the block, from a comment in its first line.
    var fileName: String? {
      lines.first?.wholeMatch(of: #/(?:#|//) (\S+)/#).map { String($0.1) }
    }
  }

  /// What stands between two headings of the second level.
  struct Section {
    var title: String
    /// Lines, those of code blocks included.
    var lines: [String] = []

    /// The code blocks. A comment `<!-- The test runs: COMMAND -->` counts as a block with that command.
    var codeBlocks: [Block] {
      var all: [Block] = []
      var isInside = false
      for (above, line) in zip([""] + lines, lines) {
        if line.hasPrefix("```") {
          isInside.toggle()
          guard isInside else { continue }

          let isMarked = above.wholeMatch(of: /<!-- Not run: \S.* -->/) != nil
          all.append(Block(language: String(line.drop { $0 == "`" }), isMarkedNotRun: isMarked))
        } else if isInside {
          all[all.count - 1].lines.append(line)
        } else if line.hasPrefix("<!--"), let command = line.wholeMatch(of: /<!-- The test runs: (.+) -->/)?.1 {
          all.append(Block(language: "console", isMarkedNotRun: false, lines: ["$ \(command)"]))
        }
      }
      return all
    }

    /// The content of the code blocks.
    var blocks: [[String]] { codeBlocks.map(\.lines) }

    /// Commands of `serai` that code blocks show after a prompt, with their output.
    var shown: [Shown] { transcript(after: "$ serai ") }

    /// The commands that follow this prompt in code blocks, with their output.
    func transcript(after prompt: String) -> [Shown] {
      var all: [Shown] = []
      for block in codeBlocks where !block.isMarkedNotRun {
        var current: Shown?
        for line in block.lines {
          if line.hasPrefix(prompt) {
            if let current { all.append(current) }
            current = Shown(command: String(line.dropFirst(prompt.count)), output: [])
          } else if !line.isEmpty {
            current?.output.append(line)
          }
        }
        if let current { all.append(current) }
      }
      return all
    }

    /// What stands in backticks in the text, white space joined.
    var inline: [String] {
      var text = ""
      var isInside = false
      for line in lines {
        if line.hasPrefix("```") { isInside.toggle() } else if !isInside { text += line + "\n" }
      }
      let parts = text.split(separator: "`", omittingEmptySubsequences: false)
      return parts.indices.filter { $0 % 2 == 1 }.map { place in
        parts[place].split { $0 == " " || $0 == "\n" }.joined(separator: " ")
      }
    }

    /// Lines of code blocks that begin so, without what stands behind a `#`.
    func commands(beginning prefix: String) -> [String] {
      blocks.flatMap { $0 }.filter { $0.hasPrefix(prefix) }.map { line in
        let end = line.dropFirst(2).firstIndex(of: "#") ?? line.endIndex
        return line[..<end].split(separator: " ").joined(separator: " ")
      }
    }
  }

  var sections: [Section] = []

  init(pages: [String]) throws {
    for page in pages {
      read(try Files.readText("\(Programs.packageFolder)/\(page)"))
    }
  }

  private mutating func read(_ page: String) {
    var section = Section(title: "")
    for line in page.split(separator: "\n", omittingEmptySubsequences: false) {
      if line.hasPrefix("## ") {
        sections.append(section)
        section = Section(title: String(line.dropFirst(3)))
      } else {
        section.lines.append(String(line))
      }
    }
    sections.append(section)
  }

  func section(_ title: String) throws -> Section {
    guard let section = sections.first(where: { $0.title == title }) else {
      throw Failure("the manual has no section \"\(title)\"")
    }
    return section
  }

  /// The first shown line that is not in the real output, in order and but for what differs from run to run.
  static func missing(_ shown: [String], in output: String) -> String? {
    var rest = output.split(separator: "\n").map { shape(String($0)) }[...]
    for line in shown {
      let wanted = shape(line)
      guard let place = rest.firstIndex(of: wanted) else { return line }
      rest = rest[(place + 1)...]
    }
    return nil
  }

  /// Words; numbers, ids, times and names of days and months are all one.
  private static func shape(_ line: String) -> [String] {
    line.split(separator: " ").map { word in
      let bare = word.filter { $0 != "\"" && $0 != "," && $0 != ")" }
      let isID = bare.count == 8 && bare.allSatisfy(\.isHexDigit)
      let isDate = [
        "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep",
        "Oct", "Nov", "Dec",
      ].contains(bare)
      return isID || isDate || word.contains { $0.isNumber } ? "#" : String(word)
    }
  }
}
