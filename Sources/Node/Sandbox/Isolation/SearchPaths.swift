extension Sandbox {
  /// Appends `searchPaths` to the command's variables. What the job or the image lists is searched first.
  mutating func applySearchPaths() {
    for entry in searchPaths {
      guard let equals = entry.utf8.firstIndex(of: UInt8(ascii: "=")) else { continue }
      let name: Substring.UTF8View = entry.utf8[...equals]
      let directory = String(decoding: entry.utf8.dropFirst(name.count), as: UTF8.self)
      guard let index = command.environment.firstIndex(where: { $0.utf8.starts(with: name) }) else {
        command.environment.append(name.elementsEqual("PATH=".utf8) ? "PATH=\(Child.defaultPath):\(directory)" : entry)
        continue
      }
      let listed = command.environment[index].utf8.dropFirst(name.count).split(separator: UInt8(ascii: ":"))
      if listed.contains(where: { $0.elementsEqual(directory.utf8) }) { continue }
      // An empty element would stand for the working directory.
      command.environment[index] = listed.isEmpty ? entry : "\(command.environment[index]):\(directory)"
    }
  }
}
