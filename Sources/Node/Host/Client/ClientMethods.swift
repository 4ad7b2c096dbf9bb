internal import Codec
internal import Model
public import Transport

/// One RPC method of a client: who may call it, and what answers it.
struct ClientMethod: Sendable {
  enum Caller: Sendable {
    /// A server, which has checked the rights of whoever asked it.
    case server
  }

  typealias Call = @Sendable (Client, RPCRequest) async throws -> [UInt8]
  typealias Stream = @Sendable (Client, RPCRequest, RPCStream) async throws -> Void

  enum Handler: Sendable {
    case call(Call)
    case stream(Stream)
  }

  let caller: Caller
  /// What its request is read as; nil if that is no record. Tests find its fields with it.
  let request: (any Record.Type)?
  let handler: Handler

  /// Every method, by name.
  static let all: [String: ClientMethod] = [
    HostVolumeRPC.create: .call(by: .server, reading: DynamicHostVolume.self) { try await $0.changeHostVolume($1) },
    HostVolumeRPC.register: .call(by: .server, reading: DynamicHostVolume.self) { try await $0.changeHostVolume($1) },
    HostVolumeRPC.delete: .call(by: .server, reading: DynamicHostVolume.self) { try await $0.changeHostVolume($1) },
    HostVolumeRPC.adopt: .call(by: .server, reading: DynamicHostVolume.self) { try await $0.changeHostVolume($1) },
    HostVolumeRPC.startAfresh: .call(by: .server, reading: DynamicHostVolume.self) {
      try await $0.changeHostVolume($1)
    },
    DataCopyRequest.method: .call(by: .server, reading: DataCopyRequest.self) { client, request in
      Binary.encode(try await client.copies(try decoded(request)))
    },
    HandOver.method: .call(by: .server, reading: HandOver.self) { client, request in
      try await client.keep(try decoded(request))
      return []
    },
    HostVolumeMove.method: .call(by: .server, reading: DynamicHostVolume.self) { client, request in
      Binary.encode(try await client.takeMoveStep(try decoded(request)))
    },
    BackupManifest.transferMethod: .call(by: .server, reading: DynamicHostVolume.self) { client, request in
      Binary.encode(try await client.takeTransferStep(try decoded(request)))
    },
    BackupManifest.listMethod: .call(by: .server, reading: BackupManifest.self) { client, request in
      Binary.encode(try await client.backups(like: try decoded(request)))
    },
    BackupManifest.deleteMethod: .call(by: .server, reading: BackupManifest.self) { client, request in
      try await client.deleteBackup(try decoded(request))
      return Binary.encode(BackupManifests())
    },
    HostVolumeDataRequest.methodOfNode: .stream(by: .server, reading: HostVolumeDataRequest.self) {
      client, request, stream in
      try await client.sendVolumeData(try decoded(request), to: stream)
    },
    ClientRPC.checksTokens: .call(by: .server, reading: nil) { _, _ in ClientRPC.checksTokensByDefault },
    AllocationUsageRequest.method: .call(by: .server, reading: AllocationUsageRequest.self) { client, request in
      Binary.encode(try await client.measure(try decoded(request)))
    },
    ImageLookupRequest.method: .call(by: .server, reading: ImageLookupRequest.self) { client, request in
      Binary.encode(try await client.lookUpImages(try decoded(request)))
    },
    CSIRPC.callPlugin: .call(by: .server, reading: CSIPluginRequest.self) { client, request in
      Binary.encode(await client.answer(try decoded(request) as CSIPluginRequest))
    },
    ClientRPC.allocationDataOfNode: .stream(by: .server, reading: AllocationDataRequest.self) {
      client, request, stream in
      try await client.sendDisk(try decoded(request), to: stream)
    },
  ]

  static func call(by caller: Caller, reading request: (any Record.Type)?, _ handler: @escaping Call) -> ClientMethod {
    ClientMethod(caller: caller, request: request, handler: .call(handler))
  }

  static func stream(by caller: Caller, reading request: (any Record.Type)?, _ handler: @escaping Stream)
    -> ClientMethod
  {
    ClientMethod(caller: caller, request: request, handler: .stream(handler))
  }

  /// The record that a request carries.
  static func decoded<Request: Record>(_ request: RPCRequest) throws(RPCError) -> Request {
    do throws(CodecError) {
      return try Binary.decode(Request.self, fromPeer: request.body)
    } catch {
      throw RPCError(.invalid, "\(request.method): \(error)")
    }
  }

  /// With `verify_server_hostname` the transport has checked a server's role against its certificate.
  func authorize(_ request: RPCRequest) throws(RPCError) {
    switch caller {
    case .server:
      guard request.connection.peer?.role == .server else {
        throw RPCError(.permissionDenied, "\(request.method) is for servers")
      }
    }
  }
}

extension Client {
  /// Answers a call; nil if a client has no such method.
  public nonisolated func handle(_ request: RPCRequest) async throws -> [UInt8]? {
    guard let method = ClientMethod.all[request.method], case .call(let answer) = method.handler else { return nil }
    try method.authorize(request)
    return try await answer(self, request)
  }

  /// Serves a stream; false if a client has no such method.
  public nonisolated func handle(_ request: RPCRequest, _ stream: RPCStream) async throws -> Bool {
    guard let method = ClientMethod.all[request.method], case .stream(let serve) = method.handler else { return false }
    try method.authorize(request)
    try await serve(self, request, stream)
    return true
  }
}
