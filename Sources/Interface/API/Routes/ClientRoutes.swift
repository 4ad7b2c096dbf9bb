internal import Client
internal import Codec
internal import HTTP
internal import Lifecycle
internal import Model
internal import Server
internal import Workload

let clientRoutes: [Route] = [
  Route([.get], "/v1/client/fs/ls/:id", .allocation("id"), .allocation(.readFS)) { request, context in
    let files = try await context.theClient().files(ofAllocation: try request.identifier("id", "alloc"))
    return try request.json(try await files.list(request.filePath))
  }.measured("file_system.list", "file_system.list", onClient: "file_system.list"),
  Route([.get], "/v1/client/fs/stat/:id", .allocation("id"), .allocation(.readFS)) { request, context in
    let files = try await context.theClient().files(ofAllocation: try request.identifier("id", "alloc"))
    return try request.json(try await files.status(request.filePath))
  }.measured("file_system.stat", "file_system.read", onClient: "file_system.stat"),
  Route([.get], "/v1/client/fs/cat/:id", .allocation("id"), .allocation(.readFS)) { request, context in
    let files = try await context.theClient().files(ofAllocation: try request.identifier("id", "alloc"))
    let follower = try await files.stream(request.filePath, offset: 0, fromEnd: false, follow: false)
    return plainStream(.file(follower))
  }.measured("file_system.stream", "file_system.read", onClient: "file_system.stream"),
  Route([.get], "/v1/client/fs/readat/:id", .allocation("id"), .allocation(.readFS)) { request, context in
    guard let offset = try request.fileOffset() else { throw APIError.badRequest("the query's offset is missing") }
    let limit: Int = try request.integer("limit", clampedTo: 0...(64 << 20)) ?? 0
    let files = try await context.theClient().files(ofAllocation: try request.identifier("id", "alloc"))
    guard limit > 0 else {
      return plainStream(.file(try await files.stream(request.filePath, offset: offset, fromEnd: false, follow: false)))
    }
    var bytes: [UInt8] = []
    // One read returns at most 1 MiB.
    while bytes.count < limit {
      let piece = try await files.read(
        request.filePath, offset: offset + Int64(bytes.count), limit: limit - bytes.count)
      if piece.isEmpty { break }
      bytes += piece
    }
    return HTTPResponse(headers: plainHeaders, bytes: bytes)
  }.measured("file_system.stream", "file_system.read", onClient: "file_system.stream"),
  Route([.get], "/v1/client/fs/stream/:id", .allocation("id"), .allocation(.readFS)) { request, context in
    let files = try await context.theClient().files(ofAllocation: try request.identifier("id", "alloc"))
    let follow = request.query["follow"] == nil ? true : try request.flag("follow")
    let (offset, fromEnd) = (try request.fileOffset() ?? 0, try request.fromEnd())
    do {
      return try request.frames(
        .file(try await files.stream(request.filePath, offset: offset, fromEnd: fromEnd, follow: follow)))
    } catch let error as ClientError where error.code == .notFound {
      // Clients take 404 here for an allocation that is not there.
      throw APIError.badRequest(error.message)
    }
  }.measured("file_system.stream", "file_system.read", onClient: "file_system.stream"),
  Route([.get], "/v1/client/fs/logs/:id", .allocation("id"), .allocation(.readLogs, .readFS)) { request, context in
    let task = request.query["task"] ?? ""
    guard !task.isEmpty else { throw APIError.badRequest("must provide task name: the query's task is missing") }
    guard let kind = LogKind(rawValue: request.query["type"] ?? "stdout") else {
      throw APIError.badRequest("the query's type is stdout or stderr, not \"\(request.query["type"] ?? "")\"")
    }
    let file: Int? = try request.integer("file", in: 0...Int(Int32.max))
    if let query = try request.logQuery(file: file, offset: try request.fileOffset() ?? 0) {
      let search: LogSearch = try await context.theClient().searchLogs(
        ofAllocation: try request.identifier("id", "alloc"), task: task, kind: kind, query)
      return try request.response(of: search, plainHeaders: plainHeaders)
    }
    let reader = try await context.theClient().logs(
      ofAllocation: try request.identifier("id", "alloc"), task: task, kind: kind,
      offset: try request.fileOffset() ?? 0, fromEnd: try request.fromEnd(), firstFile: file,
      follow: try request.flag("follow"))
    return try request.frames(.log(reader))
  }.measured("file_system.logs", "file_system.read", onClient: "file_system.logs"),
  Route([.get], "/v1/client/allocation/:id/stats", .allocation("id"), .allocation(.readJob)) { request, context in
    let usage = try await context.theClient().usage(
      ofAllocation: try request.identifier("id", "alloc"), task: request.query["task"])
    return try request.json(usage)
  }.inline().measured("client_allocations.stats", "client_allocations.read", onClient: "allocations.stats"),
  Route([.get], "/v1/client/allocation/:id/checks", .allocation("id"), .allocation(.readJob), allocationChecks)
    .inline(),
  Route([.get], "/v1/allocation/:id/checks", .allocation("id"), .allocation(.readJob), allocationChecks).inline(),
  Route([.put, .post], "/v1/client/allocation/:id/restart", .allocation("id"), .allocation(.allocLifecycle)) {
    request, context in
    let body = try request.body(RestartRequest.self)
    if body.allTasks, !body.taskName.isEmpty {
      throw APIError.badRequest("send TaskName or AllTasks, not both: AllTasks restarts every task")
    }
    try await context.theClient().restart(
      allocation: try request.identifier("id", "alloc"), task: body.taskName.isEmpty ? nil : body.taskName,
      all: body.allTasks)
    return try request.json(JSONObject())
  }.measured("client_allocations.restart", "client_allocations.write", onClient: "allocations.restart"),
  Route([.put, .post], "/v1/client/allocation/:id/signal", .allocation("id"), .allocation(.allocLifecycle)) {
    request, context in
    let body = try request.body(SignalRequest.self)
    try await context.theClient().signal(
      allocation: try request.identifier("id", "alloc"), task: body.task.isEmpty ? nil : body.task,
      signal: body.signal.isEmpty ? "SIGKILL" : body.signal)
    return try request.json(JSONObject())
  }.measured("client_allocations.signal", "client_allocations.write", onClient: "allocations.signal"),
  Route([.get], "/v1/client/allocation/:id/pause", .allocation("id"), .allocation(.readJob)) { request, context in
    let state = try await context.theClient().scheduleState(
      ofAllocation: try request.identifier("id", "alloc"), task: request.query["task"])
    return try request.json(["ScheduleState": .string(state.rawValue)] as JSONObject)
  }.inline(),
  Route([.put, .post], "/v1/client/allocation/:id/pause", .allocation("id"), .allocation(.submitJob, .pauseAllocation))
  { request, context in
    let body = try request.body(PauseRequest.self)
    guard let override = ScheduleOverride(rawValue: body.scheduleState) else {
      throw APIError.badRequest("ScheduleState is \"\(body.scheduleState)\": it must be pause, run or scheduled")
    }
    try await context.theClient().overrideSchedule(
      ofAllocation: try request.identifier("id", "alloc"), task: body.task, override)
    return try request.json(JSONObject())
  },
  Route([.get], "/v1/client/allocation/:id/exec", .allocation("id"), .exec(parameter: "id")) { request, context in
    try await runSession(
      request, context, inAllocation: try request.identifier("id", "alloc"), task: request.query["task"] ?? "",
      command: try request.flag("attach") ? nil : request.execCommand())
  }.measured("alloc.exec", "client_allocations.write", onClient: "allocations.exec").withHandshake(),
  Route([.get], "/v1/client/allocation/:id/port-forward", .allocation("id"), .exec(parameter: "id"), forwardPort),
  Route([.get, .put, .post], "/v1/client/allocation/:id/gc", .allocation("id"), .allocation(.submitJob, .gcAllocation))
  { request, context in
    try await context.theClient().collectGarbage(allocation: try request.identifier("id", "alloc"))
    return HTTPResponse()
  }.measured("client_allocations.garbage_collect", "client_allocations.write", onClient: "allocations.garbage_collect"),
  Route([.get, .put, .post], "/v1/client/gc", .node, .cluster(.nodeWrite)) { _, context in
    await (try context.theClient()).collectGarbage()
    return HTTPResponse()
  }.measured(
    "client_allocations.garbage_collect_all", "client_allocations.write", onClient: "allocations.garbage_collect_all"),
  Route([.get], "/v1/client/metadata", .node, .cluster(.nodeRead)) { request, context in
    try request.json(await (try context.theClient()).nodeMetadata)
  }.inline(),
  Route([.put, .post], "/v1/client/metadata", .node, .cluster(.nodeWrite)) { request, context in
    let body = try request.requiredBody(NodeMetadataRequest.self)
    return try request.json(try await context.theClient().changeMetadata(body.meta))
  },
  deviceRoute("/v1/client/device/:id/disable", enables: false),
  deviceRoute("/v1/client/device/:id/enable", enables: true),
  Route([.get], "/v1/client/stats", .node, .cluster(.nodeRead)) { request, context in
    try request.json(await (try context.theClient()).hostStats())
  }.inline().measured("client.stats", "client_stats.read", onClient: "client_stats.stats"),
]

private struct DeviceChangeRequest: Record {
  var reason: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Reason", &reason) }
}

private func deviceRoute(_ path: String, enables: Bool) -> Route {
  Route([.put, .post], path, .node, .cluster(.nodeWrite)) { request, context in
    let reason: String = try request.body(DeviceChangeRequest.self).reason
    return try request.json(
      try await context.theClient().setDevice(request.parameter("id"), enabled: enables, reason: reason))
  }
}

/// Runs a command in a task over a WebSocket, as the rest of the query asks.
/// - Parameter command: nil to attach to the task's own.
func runSession(
  _ request: APIRequest, _ context: APIContext, inAllocation id: Identifier, task: String, command: [String]?
) async throws -> HTTPResponse {
  let hasHandshake = try request.flag("ws_handshake")
  let exec = ExecRequest(
    task: task, command: command ?? [], hasTerminal: try request.flag("tty"), attaches: command == nil)
  let client: Client = try context.theClient()
  // A caller who has shown its right learns of mistakes before the upgrade.
  let prepared: (any TaskSession)? =
    request.deferredRight == nil ? try await client.session(inAllocation: id, exec) : nil
  return WebSocket.upgrade(request.http, maxMessageBytes: 1 << 20) { socket in
    let channel = WebSocketExecChannel(socket: socket)
    do {
      guard let right = request.deferredRight else {
        if hasHandshake { _ = try await channel.receiveHandshake() }
        try await prepared?.run(over: channel)
        return
      }
      let admitted: APIRequest = try await context.admitAfterHandshake(request, to: right) {
        try await channel.receiveHandshake()
      }
      try await context.whileAdmitted(admitted, to: right) {
        try await client.session(inAllocation: id, exec).run(over: channel)
      }
    } catch {
      await socket.close(code: 1011, reason: APIError(error).message)
    }
  }
}

/// Carries one TCP connection to a port of the allocation over a WebSocket.
private func forwardPort(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  guard let port = request.query["port"], !port.isEmpty else {
    throw APIError.badRequest("the query's port is missing: give a port label or number")
  }
  let target = try await context.theClient().portForward(
    inAllocation: try request.identifier("id", "alloc"), port: port, task: request.query["task"])
  // The connection is made only after the handshake, so a request with a foreign Origin never reaches the task.
  return WebSocket.upgrade(request.http, maxMessageBytes: WebSocketTunnel.maxMessageBytes) { socket in
    do throws(ClientError) {
      await WebSocketTunnel(socket, try await target.connect()).run()
    } catch {
      await socket.close(code: 1011, reason: error.message)
    }
  }
}

/// What the checks of the allocation's services said last, by id.
private func allocationChecks(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  try request.json(await context.theClient().checks(ofAllocation: try request.identifier("id", "alloc")))
}

private let plainHeaders: HTTPHeaders = [
  "Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff",
]

/// Body of `PUT /v1/client/allocation/:id/restart`.
private struct RestartRequest: Record {
  var taskName = ""
  var allTasks = false

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "TaskName", &taskName)
    v.field(2, "AllTasks", &allTasks)
  }
}

/// Body of `PUT /v1/client/allocation/:id/pause`.
private struct PauseRequest: Record {
  var task: String = ""
  var scheduleState: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Task", &task)
    v.field(2, "ScheduleState", &scheduleState)
  }
}

/// Body of `PUT /v1/client/allocation/:id/signal`.
private struct SignalRequest: Record {
  var task = ""
  var signal = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Task", &task)
    v.field(2, "Signal", &signal)
  }
}

extension APIRequest {
  /// The query's `offset`. A negative one counts as 0: clients subtract the length of a tail from a file's size.
  fileprivate func fileOffset() throws(APIError) -> Int64? { try integer("offset", clampedTo: 0...(1 << 62)) }

  /// The query's `command`: a JSON list of the program and its arguments.
  fileprivate func execCommand() throws(APIError) -> [String] {
    guard let text = query["command"], !text.isEmpty else { throw .badRequest("command is not present") }
    return try APIError.wrapping("the query's command must be a JSON list of strings, such as [\"/bin/sh\"]") {
      try JSON.decode([String].self, from: Array(text.utf8))
    }
  }

  /// The path within the allocation's directory; its root when none is given.
  fileprivate var filePath: String { query["path"] ?? "/" }

  fileprivate func fromEnd() throws(APIError) -> Bool {
    switch query["origin"] ?? "start" {
    case "start", "": return false
    case "end": return true
    case let other: throw .badRequest("the query's origin is start or end, not \"\(other)\"")
    }
  }

  /// Pieces of a file as they come: plain bytes with `plain=true`, else JSON frames, one after the other.
  fileprivate func frames(_ source: FrameSource) throws(APIError) -> HTTPResponse {
    if try flag("plain") { return plainStream(source) }
    return HTTPResponse(
      headers: ["Content-Type": "application/json"],
      body: .stream { writer in
        var source = source
        while let frame = try await source.next() { try await writer.write(JSON.encode(frame)) }
      })
  }
}

private func plainStream(_ source: FrameSource) -> HTTPResponse {
  HTTPResponse(
    headers: plainHeaders,
    body: .stream { writer in
      var source = source
      while let frame = try await source.next() { try await writer.write(frame.data.bytes) }
    })
}

/// Where pieces come from: one file, or all files of a log.
private enum FrameSource: Sendable {
  case file(FileFollower)
  case log(LogReader)

  mutating func next() async throws -> StreamFrame? {
    switch self {
    case .file(var follower):
      let frame = try await follower.next()
      self = .file(follower)
      return frame
    case .log(var reader):
      let frame = try await reader.next()
      self = .log(reader)
      return frame
    }
  }
}
