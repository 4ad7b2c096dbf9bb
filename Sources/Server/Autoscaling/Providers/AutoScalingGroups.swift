internal import AWS
internal import Autoscaler

/// The `aws-asg` target.
struct AutoScalingGroups: PoolProvider {
  private let client: AWSClient
  private let ignoresActivities: Bool

  init(_ options: inout Options, environment: [String: String]) throws(AutoscalerError) {
    var variables: [String: String] = environment
    if try options.choice("aws_credential_provider", ["ec2_role": true]) == true {
      // Leaves the instance's role as the only link of the chain.
      let others: [String] = ["AWS_ACCESS_", "AWS_SECRET_", "AWS_PROFILE", "AWS_WEB_IDENTITY_", "AWS_CONTAINER_"]
      variables = variables.filter { name, _ in !others.contains(where: name.hasPrefix) }
      (variables["AWS_SHARED_CREDENTIALS_FILE"], variables["AWS_CONFIG_FILE"]) = ("/dev/null", "/dev/null")
    }
    var configuration: AWSConfiguration = AWSConfiguration(environment: variables)
    configuration.region = try options.string("aws_region")
    configuration.endpoint = try options.string("aws_endpoint")
    configuration.attempts = min(try options.integer("retry_attempts", least: 1) ?? configuration.attempts, 100)
    let (id, secret) = (try options.string("aws_access_key_id"), try options.string("aws_secret_access_key"))
    let token: String? = try options.string("aws_session_token")
    if let id, let secret {
      configuration.credentials = AWSCredentials(accessKeyID: id, secretKey: secret, sessionToken: token)
    } else if id != nil || secret != nil || token != nil {
      throw options.error("set both aws_access_key_id and aws_secret_access_key, or neither")
    }
    ignoresActivities = try options.bool("ignore_asg_events") ?? false
    client = AWSClient(configuration)
  }

  private func name(of pool: Pool) -> String { pool.options["aws_asg_name"] ?? "" }

  func describe(_ pool: Pool) async throws -> PoolStatus {
    let name: String = name(of: pool)
    let pages: [XMLNode] = try await client.pages(
      .autoScaling, "DescribeAutoScalingGroups", ["AutoScalingGroupNames.member.1": name])
    let groups: [XMLNode] = pages.flatMap { $0.all("DescribeAutoScalingGroupsResult", "AutoScalingGroups", "member") }
    guard let group = groups.first(where: { $0["AutoScalingGroupName"] == name }) else {
      throw AutoscalerError("there is no Auto Scaling group \"\(name)\": check aws_asg_name and aws_region")
    }
    func number(_ field: String) throws -> Int {
      guard let value = group[field].flatMap({ Int($0) }), (0...Policy.largestCount).contains(value) else {
        throw AutoscalerError("Auto Scaling group \"\(name)\" has no valid \(field)")
      }
      return value
    }
    // Machines in standby, in a warm pool or on their way out do not count towards the desired capacity.
    let members: [XMLNode] = group.all("Instances", "member").filter {
      $0["LifecycleState"] == "InService" || $0["LifecycleState"]?.hasPrefix("Pending") == true
    }
    var status: PoolStatus = PoolStatus(
      count: try number("DesiredCapacity"), instances: members.compactMap { $0["InstanceId"] })
    status.protectedInstances = Set(
      members.filter { $0["ProtectedFromScaleIn"] == "true" }.compactMap { $0["InstanceId"] })
    let (least, most) = (try number("MinSize"), try number("MaxSize"))
    status.limits = min(least, most)...most
    if let state = group["Status"], !state.isEmpty {
      status.busy = "Auto Scaling group \"\(name)\": \(state)"
    } else if !ignoresActivities {
      status.busy = try await runningActivity(of: name)
    }
    return status
  }

  /// AWS lists the activities in progress first, so one page is enough.
  private func runningActivity(of name: String) async throws -> String? {
    let answer: XMLNode = try await client.call(
      .autoScaling, "DescribeScalingActivities", ["AutoScalingGroupName": name, "MaxRecords": "20"])
    return answer.all("DescribeScalingActivitiesResult", "Activities", "member")
      .first { !["Successful", "Failed", "Cancelled"].contains($0["StatusCode"] ?? "") }
      .map { "Auto Scaling group \"\(name)\" is busy: \($0["Description"] ?? "an activity is in progress")" }
  }

  func grow(_ pool: Pool, to count: Int) async throws {
    _ = try await client.call(
      .autoScaling, "UpdateAutoScalingGroup", ["AutoScalingGroupName": name(of: pool), "DesiredCapacity": "\(count)"])
  }

  func terminate(_ instance: String, in pool: Pool) async throws {
    _ = try await client.call(
      .autoScaling, "TerminateInstanceInAutoScalingGroup",
      ["InstanceId": instance, "ShouldDecrementDesiredCapacity": "true"])
  }
}
