internal import GRPC

// What an agent keeps for the next one.

/// A plugin's process and what it said about itself.
struct PluginRecord: ProtoMessage {
  var process: PluginProcess?
  /// Empty until the process is configured.
  var socket: String = ""
  /// Of the program's file, arguments and configuration.
  var signature: String = ""
  var info: PluginInfo?
  var capabilities: Capabilities?
  var taskSchema: Spec?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &process)
    v.field(2, &socket)
    v.field(3, &signature)
    v.field(4, &info)
    v.field(5, &capabilities)
    v.field(6, &taskSchema)
  }
}

/// A task of an external driver. The handle holds the task's variables, so this is kept in memory, never on a disk.
struct TaskRecord: ProtoMessage {
  var driver: String = ""
  /// The plugin's name for the task.
  var id: String = ""
  var handle: [UInt8] = []
  var killTimeout: Int64 = 0
  var namesKillSignal: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &driver)
    v.field(2, &id)
    v.field(3, &handle)
    v.field(4, &killTimeout)
    v.field(5, &namesKillSignal)
  }
}
