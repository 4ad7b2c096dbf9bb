import SeededRandom

/// Makes random requests about the corners that mostly valid programs seldom reach: every function with arguments of every
/// kind, conversions of every value to every type, spellings of numbers and identifiers, templates within templates, trimming
/// in heredocs, grouping, null where a collection is expected, nested dynamic blocks.
package struct CornerGenerator {
  private var random: SeededGenerator

  /// The requests of a seed.
  package init(seed: UInt64) { random = SeededGenerator(seed: seed) }

  /// The next request, one line of JSON.
  package mutating func next() -> String {
    switch random.below(100) {
    case 0..<24: RequestGenerator.request("expr", anyCall())
    case 24..<38: RequestGenerator.request("expr", conversion())
    case 38..<46: RequestGenerator.request("expr", numberSpelling())
    case 46..<52: RequestGenerator.request("body", identifiers())
    case 52..<62: RequestGenerator.request("expr", "\"" + nestedTemplate(3) + "\"")
    case 62..<68: RequestGenerator.request("template", markup(3))
    case 68..<76: RequestGenerator.request("expr", heredoc())
    case 76..<84: RequestGenerator.request("expr", forExpression(2))
    case 84..<90: RequestGenerator.request("expr", nullWalk())
    case 90..<95: RequestGenerator.request("dynamic", dynamicBody())
    default: RequestGenerator.request("tokens", random.chance(50) ? heredoc() : "\"" + nestedTemplate(2) + "\"")
    }
  }

  // MARK: Values of every kind

  private static let values = [
    "s", "n", "b", "l", "m", "o", "t", "z", "e", "objs", "u", "null", "true", "false", "0", "-1", "1.5", "1e30", "\"\"",
    "\"a\"", "\"12\"", "\"-0.5\"", "\"true\"", "\"1e3\"", "[]", "{}", "[null]", "[1, \"a\"]", "[[1], [\"b\"]]",
    "{a = null}",
    "[{a = 1}, {b = 2}]", "convert([\"b\", \"a\"], set(string))", "convert([1, 2, 2], set(number))",
    "convert({a = 1}, map(number))", "convert(null, string)", "convert(null, list(string))",
    "convert([], list(number))",
    "[1, 2, 3][*]", "\"日本語\"", "\"e\\u0301\"", "\"🇦🇹\"", "\" x \"", "\"a\\nb\\n\"", "\"2024-02-29T12:00:00Z\"", "\"1h\"",
    "\"10.0.0.0/8\"", "\"{\\\"a\\\": [1, null]}\"",
  ]

  private static let functions = [
    "abs", "ceil", "chomp", "chunklist", "coalesce", "coalescelist", "compact", "concat", "contains", "csvdecode",
    "distinct",
    "element", "flatten", "floor", "format", "formatdate", "formatlist", "indent", "index", "join", "jsondecode",
    "jsonencode",
    "keys", "length", "log", "lookup", "lower", "max", "merge", "min", "parseint", "pow", "range", "reverse", "replace",
    "regex_replace", "setintersection", "setproduct", "setunion", "signum", "slice", "sort", "split", "strlen",
    "strrev",
    "substr", "timeadd", "title", "trim", "trimprefix", "trimspace", "trimsuffix", "upper", "values", "zipmap", "try",
    "can",
    "base64encode", "base64decode", "urlencode", "md5", "sha1", "sha256", "sha512", "cidrhost", "cidrnetmask",
    "cidrsubnet",
    "uuidv5", "yamlencode", "nosuchfunction",
  ]

  private mutating func value() -> String { random.pick(Self.values) }

  private mutating func anyCall() -> String {
    let arguments = (0..<random.below(4)).map { _ in value() }
    return
      "\(random.pick(Self.functions))(\(arguments.joined(separator: ", "))\(random.chance(8) && !arguments.isEmpty ? "..." : ""))"
  }

  private mutating func type(_ depth: Int) -> String {
    if depth == 0 || random.chance(45) { return random.pick(["string", "number", "bool", "any"]) }
    switch random.below(5) {
    case 0: return "list(\(type(depth - 1)))"
    case 1: return "set(\(type(depth - 1)))"
    case 2: return "map(\(type(depth - 1)))"
    case 3: return "tuple([\((0..<random.below(3)).map { _ in type(depth - 1) }.joined(separator: ", "))])"
    default: return "object({a = \(type(depth - 1))\(random.chance(40) ? ", b = \(type(depth - 1))" : "")})"
    }
  }

  private mutating func conversion() -> String {
    let inner = random.chance(25) ? "convert(\(value()), \(type(2)))" : value()
    return "convert(\(inner), \(type(2)))"
  }

  // MARK: Spellings

  private mutating func digits(_ most: Int) -> String {
    String((0..<(1 + random.below(most))).map { _ in random.pick(Array("0123456789")) })
  }

  private mutating func numberSpelling() -> String {
    let exponent = random.pick([
      "", "", "e\(digits(2))", "E\(digits(2))", "e+\(digits(2))", "e-\(digits(2))", "e", "e+",
    ])
    let fraction = random.pick(["", "", ".\(digits(12))", ".", ".\(digits(40))"])
    let whole = random.pick([digits(3), digits(20), digits(60), "0", "00\(digits(2))", ""])
    let number = random.pick([
      "\(whole)\(fraction)\(exponent)", "0x\(digits(2))", "1_\(digits(3))", "1\(fraction)\(exponent)",
    ])
    return random.pick([
      number, "-\(number)", "- \(number)", "\(number) + 0.1", "\"${\(number)}\"", "\(number) == \(digits(3))",
      "\(number) % 7", "floor(\(number))", "format(\"%v %g %d\", \(number), \(number), floor(\(number)))",
      "jsonencode(\(number))", "[1, 2, 3][\(number)]", "l.\(whole)", "\(number) / 3", "convert(\"\(number)\", number)",
    ])
  }

  private mutating func identifier() -> String {
    random.pick([
      "a", "é", "日本", "a-b", "a_b", "_a", "-a", "a1", "1a", "ℵ", "ñandú", "a\u{301}", "٣", "a٣", "Ⅷ", "ⅸx", "a·b", "🇦🇹",
      "for",
      "in", "if", "null", "true", "a.b", "a--", "ａ", "\u{200D}x", "x\u{200D}",
    ])
  }

  private mutating func identifiers() -> String {
    let (a, b) = (identifier(), identifier())
    return random.pick([
      "\(a) = 1\n", "\(a) \"\(b)\" {\n}\n", "\(a) \(b) {\n  \(b) = 1\n}\n", "x = {\(a) = 1, \(b) = 2}\n",
      "x = [for \(a) in l : \(a)]\n", "x = {for \(a), \(b) in m : \(b) => \(a)...}\n", "x = o.\(a)\n", "x = \(a)\n",
      "x = \(a)(\(b))\n", "x = \"${\(a)}\"\n", "\(a) {\n  \(a) = \(b)\n  \(a) = 2\n}\n", "\(a) { \(b) = 1 }\n",
      "x = \(a)::\(b)(1)\n",
    ])
  }

  // MARK: Templates

  private mutating func plain() -> String {
    random.pick([
      "", "a", " ", "  b ", "é", "$", "%", "$$", "%%", "$${x}", "%%{x}", "{", "}", "~", "\\n", "\\t", "\\u00e9",
    ])
  }

  private mutating func tilde() -> String { random.chance(30) ? "~" : "" }

  /// For a quoted text.
  private mutating func nestedTemplate(_ depth: Int) -> String {
    var text = ""
    for _ in 0...random.below(3) {
      guard depth > 0 else {
        text += plain()
        continue
      }
      switch random.below(7) {
      case 0: text += "${\(tilde())\"\(nestedTemplate(depth - 1))\"\(tilde())}"
      case 1: text += "${\(tilde()) \(value()) \(tilde())}"
      case 2:
        text +=
          "%{\(tilde()) if \(random.pick(["true", "false", "b", "z", "s", "\"true\""])) \(tilde())}\(nestedTemplate(depth - 1))"
          + (random.chance(60) ? "%{\(tilde()) else \(tilde())}\(nestedTemplate(depth - 1))" : "")
          + "%{\(tilde()) endif \(tilde())}"
      case 3:
        text +=
          "%{\(tilde()) for \(random.pick(["x", "k, x"])) in \(random.pick(["l", "m", "t", "e", "z", "s", "[[1, 2], [3]]"])) \(tilde())}"
          + "${x}\(nestedTemplate(depth - 1))%{\(tilde()) endfor \(tilde())}"
      case 4: text += "${[for x in l : \"\(nestedTemplate(depth - 1))\"][0]}"
      default: text += plain()
      }
    }
    return text
  }

  /// For a template by itself: with line breaks, which trimming is about.
  private mutating func markup(_ depth: Int) -> String {
    nestedTemplate(depth).replacingEscapes() + random.pick(["", "\n", "\n  ", " \t\n\n"])
      + nestedTemplate(1).replacingEscapes()
  }

  private mutating func heredoc() -> String {
    var lines: [String] = []
    for _ in 0..<random.below(6) {
      let indent = random.pick(["", "", " ", "  ", "    ", "\t", " \t", "      "])
      let content = random.pick([
        "", "x", "${~ n ~}", "${n}", "%{ if b ~}", "%{~ if b }", "%{~ else ~}", "%{ endif ~}", "%{~ endif }",
        "%{ for x in l ~}", "${x}", "%{ endfor ~}", "%{~ endfor }", "a ${~ \"q\" } b", "EOT x", "\\n $${a} %%{b}",
        "${<<-IN\n  inner\n IN\n}", "%{ if b ~}y%{ else ~} n %{~ endif }", "é日本",
      ])
      lines.append(indent + content + random.pick(["\n", "\n", "\n", " \n", "\r\n"]))
    }
    let marker = random.pick(["EOT", "EOT", "E_1", "é"])
    let flush = random.chance(65) ? "-" : ""
    let text = "<<\(flush)\(marker)\n\(lines.joined())\(random.pick(["", "  ", "\t"]))\(marker)\n"
    return random.pick([text, text, text, "upper(\(text))", "[\(text)]", "{a = \(text)}"])
  }

  // MARK: For, splat, null

  private mutating func source() -> String {
    random.pick([
      "l", "m", "o", "t", "z", "e", "objs", "s", "n", "{}",
      "[{k = \"a\", v = 1}, {k = \"a\", v = 2}, {k = \"b\", v = 3}]",
      "convert([\"b\", \"a\"], set(string))", "[null, 1]", "[[1, 2], [], [3]]", "convert(null, list(string))",
    ])
  }

  private mutating func forExpression(_ depth: Int) -> String {
    let head = random.pick(["x", "k, x", "x, x", "n", "k, l"])
    let body =
      depth > 0 && random.chance(35)
      ? forExpression(depth - 1) : random.pick(["x", "x.v", "[x]", "\"${x}\"", "k", "n", "upper(x)", "x == null", "l"])
    let condition =
      random.chance(35) ? " if \(random.pick(["true", "x != null", "can(x.k)", "b", "\"true\"", "n", "z", "k"]))" : ""
    if random.chance(45) { return "[for \(head) in \(source()) : \(body)\(random.chance(6) ? "..." : "")\(condition)]" }
    let key = random.pick(["x", "x.k", "k", "\"${x}\"", "\"c\"", "n", "z", "[x]", "b"])
    return "{for \(head) in \(source()) : \(key) => \(body)\(random.chance(55) ? "..." : "")\(condition)}"
  }

  private mutating func nullWalk() -> String {
    let base = random.pick([
      "z", "null", "convert(null, list(string))", "convert(null, object({a = string}))", "[null]", "o", "objs",
      "{a = null}", "convert(null, map(number))", "convert(null, set(string))", "(null)", "t", "s", "e",
    ])
    let step = random.pick([
      "[*]", ".*", ".a", "[0]", "[\"a\"]", "[*].a", ".*.a", "[*][0]", ".*[0]", "[*][*]", "[*].a[*].b", "[null]", "[z]",
      "[*].0",
      ".*.0.a", "[b]", "[\"0\"]", "[1.5]",
    ])
    return random.pick([
      base + step, "length(\(base + step))", "\(base) == \(value())", "\(base) ? 1 : 2", "b ? \(base) : \(value())",
      "\(base) + 1", "!\(base)", "-\(base)", "\"${\(base)}\"", "\(base) && b", "[\(base)...]", "max(\(base)...)",
      "try(\(base + step), \"else\")", "\(value()) == \(value())", "b ? \(value()) : \(value())",
      "\(value()) \(random.pick(["<", ">="])) \(value())",
    ])
  }

  // MARK: Dynamic blocks

  private mutating func dynamicBody() -> String {
    let each = random.pick([
      "l", "m", "t", "e", "objs", "z", "s", "n", "{x = 1}", "convert([\"b\", \"a\"], set(string))", "[[1], [2]]",
    ])
    let iterator = random.pick(["", "", "  iterator = it\n", "  iterator = \"it\"\n", "  iterator = it.x\n"])
    let name = iterator.hasPrefix("  iterator = it\n") ? "it" : "blk"
    let content = random.pick([
      "    v = \(name).value\n    k = \(name).key\n", "    v = \(name).value.id\n",
      "    v = [for x in [\(name).value] : x]\n",
      "    v = upper(\"${\(name).key}\")\n", "", "    v = nope\n",
    ])
    // No labels: the oracle looks for blocks without any.
    let extra = random.pick(["", "", "", "  other = 1\n"])
    var text = "dynamic \"blk\" {\n  for_each = \(each)\n\(iterator)\(extra)  content {\n\(content)  }\n}\n"
    if random.chance(20) { text += "blk {\n  v = 1\n}\n" }
    if random.chance(10) { text = text.replacing("content {", with: "content \"l\" {") }
    if random.chance(10) { text = text.replacing("for_each", with: "foreach") }
    return text
  }
}

extension String {
  /// Escapes are for quoted texts; elsewhere the character itself stands.
  fileprivate func replacingEscapes() -> String {
    replacing("\\n", with: "\n").replacing("\\t", with: "\t").replacing("\\u00e9", with: "é")
  }
}
