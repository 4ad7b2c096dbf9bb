import Isolation
import Linux

/// What the kernel has a number of for the whole host, with no count for each task: a few tasks, or one, could take all of it.
/// None of these numbers guards the host's memory, because what is taken is charged to the task that takes it. So the supervisor
/// raises them where that is in its power, and never lowers them.
struct HostNumbers {
  private static let terminals = "/proc/sys/kernel/pty"
  /// The most that the kernel can have.
  private static let mostTerminals: Int = 1 << 20
  /// What is enough for any number of tasks.
  private static let enough = [
    // Requests of io_setup(2), which databases need: a single call takes the 65,536 that there are by default.
    "/proc/sys/fs/aio-max-nr": 1 << 40,
    // Process numbers, of which eight tasks could take the kernel's 32,768. The most that it can have; systemd sets it, too.
    "/proc/sys/kernel/pid_max": 1 << 22,
  ]
  /// So many tasks can have all the terminals that one may have.
  private var tasksWithTerminals = 0

  private static func number(_ path: String) throws(SystemError) -> Int {
    Int(try Files.readText(path).prefix { $0.isNumber }) ?? 0
  }

  /// Before the first task; says what cannot be raised.
  static func raise(log: (String) -> Void) {
    for (path, enough) in enough {
      do {
        if try number(path) < enough { try Files.writeControl(path, "\(enough)") }
      } catch {
        log("raise what all tasks share: \(error), ignoring")
      }
    }
  }

  /// Before there are `count` tasks: one that opens all the terminals that it may have would leave none to the others, nor to
  /// commands that enter them (kernel.pty.max, 4,096 unless somebody says otherwise).
  ///
  /// - Throws: where the setting cannot be changed; not again after that.
  mutating func grow(toTasks count: Int) throws(SystemError) {
    if count <= tasksWithTerminals { return }
    do {
      // Those that the kernel keeps for the host, and as many again that the host may have taken of the others.
      let reserve = 2 * (try Self.number("\(Self.terminals)/reserve"))
      tasksWithTerminals = (try Self.number("\(Self.terminals)/max") - reserve) / Templates.terminalsOfTask
      if count <= tasksWithTerminals { return }
      // For as many again, so that this is rare.
      let wanted: Int = reserve + 2 * count * Templates.terminalsOfTask
      try Files.writeControl("\(Self.terminals)/max", "\(min(wanted, Self.mostTerminals))")
      tasksWithTerminals = wanted < Self.mostTerminals ? 2 * count : .max
    } catch {
      tasksWithTerminals = .max
      throw error
    }
  }
}
