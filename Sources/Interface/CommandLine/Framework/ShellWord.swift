/// Text as one word of a shell command that is printed for the user; quoted only where it must be.
func shellWord(_ text: String) -> String {
  let isPlain: Bool = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/-_.:".contains($0)) }
  return isPlain && !text.isEmpty ? text : "'" + text.replacing("'", with: "'\\''") + "'"
}
