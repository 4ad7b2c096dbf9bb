public import AWS
internal import Codec
internal import Glibc
internal import Linux
internal import Net

/// What this machine and the agent's variables say about the cloud and its metadata services.
public struct CloudEnvironment: Sendable {
  let variables: [String: String]

  private static let metadataAddress: String = "http://169.254.169.254"

  /// With these variables.
  public init(variables: [String: String]) { self.variables = variables }

  /// With this process's variables.
  public init() {
    var variables: [String: String] = [:]
    var entry: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> = environ
    while let text = entry.pointee {
      if let (name, value) = String(cString: text).cut(atFirst: "="), variables[name] == nil { variables[name] = value }
      entry += 1
    }
    self.variables = variables
  }

  /// A variable that is set and not empty.
  subscript(name: String) -> String? { variables[name].flatMap { $0.isEmpty ? nil : $0 } }

  /// How these variables say to reach AWS.
  public var aws: AWSConfiguration { AWSConfiguration(environment: variables) }

  /// The cloud that the DMI data names.
  public var vendor: CloudVendor? { .detect(aws) }

  /// The URL of a cloud's metadata service: the configured one, else the standard address on a machine of that cloud.
  func metadataEndpoint(of cloud: CloudVendor) -> String? {
    if cloud == .aws { return InstanceMetadata.endpoint(aws, vendor: vendor) }
    let given: String? = cloud == .gce ? self["GCE_METADATA_HOST"] ?? self["GCE_ENV_URL"] : self["AZURE_ENV_URL"]
    return given.map { Self.origin(of: URLParts($0).scheme == nil ? "http://" + $0 : $0) }
      ?? (vendor == cloud ? Self.metadataAddress : nil)
  }

  /// All of a URL before its path. It decides who gets a token, so unlike `URLParts.origin` it keeps user information and
  /// whatever else another parser might take for the host.
  static func origin(of url: String) -> String {
    url.split(separator: "/", omittingEmptySubsequences: false).prefix(3).joined(separator: "/").lowercased()
  }

  static func read(_ path: String, as what: String) throws(CloudError) -> [UInt8] {
    do {
      return try Files.read(path, limit: 1 << 20)
    } catch {
      throw CloudError("cannot read \(what): \(error)")
    }
  }
}
