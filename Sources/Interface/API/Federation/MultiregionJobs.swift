internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Validates, registers and stops a multiregion job in all its regions. Each gets a request of its own with the caller's token, and so
/// checks the caller's rights and audits the change itself.
extension APIRequest {
  /// Makes a registration one region's part of a larger one: `check`, or the id of the rollout. In the answer to a check: the
  /// rollout that the unchanged job is in.
  static let rolloutHeader: String = "X-Serai-Rollout"

  /// Registers a job, in all its regions if it has several.
  func register(_ body: JobRegisterRequest, _ context: APIContext) async throws -> HTTPResponse {
    let server: Server = try context.theServer()
    let isManagement: Bool = caller.hasManagementToken
    guard let job = body.job, job.multiregion != nil else {
      return try answer(try await server.jobs.register(body, namespace: namespace, asManagement: isManagement))
    }
    var body: JobRegisterRequest = body
    let part: String? = http.headers[Self.rolloutHeader]
    if let rollout = part.flatMap({ Identifier($0) }), !rollout.isNone {
      return try answer(
        try await server.jobs.register(body, namespace: namespace, asManagement: isManagement, rollout: rollout))
    }
    if part == nil { body.job = server.admission.withoutRegionalValues(job, namespace: namespace) }
    let current: Identifier? = try server.admission.checkRegistration(
      body, namespace: namespace, asManagement: isManagement)
    guard part == nil else { return HTTPResponse(headers: [Self.rolloutHeader: current?.description ?? ""]) }

    let others: [String] = job.regionNames.filter { $0 != context.agent.region }
    var copy: JobRegisterRequest = body
    // An index means nothing in another region.
    (copy.enforceIndex, copy.jobModifyIndex, copy.region) = (false, 0, "")
    var request: HTTPRequest = http
    request.method = .put
    request.target = try HTTPTarget(parsing: "/v1/jobs?namespace=\(percentEncoded(job.namespace ?? namespace))")
    request.body = JSON.encode(copy)
    request.headers[Self.rolloutHeader] = "check"
    let checks: [HTTPHeaders] = try await context.send(
      request, to: others, failing: "the job was not registered in any region")
    // Only a job that is the same everywhere stays in its rollout, and so gets no new version.
    let isUnchanged: Bool = checks.allSatisfy { $0[Self.rolloutHeader] == current?.description }
    let rollout: Identifier = (isUnchanged ? current : nil) ?? Identifier.random()

    let response = try await server.jobs.register(
      body, namespace: namespace, asManagement: isManagement, rollout: rollout)
    request.headers[Self.rolloutHeader] = "\(rollout)"
    _ = try await context.send(
      request, to: others, failing: "the job was registered in some regions only: run it again")
    return try answer(response)
  }

  /// Says what registering a job would be refused for, in all its regions if it has several.
  func validate(_ body: JobValidateRequest, _ context: APIContext) async throws -> HTTPResponse {
    let admission: JobAdmission = try context.theServer().admission
    let isPart: Bool = http.headers[Self.rolloutHeader] != nil
    var body: JobValidateRequest = body
    if let job = body.job, job.multiregion != nil, !isPart {
      body.job = admission.withoutRegionalValues(job, namespace: namespace)
    }
    var response: JobValidateResponse = admission.validate(body, namespace: namespace)
    guard let job = body.job, job.multiregion != nil else { return try json(response) }
    if isPart, !response.error.isEmpty { throw APIError.badRequest(response.error) }
    guard !isPart, response.error.isEmpty else { return try json(response) }

    var copy: JobValidateRequest = JobValidateRequest()
    copy.job = job
    var request: HTTPRequest = http
    request.target = try HTTPTarget(parsing: "/v1/validate/job?namespace=\(percentEncoded(namespace(of: job)))")
    request.body = JSON.encode(copy)
    request.headers[Self.rolloutHeader] = "check"
    do throws(APIError) {
      let others: [String] = job.regionNames.filter { $0 != context.agent.region }
      _ = try await context.send(request, to: others, failing: "the job would not be registered in any region")
    } catch {
      (response.validationErrors, response.error) = ([error.message], error.message)
    }
    return try json(response)
  }

  /// Repeats this request to stop a job in the job's other regions.
  func stop(in regions: [String], _ context: APIContext) async throws {
    var request: HTTPRequest = http
    let items: [HTTPQuery.Item] = query.items.filter { $0.name != "global" }
    request.target = try HTTPTarget(parsing: "\(http.target.rawPath)?\(HTTPQuery(items).encoded)")
    _ = try await context.send(
      request, to: regions.filter { $0 != context.agent.region },
      failing: "the job was stopped in some regions only: stop it with -region in the others")
  }
}

extension APIContext {
  /// Sends a request that may be repeated to several regions at once.
  /// - Returns: the headers of their answers.
  /// - Throws: `outcome` and what each region that failed has said, with the first one's status.
  fileprivate func send(_ request: HTTPRequest, to regions: [String], failing outcome: String) async throws(APIError)
    -> [HTTPHeaders]
  {
    var request: HTTPRequest = request
    request.headers["Accept-Encoding"] = nil
    let answers = await withTaskGroup(of: (String, Result<HTTPHeaders, APIError>).self) { [request] group in
      for region in regions {
        group.addTask {
          do {
            let response: HTTPResponse = try await self.forward(request, toRegion: region, isReading: true)
            let text = String(decoding: try await response.shortBody(), as: UTF8.self)
            guard response.status == .ok else { throw APIError(response.status, "region \"\(region)\": \(text)") }
            return (region, .success(response.headers))
          } catch {
            return (region, .failure(APIError(error)))
          }
        }
      }
      return await group.reduce(into: [String: Result<HTTPHeaders, APIError>]()) { $0[$1.0] = $1.1 }
    }
    let failures: [APIError] = regions.compactMap { if case .failure(let error)? = answers[$0] { error } else { nil } }
    if let first = failures.first {
      throw APIError(first.status, (failures.map(\.message) + [outcome]).joined(separator: "\n"))
    }
    return answers.values.compactMap { try? $0.get() }
  }
}
