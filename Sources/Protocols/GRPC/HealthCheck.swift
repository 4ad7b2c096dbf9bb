extension GRPCChannel {
  private struct HealthRequest: ProtoMessage {
    var service: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &service) }
  }

  private struct HealthResponse: ProtoMessage {
    static let serving: Int32 = 1
    var status: Int32 = 0

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &status) }
  }

  /// Asks by gRPC's health checking protocol. An empty `service` means the whole server.
  public func isServing(service: String, timeout: Duration) async throws(GRPCStatus) -> Bool {
    let response: HealthResponse = try await call(
      "/grpc.health.v1.Health/Check", HealthRequest(service: service), timeout: timeout)
    return response.status == HealthResponse.serving
  }
}
