internal import AWS

/// The key with which S3 is read when neither the job nor the operator gives one.
public enum InstanceRole {
  /// The variables that find the metadata service. They hold no secret, so the operator need not pass them on.
  public static let variables: [String] = [
    "AWS_EC2_METADATA_DISABLED", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE",
    "SERAI_DMI_DIR",
  ]

  /// Nil if the artifact needs none, or the machine has no role.
  static func credentials(
    for request: ArtifactRequest, _ limits: ArtifactLimits
  ) async -> Result<AWSCredentials?, AWSError> {
    guard let own = limits.instanceRoleEnvironment,
      let source = try? ArtifactSource(request.source, options: request.options, mode: request.mode),
      case .objectStore(let location) = source.origin, !location.isGoogle,
      location.options["aws_access_key_id"] ?? location.options["aws_profile"] == nil,
      limits.environment["AWS_ACCESS_KEY_ID"] == nil
    else { return .success(nil) }
    let client: AWSClient = AWSClient(AWSConfiguration(environment: own.merging(limits.environment) { $1 }))
    do throws(AWSError) {
      return .success(try await client.roleCredentials(region: ObjectStore.region(of: location, limits)))
    } catch {
      return .failure(error)
    }
  }
}
