internal import Codec
internal import Glibc
internal import Linux
internal import Log
internal import Model
internal import Storage

/// The `serai operator client-state` command.
public enum ClientStateCommand {
  /// Prints the allocations that a stopped client has stored, as JSON.
  /// - Returns: the exit status.
  public static func run(_ arguments: [String]) -> Int32 {
    do {
      guard arguments.count == 1 else { throw ConfigurationError("operator client-state takes one data directory") }
      DescriptorSink(descriptor: STDOUT_FILENO).write(line: JSON.text(try state(in: arguments[0]), pretty: true))
      return 0
    } catch {
      DescriptorSink(descriptor: STDERR_FILENO).write(line: "\(error)")
      return 1
    }
  }

  /// The node's secret and what hooks keep, such as tokens, are left out.
  static func state(in given: String) throws -> JSONValue {
    // Nomad's command takes the folder "client" in the data directory.
    let path: String = Files.exists(given + "/state.db") ? given + "/.." : given
    guard Files.exists(path + "/client/state.db") else {
      throw ConfigurationError("\(given) has no client/state.db: name the data_dir of a client, as its owner")
    }
    let directory: DataDirectory = try DataDirectory(owning: path)
    var database: ClientDatabase = try ClientDatabase(opening: directory.clientStatePath)
    var allocations: JSONObject = JSONObject()
    for record in try database.records(.allocations) {
      var allocation: Allocation = try Binary.decode(Allocation.self, from: record.bytes)
      if let key = try database.value(.allocationJobs, key: record.key),
        let job = try database.value(.jobs, key: String(decoding: key, as: UTF8.self))
      {
        allocation.job = try Binary.decode(Job.self, from: job)
      }
      var tasks: JSONObject = JSONObject()
      let prefix: String = Bucket.taskKey(allocation: record.key, task: "")
      for task in try database.records(.taskState, prefix: prefix) {
        let name: String = String(decoding: task.key.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
        tasks[name] = ["RemoteState": try json(try Binary.decode(TaskState.self, from: task.bytes))]
      }
      allocations[record.key] = ["Alloc": try json(allocation), "Tasks": .object(tasks)]
    }
    let node: String = String(decoding: try database.value(.node, key: "id") ?? [], as: UTF8.self)
    // The lock is held until here.
    _ = consume directory
    return ["NodeID": .string(node), "Allocations": .object(allocations)]
  }

  private static func json(_ record: some Record) throws -> JSONValue {
    try JSON.decode(JSONValue.self, from: JSON.encode(record))
  }
}
