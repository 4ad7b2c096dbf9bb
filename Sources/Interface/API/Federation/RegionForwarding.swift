internal import HTTP
internal import Server

/// Passes requests on to other regions. They go with their token and are not checked here: only the region that answers knows
/// its local tokens.
extension APIContext {
  /// How often a request has gone from one region to another.
  static let regionHopsHeader: String = "X-Serai-Region-Hops"
  /// To the region that was asked for, and on to the authoritative region or to another region of a job.
  private static let maximumRegionHops: Int = 2

  /// Has another region answer.
  /// - Parameter isReading: the request may be repeated.
  func forward(_ request: HTTPRequest, toRegion region: String, isReading: Bool) async throws -> HTTPResponse {
    let server: Server = try theServer()
    let hops: Int = Int(request.headers[Self.regionHopsHeader], in: 0...255) ?? 0
    guard hops < Self.maximumRegionHops else {
      throw APIError(
        .badGateway,
        "the request goes round between regions \"\(agent.region)\" and \"\(region)\": set the same "
          + "server.authoritative_region on all servers")
    }
    var onward: HTTPRequest = request.addressed(to: region)
    onward.headers[Self.regionHopsHeader] = "\(hops + 1)"
    // The way within that region begins anew.
    onward.headers[API.forwardedHeader] = nil
    onward.headers[API.hopsHeader] = nil
    return try await server.regions.inRegion(region, isIdempotent: isReading) { connection in
      let response: HTTPResponse = try await HTTPOverRPC.forward(onward, over: connection)
      // This server may be cut off from its leader while the others are not.
      if response.status.rawValue >= 500 { server.regions.avoid(connection, in: region) }
      return response
    }
  }

  /// Has the authoritative region answer, and gives this one the time to copy what that has changed.
  func forwardToAuthoritativeRegion(_ request: APIRequest) async throws -> HTTPResponse {
    let server: Server = try theServer()
    let response = try await forward(request.http, toRegion: server.authoritativeRegion, isReading: request.isReading)
    if response.status == .ok, let index = UInt64(response.headers["X-Nomad-Index"], in: 0...UInt64.max) {
      await server.replication.waitForCopy(of: index)
    }
    return response
  }
}
