internal import AWS
internal import Codec

/// What a cloud's metadata service says about this machine, under the names that jobs use.
public struct CloudFingerprint: Sendable, Equatable {
  /// `platform.<cloud>.*` and `unique.platform.<cloud>.*`.
  public private(set) var attributes: [String: String] = [:]
  /// The machine's identity in the cloud.
  public private(set) var links: [String: String] = [:]
  private let cloud: CloudVendor

  /// Scripts and keys are no use in a constraint, and everybody who may read nodes would see them.
  private static let privateKeys: [String] = ["ssh-keys", "sshKeys", "windows-keys", "user-data", "kube-env"]

  /// Asks the metadata service. Nil, with nothing sent, unless the DMI data names a cloud.
  public init?(reading environment: CloudEnvironment) async throws(CloudError) {
    guard let cloud = environment.vendor, let base = environment.metadataEndpoint(of: cloud) else { return nil }
    self.cloud = cloud
    let client: RESTClient = RESTClient(metadataTimeout: .seconds(2), attempts: 1)
    switch cloud {
    case .aws:
      do { try await readEC2(InstanceMetadata(endpoint: base)) } catch { throw CloudError(error) }
    case .gce:
      let url: String = base + "/computeMetadata/v1/instance/?recursive=true"
      let document: String = try await client.text(url, headers: GoogleCredentials.metadataHeaders)
      // The id is a number that may not fit 63 bits.
      let id: String = try await client.text(
        base + "/computeMetadata/v1/instance/id", headers: GoogleCredentials.metadataHeaders)
      if let instance = RESTClient.decoded(Array(document.utf8)) { readGCE(instance, id: id) }
    case .azure:
      let url: String = base + "/metadata/instance?api-version=2021-02-01"
      readAzure(try await client.get(url, headers: AzureCredentials.metadataHeaders))
    }
    guard !links.isEmpty else { throw CloudError("the metadata service at \(base) does not name this machine") }
  }

  private mutating func set(_ name: String, _ value: String?, unique: Bool = false) {
    guard let value, !value.isEmpty else { return }
    attributes["\(unique ? "unique." : "")platform.\(cloud.rawValue).\(name)"] = value
  }

  /// A name of the user's that begins with `unique.` makes a unique attribute.
  private mutating func set(_ group: String, named name: String, _ value: String?) {
    let isUnique: Bool = name.hasPrefix("unique.")
    set("\(group).\(name.dropFirst(isUnique ? "unique.".count : 0))", value, unique: isUnique)
  }

  private mutating func readEC2(_ metadata: InstanceMetadata) async throws(AWSError) {
    let shared: [String] = ["ami-id", "instance-life-cycle", "instance-type", "placement/availability-zone"]
    let unique: [String] = [
      "hostname", "instance-id", "local-hostname", "local-ipv4", "mac", "public-hostname", "public-ipv4",
    ]
    for path in shared + unique {
      set(path.replacing("/", with: "."), try await metadata.value(path), unique: unique.contains(path))
    }
    guard let id = attributes["unique.platform.aws.instance-id"] else { return }
    links["aws.ec2"] = "\(attributes["platform.aws.placement.availability-zone"] ?? "").\(id)"
  }

  private mutating func readGCE(_ instance: JSONValue, id: String) {
    func lastSegment(_ value: JSONValue?) -> String? {
      value?.stringValue?.split(separator: "/").last.map { String($0) }
    }
    links["gce"] = id.isEmpty ? nil : id
    set("id", id, unique: true)
    set("hostname", instance["hostname"]?.stringValue, unique: true)
    set("cpu-platform", instance["cpuPlatform"]?.stringValue)
    set("machine-type", lastSegment(instance["machineType"]))
    set("zone", lastSegment(instance["zone"]))
    set("scheduling.automatic-restart", instance["scheduling"]?["automaticRestart"]?.stringValue)
    set("scheduling.on-host-maintenance", instance["scheduling"]?["onHostMaintenance"]?.stringValue)
    set("scheduling.preemptible", instance["scheduling"]?["preemptible"]?.stringValue)
    for interface in instance.list("networkInterfaces") {
      guard let network = lastSegment(interface["network"]) else { continue }
      set("network.\(network)", "true")
      set("network.\(network).ip", interface["ip"]?.stringValue, unique: true)
      for (index, access) in interface.list("accessConfigs").enumerated() {
        set("network.\(network).external-ip.\(index)", access["externalIp"]?.stringValue, unique: true)
      }
    }
    for tag in instance.list("tags").compactMap(\.stringValue) { set("tag", named: tag, "true") }
    for (key, value) in instance["attributes"]?.objectValue?.members ?? [] {
      guard !Self.privateKeys.contains(key), !key.contains("startup-script"), !key.contains("shutdown-script"),
        let text = value.stringValue, text.utf8.count <= 1024
      else { continue }
      set("attr", named: key, text.hasSuffix("\n") ? String(text.dropLast()) : text)
    }
  }

  private mutating func readAzure(_ instance: JSONValue) {
    let compute: JSONValue = instance["compute"] ?? .null
    links["azure"] = compute["vmId"]?.stringValue
    set("id", compute["vmId"]?.stringValue, unique: true)
    set("name", compute["name"]?.stringValue, unique: true)
    let shared: [String: String] = [
      "location": "location", "resource-group": "resourceGroupName", "scale-set": "vmScaleSetName", "vm-size": "vmSize",
      "zone": "zone",
    ]
    for (name, key) in shared { set(name, compute[key]?.stringValue) }
    let interface: JSONValue? = instance["network"]?.list("interface").first
    set("mac", interface?["macAddress"]?.stringValue, unique: true)
    for family in ["ipv4", "ipv6"] {
      let address: JSONValue? = interface?[family]?.list("ipAddress").first
      set("local-" + family, address?["privateIpAddress"]?.stringValue, unique: true)
      set("public-" + family, address?["publicIpAddress"]?.stringValue, unique: true)
    }
    for tag in compute.list("tagsList") {
      if let name = tag["name"]?.stringValue { set("tag", named: name, tag["value"]?.stringValue) }
    }
  }
}
