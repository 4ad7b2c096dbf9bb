internal import AWS
internal import Codec

/// `provider=aws`: running EC2 instances, or ECS tasks, with a tag.
struct AWSFinder: ServerFinder {
  private let client: AWSClient
  private let tag: (key: String, value: String)
  private let addressType: String
  private let ecs: (cluster: String?, family: String?)?

  init(_ options: inout JoinOptions, _ environment: CloudEnvironment) throws(CloudError) {
    guard let tag = try options.take("tag_key", "tag_value") else {
      throw CloudError("tag_key and tag_value are required")
    }
    self.tag = tag
    addressType = try options.take("addr_type", among: ["private_v4", "public_v4", "public_v6"])
    let (cluster, family): (String?, String?) = (options.take("ecs_cluster"), options.take("ecs_family"))
    ecs = try options.take("service", among: ["ec2", "ecs"]) == "ecs" ? (cluster, family) : nil
    guard ecs != nil || cluster == nil && family == nil else {
      throw CloudError("ecs_cluster and ecs_family need service=ecs")
    }
    guard ecs == nil || addressType == "private_v4" else { throw CloudError("service=ecs needs addr_type=private_v4") }
    var configuration: AWSConfiguration = AWSConfiguration(environment: environment.variables)
    configuration.region = options.take("region")
    configuration.endpoint = try options.takeURL("endpoint")
    if let (id, secret) = try options.take("access_key_id", "secret_access_key") {
      configuration.credentials = AWSCredentials(
        accessKeyID: id, secretKey: secret, sessionToken: options.take("session_token"))
    }
    client = AWSClient(configuration)
  }

  func find() async throws(CloudError) -> [String] {
    do throws(AWSError) {
      guard let ecs else { return try await instances() }
      var clusters: [String] = ecs.cluster.map { [$0] } ?? []
      if clusters.isEmpty { clusters = try await list("ListClusters", "clusterArns", [:]) }
      var found: [String] = []
      for cluster in clusters { found += try await tasks(in: cluster, family: ecs.family) }
      return found
    } catch {
      throw CloudError(error)
    }
  }

  private func instances() async throws(AWSError) -> [String] {
    let filters: [String: String] = [
      "Filter.1.Name": "tag:" + tag.key, "Filter.1.Value.1": tag.value,
      "Filter.2.Name": "instance-state-name", "Filter.2.Value.1": "running", "MaxResults": "1000",
    ]
    let instances: [XMLNode] = try await client.pages(.ec2, "DescribeInstances", filters)
      .flatMap { $0.all("reservationSet", "item", "instancesSet", "item") }
    let fields: [XMLNode] = instances.flatMap { instance in
      switch addressType {
      case "public_v4": instance.all("ipAddress")
      case "public_v6": instance.all("networkInterfaceSet", "item", "ipv6AddressesSet", "item", "ipv6Address")
      default: instance.all("privateIpAddress")
      }
    }
    return fields.map(\.text).filter { !$0.isEmpty }
  }

  private func tasks(in cluster: String, family: String?) async throws(AWSError) -> [String] {
    var request: JSONObject = ["cluster": .string(cluster), "desiredStatus": "RUNNING"]
    request["family"] = family.map(JSONValue.string)
    var names: ArraySlice<String> = try await list("ListTasks", "taskArns", request)[...]
    var found: [String] = []
    while !names.isEmpty {
      let batch: JSONValue = .array(names.prefix(100).map(JSONValue.string))
      names = names.dropFirst(100)
      let response: JSONValue = try await client.call(
        .ecs, "DescribeTasks", json: ["cluster": .string(cluster), "tasks": batch, "include": ["TAGS"]])
      for task in response.list("tasks") where task.list("tags").contains(where: isWanted) {
        let details: [JSONValue] = task.list("attachments").flatMap { $0.list("details") }
        if let address = details.first(where: { $0["name"] == "privateIPv4Address" })?["value"]?.stringValue {
          found.append(address)
        }
      }
    }
    return found
  }

  private func isWanted(_ other: JSONValue) -> Bool {
    other["key"]?.stringValue == tag.key && other["value"]?.stringValue == tag.value
  }

  private func list(_ action: String, _ key: String, _ request: JSONObject) async throws(AWSError) -> [String] {
    var request: JSONObject = request
    var (names, tokens): ([String], Set<String>) = ([], [])
    while true {
      let page: JSONValue = try await client.call(.ecs, action, json: .object(request))
      names += page.list(key).compactMap(\.stringValue)
      guard let token = page["nextToken"]?.stringValue, !token.isEmpty, tokens.insert(token).inserted,
        tokens.count < 1000
      else { return names }
      request["nextToken"] = .string(token)
    }
  }
}

extension JSONValue {
  /// The elements of a member; none if it is absent or no array.
  func list(_ key: String) -> [JSONValue] { self[key]?.arrayValue ?? [] }
}
