internal import GRPC

/// The calls to one process of a plugin.
final class PluginConnection: Sendable {
  enum Service: String {
    case base = "/hashicorp.nomad.plugins.base.proto.BasePlugin/"
    case driver = "/hashicorp.nomad.plugins.drivers.proto.Driver/"
    case device = "/hashicorp.nomad.plugins.device.DevicePlugin/"
    case controller = "/plugin.GRPCController/"
  }

  static let answerTime: Duration = .seconds(30)

  let channel: GRPCChannel
  /// Reasons to replace the process that calls have found.
  let faults: AsyncStream<String>
  private let reporter: AsyncStream<String>.Continuation

  init(socket: String) {
    channel = GRPCChannel(.unix(path: socket))
    (faults, reporter) = AsyncStream.makeStream(bufferingPolicy: .bufferingOldest(1))
  }

  /// A plugin that does not answer in time, or answers with garbage, is replaced.
  func call<Response: ProtoMessage>(
    _ service: Service, _ method: String, _ request: some ProtoMessage = ProtoEmpty(), timeout: Duration = answerTime,
    as _: Response.Type = ProtoEmpty.self
  ) async throws(GRPCStatus) -> Response {
    do {
      return try await channel.call(service.rawValue + method, request, timeout: timeout)
    } catch {
      if error.code == .deadlineExceeded || error.code == .internal && error.message.contains("is malformed") {
        report("\(method): \(error)")
      }
      throw error
    }
  }

  func stream<Response: ProtoMessage>(
    _ service: Service, _ method: String, _ request: some ProtoMessage = ProtoEmpty(), of type: Response.Type
  ) -> AsyncThrowingStream<Response, any Error> {
    channel.stream(service.rawValue + method, request, of: type)
  }

  /// Hands on every fingerprint, and asks again when the plugin ends the stream in good order. Ends only by throwing.
  func followFingerprints<Response: ProtoMessage>(
    _ service: Service, of type: Response.Type, _ take: (Response) async -> Void
  ) async throws {
    let timer = Task {
      try await Task.sleep(for: Self.answerTime)
      report("it has sent no fingerprint within \(Self.answerTime)")
    }
    defer { timer.cancel() }
    while true {
      for try await response in stream(service, "Fingerprint", of: type) {
        timer.cancel()
        await take(response)
      }
      try await Task.sleep(for: .seconds(5))
    }
  }

  func report(_ fault: String) { reporter.yield(fault) }
}

extension GRPCStatus {
  /// Whether the call has failed for want of a working plugin, not because the plugin refused it.
  var isOutage: Bool { [.unavailable, .cancelled, .deadlineExceeded, .internal].contains(code) }
}
