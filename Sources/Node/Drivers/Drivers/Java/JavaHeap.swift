/// The heap limit that the java driver adds to a task's options.
enum JavaHeap {
  /// Variables from which the launcher or the virtual machine takes more options.
  private static let variables: [String] = ["JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS=", "_JAVA_OPTIONS="]
  /// Options that decide the largest heap, or name a file that may.
  private static let maximumOptions: [String] = [
    "-Xmx", "-mx", "-XX:MaxHeapSize=", "-XX:MaxRAM", "-XX:MinRAM", "-XX:ErgoHeapSizeLimit=", "-XX:+AggressiveHeap",
    "-XX:InitialRAMFraction=", "-XX:VMOptionsFile=", "-XX:Flags=", "@",
  ]
  /// Options with a size that the largest heap must reach.
  private static let minimumOptions: [String] = [
    "-Xms", "-ms", "-XX:InitialHeapSize=", "-XX:MinHeapSize=", "-XX:SoftMaxHeapSize=",
  ]
  /// Options with the size of one generation, which the largest heap must exceed.
  private static let generationOptions: [String] = ["-Xmn", "-XX:NewSize=", "-XX:MaxNewSize=", "-XX:OldSize="]

  /// `-Xmx` for a job that sets no maximum: three quarters of the task's memory, at least 64 MiB less than all of it and
  /// never less than half; more where the job's other options need more. nil where the job decides.
  static func option(for limits: TaskLimits, options: [String], environment: [String]) -> String? {
    let memory = limits.memoryReservationBytes > 0 ? limits.memoryReservationBytes : limits.memoryBytes
    guard memory > 0 else { return nil }
    var megabytes = max(memory / 2, memory - max(memory / 4, 64 << 20)) >> 20
    for option in options + self.options(in: environment) {
      if value(of: option, among: maximumOptions) != nil { return nil }
      if let size = value(of: option, among: minimumOptions) {
        guard let least = self.megabytes(size) else { return nil }
        megabytes = max(megabytes, least)
      } else if let size = value(of: option, among: generationOptions) {
        guard let part = self.megabytes(size) else { return nil }
        if part >= megabytes { megabytes = part + part / 8 + 1 }
      } else if let text = value(of: option, among: ["-XX:InitialRAMPercentage="]) {
        guard let percent = Double(text), (0...100).contains(percent) else { return nil }
        megabytes = max(megabytes, Int((Double(limits.memoryBytes >> 20) * percent / 100).rounded(.up)))
      }
    }
    return "-Xmx\(megabytes)m"
  }

  private static func options(in environment: [String]) -> [String] {
    environment.compactMap { value(of: $0, among: variables) }.flatMap { text in
      text.split(whereSeparator: \.isWhitespace).map { word in String(word.filter { $0 != "\"" && $0 != "'" }) }
    }
  }

  /// What follows the first of `prefixes` that the text begins with.
  private static func value(of text: String, among prefixes: [String]) -> String? {
    prefixes.first { text.utf8.starts(with: $0.utf8) }.map {
      String(decoding: text.utf8.dropFirst($0.utf8.count), as: UTF8.self)
    }
  }

  /// A size such as `512m` in MiB, rounded up; nil for what is none, which the virtual machine reports itself.
  private static func megabytes(_ size: String) -> Int? {
    let shifts: [Character: Int] = ["k": 10, "m": 20, "g": 30, "t": 40]
    let text = size.lowercased()
    let shift = text.last.flatMap { shifts[$0] }
    guard let number = Int(shift == nil ? text[...] : text.dropLast()), number >= 0 else { return nil }
    let (bytes, overflow) = number.multipliedReportingOverflow(by: 1 << (shift ?? 0))
    return overflow ? nil : (bytes >> 20) + (bytes % (1 << 20) == 0 ? 0 : 1)
  }
}
