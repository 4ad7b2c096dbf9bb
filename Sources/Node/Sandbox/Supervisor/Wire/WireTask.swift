import Isolation

// The fields of a task on the wire and in the journal.

extension TaskSpec: WireValue {
  static var blank: Self { Self(id: "", sandbox: .blank, logs: nil) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &id)
    list.field(2, &sandbox)
    list.field(3, &logs)
    list.field(4, &secretVariables)
    list.flag(5, &isAttached)
    list.field(6, &terminal)
    list.field(7, &stop)
  }
}

extension LogSpec: WireValue {
  static var blank: Self { Self(directory: "", task: "") }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &directory)
    list.field(2, &task)
    list.field(3, &maxFiles)
    list.field(4, &maxFileBytes)
    timesDirectory = list.value(5, timesDirectory, omitting: "")
  }
}

extension TerminalSize: WireValue {
  static var blank: Self { Self(rows: 0, columns: 0) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &rows)
    list.field(2, &columns)
  }
}

extension StopPolicy: WireValue {
  static var blank: Self { .standard }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &signal)
    list.field(2, &timeoutNanoseconds)
    list.field(3, &group)
    list.field(4, &rank)
  }
}

extension TaskStatus: WireValue {
  static var blank: Self { Self(id: "", state: .starting, pid: 0, startedNanoseconds: 0, notes: []) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &id)
    list.choice(2, &state)
    if case .exited(let exit) = state { state = .exited(list.value(3, exit)) }
    list.field(4, &pid)
    list.field(5, &startedNanoseconds)
    list.field(6, &notes)
    list.field(7, &stopSignal)
  }
}

extension TaskStatus.State: WireChoice {
  static let cases: [Self] = [.starting, .running, .exited(.blank)]

  var code: UInt64 {
    switch self {
    case .starting: 0
    case .running: 1
    case .exited: 2
    }
  }
}

extension TaskExit: WireValue {
  static var blank: Self {
    Self(
      exitCode: 0, signal: 0, dumpedCore: false, oomKilled: false, isKnown: false, endedNanoseconds: 0,
      memoryPeakBytes: 0, memoryLimitBytes: 0, wasHostShortOfMemory: false)
  }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &exitCode)
    list.field(2, &signal)
    list.field(3, &dumpedCore)
    list.field(4, &oomKilled)
    list.field(5, &isKnown)
    list.field(6, &endedNanoseconds)
    list.field(7, &memoryPeakBytes)
    list.field(8, &memoryLimitBytes)
    list.field(9, &wasHostShortOfMemory)
    list.field(10, &cpuNanoseconds)
    list.field(11, &hasReachedProcessLimit)
  }
}

extension SupervisorError: WireValue {
  static var blank: Self { Self(.system, "") }

  mutating func fields(_ list: inout WireFields) {
    kind = Kind(rawValue: list.value(1, kind.rawValue)) ?? .system
    list.field(2, &message)
    list.field(3, &step)
  }
}
