import Codec
import Glibc
import HTTP
import Linux
import Simulation
import Synchronization
import Testing

/// Clients that set, swap and read variables through whatever server, and write down what they asked and were told.
final class RegisterClients: Sendable {
  private struct Record: Sendable {
    var register: String
    var process: Int
    var call: History.Call
  }

  private struct Contents {
    var records: [Record] = []
    /// The variable's index at which each value was seen: values are never used twice.
    var indexes: [UInt64: UInt64] = [0: 0]
    var values: [String: UInt64] = [:]
    var nextValue: UInt64 = 1
    var lastWrite: Int64 = 0
    var longestGap: Int64 = 0
    var isDone = false
  }

  private let servers: [Agent]
  private let contents = Mutex(Contents())
  private let began = Clock.monotonicNanoseconds

  init(_ servers: [Agent]) {
    self.servers = servers
    contents.withLock { $0.lastWrite = began }
  }

  /// Runs `count` clients until `stop`.
  private func run(_ count: Int) async {
    await withTaskGroup(of: Void.self) { group in
      for process in 0..<count {
        group.addTask {
          while !self.contents.withLock({ $0.isDone }) { await self.act(process) }
        }
      }
    }
  }

  private func stop() { contents.withLock { $0.isDone = true } }

  /// Runs six clients while something is done to the servers, and requires that what they were told could have happened.
  func requireLinearizable(during body: () async throws -> Void) async throws {
    async let running: Void = run(6)
    do {
      defer { stop() }
      try await body()
    }
    await running
    for server in servers { try await server.waitUntilHealthy() }
    await readAll()
    let verdict = check()
    try #require(verdict.violated.isEmpty, "not linearizable: \(verdict.violated)\n\(lines)")
    try #require(verdict.undecided.isEmpty, "not decided: \(verdict.undecided)")
  }

  /// Waits until so many more writes are acknowledged.
  func waitForWrites(_ count: Int) async throws {
    let before = acknowledged
    try await until("writes go through", orSay: { ServerGroup(self.servers).logs }) {
      self.acknowledged >= before + count
    }
  }

  /// Writes that were acknowledged.
  var acknowledged: Int {
    contents.withLock { $0.records.count { $0.call.operation != .read && $0.call.ended != nil } }
  }

  /// The longest time without an acknowledged write, in nanoseconds.
  var longestGap: Int64 { contents.withLock { $0.longestGap } }

  private var now: UInt64 { UInt64(Clock.monotonicNanoseconds - began) }

  private func act(_ process: Int) async {
    // Every two seconds other registers, so that no history grows beyond what can be searched: calls without an answer
    // make it long.
    let register = "chaos/\(now / 2_000_000_000)/\(Int.random(in: 0..<6))"
    switch Int.random(in: 0..<5) {
    case 0, 1: await read(register, process)
    case 2: await write(register, process, nil)
    default: await write(register, process, contents.withLock { $0.values[register] ?? 0 })
    }
  }

  private func read(_ register: String, _ process: Int, from server: Agent? = nil) async {
    let asked = server ?? servers[Int.random(in: 0..<servers.count)]
    let start = now
    guard let answer = try? await asked.request(.get, "/v1/var/\(register)?consistent", timeout: .seconds(4)),
      answer.status == .ok || answer.status == .notFound
    else {
      try? await Task.sleep(for: .milliseconds(5))
      return
    }
    let value =
      answer.status == .ok ? (try? answer.json)?["Items"]?["v"]?.stringValue.flatMap { UInt64($0) } ?? .max : 0
    let index = (try? answer.json)?["ModifyIndex"]?.intValue.map { UInt64($0) } ?? 0
    contents.withLock { contents in
      if answer.status == .ok { contents.indexes[value] = index }
      contents.values[register] = value
      contents.records.append(
        Record(
          register: register, process: process,
          call: History.Call(operation: .read, began: start, ended: now, outcome: .value(value))))
    }
  }

  private func write(_ register: String, _ process: Int, _ expected: UInt64?) async {
    let server = servers[Int.random(in: 0..<servers.count)]
    let (value, index) = contents.withLock { contents in
      contents.nextValue += 1
      return (contents.nextValue, expected.flatMap { contents.indexes[$0] })
    }
    guard expected == nil || index != nil else { return }
    let start = now
    let condition = index.map { "?cas=\($0)" } ?? ""
    let answer = try? await server.request(
      .put, "/v1/var/\(register)\(condition)", body: "{\"Items\": {\"v\": \"\(value)\"}}", timeout: .seconds(4))
    let time = Clock.monotonicNanoseconds
    let operation = expected.map { Simulation.Operation.swap(expected: $0, new: value) } ?? .write(value)
    var call = History.Call(operation: operation, began: start, ended: nil, outcome: nil)
    switch answer?.status {
    case .ok?:
      (call.ended, call.outcome) = (now, expected == nil ? .value(value) : .swapped(true))
    case .conflict? where expected != nil:
      (call.ended, call.outcome) = (now, .swapped(false))
    default:
      // Nobody knows whether it has happened or will.
      break
    }
    contents.withLock { contents in
      if answer?.status == .ok {
        contents.longestGap = max(contents.longestGap, time - contents.lastWrite)
        contents.lastWrite = time
        contents.values[register] = value
        if let index = (try? answer?.json)?["ModifyIndex"]?.intValue { contents.indexes[value] = UInt64(index) }
      }
      contents.records.append(Record(register: register, process: process, call: call))
    }
    // Each call without an answer makes the histories longer to search.
    if call.ended == nil { try? await Task.sleep(for: .milliseconds(100)) }
  }

  // MARK: afterwards

  /// Reads every register once more through each server.
  private func readAll() async {
    for register in Set(contents.withLock { $0.records.map(\.register) }).sorted() {
      for server in servers { await read(register, 99, from: server) }
    }
  }

  /// The registers whose history could not have happened, or (`undecided`) for which the search was given up.
  private func check() -> (violated: [String], undecided: [String]) {
    var histories: [String: History] = [:]
    for record in contents.withLock({ $0.records }) {
      histories[record.register, default: History()].calls.append(record.call)
    }
    var (violated, undecided) = ([String](), [String]())
    for (register, history) in histories.sorted(by: { $0.key < $1.key }) {
      switch history.check(budget: 2_000_000) {
      case .linearizable: break
      case .violated: violated.append(register)
      case .undecided: undecided.append(register)
      }
    }
    return (violated, undecided)
  }

  /// The history as lines of JSON for another checker: each call, and what was answered.
  var lines: String {
    var events: [(time: UInt64, text: String)] = []
    for (number, record) in contents.withLock({ $0.records }).enumerated() {
      let call = record.call
      func value(_ number: UInt64) -> String { number == 0 ? "null" : "\(number)" }
      func add(_ time: UInt64, _ type: String, _ kind: String, _ text: String) {
        events.append(
          (time, "{\"p\":\(number),\"t\":\"\(type)\",\"f\":\"\(kind)\",\"k\":\"\(record.register)\",\"v\":\(text)}"))
      }
      let (kind, asked): (String, String) =
        switch call.operation {
        case .read: ("read", "null")
        case .write(let new): ("write", value(new))
        case .swap(let old, let new): ("cas", "[\(value(old)),\(value(new))]")
        case .add(let amount): ("add", value(amount))
        }
      add(call.began, "invoke", kind, asked)
      switch (call.ended, call.outcome) {
      case (let ended?, .value(let found)?): add(ended, "ok", kind, kind == "read" ? value(found) : asked)
      case (let ended?, .swapped(let happened)?): add(ended, happened ? "ok" : "fail", kind, asked)
      default: add(.max, "info", kind, asked)
      }
    }
    return events.sorted { $0.time < $1.time }.map { $0.text + "\n" }.joined()
  }
}
