import Cloud
import HTTP
import Testing

@Suite(.timeLimit(.minutes(10))) struct CloudFingerprintTests {
  private static let documents = [
    "/latest/meta-data/instance-id": "i-1", "/latest/meta-data/placement/availability-zone": "eu-west-1a",
    "/computeMetadata/v1/instance/id": "18446744073709551615",
    "/computeMetadata/v1/instance": """
    {"id":18446744073709551615,"zone":"projects/1/zones/us-a","tags":["web","unique.one"],
     "attributes":{"rack":"7","startup-script":"s3cret","ssh-keys":"k"},
     "networkInterfaces":[{"ip":"192.0.2.1","network":"projects/1/networks/n","accessConfigs":[{"externalIp":"198.51.100.1"}]}]}
    """,
    "/metadata/instance": """
    {"compute":{"vmId":"v","vmSize":"B1","zone":"","tagsList":[{"name":"a","value":"b;c"}]},
     "network":{"interface":[{"ipv4":{"ipAddress":[{"privateIpAddress":"192.0.2.1"}]},"ipv6":{"ipAddress":[]}}]}}
    """,
  ]

  private static let aws = [
    "unique.platform.aws.instance-id": "i-1", "platform.aws.placement.availability-zone": "eu-west-1a",
  ]
  private static let gce = [
    "unique.platform.gce.id": "18446744073709551615", "platform.gce.zone": "us-a", "platform.gce.tag.web": "true",
    "unique.platform.gce.tag.one": "true", "platform.gce.attr.rack": "7", "platform.gce.network.n": "true",
    "unique.platform.gce.network.n.ip": "192.0.2.1", "unique.platform.gce.network.n.external-ip.0": "198.51.100.1",
  ]
  private static let azure = [
    "unique.platform.azure.id": "v", "platform.azure.vm-size": "B1", "platform.azure.tag.a": "b;c",
    "unique.platform.azure.local-ipv4": "192.0.2.1",
  ]
  static let machines: [(String, String, [String: String]?)] = [
    ("sys_vendor", "Amazon EC2", aws), ("bios_version", "4.11.amazon", aws),
    ("product_name", "Google Compute Engine", gce), ("chassis_asset_tag", "7783-7084-3265-9085-8269-3286-77", azure),
    ("sys_vendor", "Microsoft Corporation", nil), ("sys_vendor", "Google", nil), ("sys_vendor", "QEMU", nil),
  ]

  @Test(arguments: machines) func onlyTheCloudThatDMINamesIsAsked(
    file: String, text: String, expected: [String: String]?
  )
    async throws
  {
    try await MockCloud.serving({ request, _ in
      let path = "/" + request.target.segments.filter { !$0.isEmpty }.joined(separator: "/")
      return Self.documents[path].map { .text($0) } ?? .text("", status: .notFound)
    }) { mock async throws in
      try mock.write(file, text + "\n")
      let found = try await CloudFingerprint(reading: CloudEnvironment(variables: mock.variables()))
      #expect(found?.attributes == expected)
      #expect(mock.requests.isEmpty == (expected == nil))
    }
  }
}
