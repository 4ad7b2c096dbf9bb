internal import Codec
internal import TemplateEngine
internal import Templates
internal import VaultAPI

// Secrets in templates: the types and fields that consul-template documents.
extension VaultGrant: TemplateAnswer {
  /// A renewal is no change, and neither is the id of the request.
  var content: [UInt8] {
    guard let response else { return [] }
    return Binary.encode(
      Content(
        data: response.data, lease: response.leaseID ?? "", token: response.token ?? "", spelling: response.spelling))
  }

  /// Vault itself ends the password of a static role.
  var held: [UInt8]? {
    guard let data = response?.data, !isLeased, !isGenerated, data["last_vault_rotation"] == nil,
      data["rotation_period"] == nil
    else { return nil }
    var timeless: VaultGrant = VaultGrant()
    timeless.response = response
    return Binary.encode(timeless)
  }

  init(held: [UInt8]) throws { self = try Binary.decode(Self.self, from: held) }

  private struct Content: Record {
    var data: JSONObject = JSONObject()
    var lease: String = ""
    var token: String = ""
    var spelling: JSONValue?

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Data", &data)
      v.field(2, "Lease", &lease)
      v.field(3, "Token", &token)
      v.field(4, "Spelling", &spelling)
    }
  }

  var secrets: [[UInt8]] {
    guard let response else { return [] }
    return (Self.leaves(of: .object(response.data)) + [response.token ?? ""]).map { Array($0.utf8) }
  }

  private static func leaves(of value: JSONValue) -> [String] {
    switch value {
    case .null, .bool: []
    case .int, .double: [JSON.text(value)]
    case .string(let text): [text]
    case .array(let elements): elements.flatMap(leaves)
    case .object(let object): object.members.flatMap { leaves(of: $0.value) }
    }
  }

  var redacted: VaultGrant? {
    guard let json = response?.json else { return nil }
    var copy = self
    copy.response?.json = Self.redacted(.object(json)).objectValue ?? JSONObject()
    copy.response?.spelling = nil
    return copy
  }

  private static func redacted(_ value: JSONValue) -> JSONValue {
    switch value {
    case .null, .bool: return value
    case .int, .double: return 0
    case .string: return "[redacted]"
    case .array(let elements): return .array(elements.map(redacted))
    case .object(var object):
      for (key, member) in object.members { object[key] = redacted(member) }
      return .object(object)
    }
  }

  func value(of dependency: TemplateDependency) -> TemplateValue? {
    switch dependency.function {
    case "secrets":
      let keys = response?.data["keys"]?.arrayValue?.compactMap(\.stringValue) ?? []
      return .strings(keys.map { ByteString($0) }.sorted())
    case "pkiCert":
      guard let data = response?.data, data["certificate"]?.stringValue?.isEmpty == false else { return nil }
      return .object(IssuedCertificate(data))
    default: return response.map(Self.secret)
    }
  }

  private static func secret(_ response: VaultResponse) -> TemplateValue {
    // A write that was answered with 204.
    if response.json.members.isEmpty { return .nil }
    let json = JSONValue.object(response.json)
    let auth: KeyValuePairs<ByteString, String> = [
      "ClientToken": "client_token", "Accessor": "accessor", "Policies": "policies", "Metadata": "metadata",
      "LeaseDuration": "lease_duration", "Renewable": "renewable",
    ]
    let wrapping: KeyValuePairs<ByteString, String> = [
      "Token": "token", "TTL": "ttl", "CreationTime": "creation_time", "WrappedAccessor": "wrapped_accessor",
    ]
    return .object(
      TemplateRecord(
        "*dependency.Secret",
        [
          ("RequestID", .text(json["request_id"]?.stringValue ?? "")), ("LeaseID", .text(response.leaseID ?? "")),
          ("LeaseDuration", TemplateValue(json["lease_duration"] ?? 0)),
          ("Renewable", .bool(json["renewable"] == true)),
          ("Data", TemplateValue(.object(response.data), spelling: response.spelling).awaitingKeys(as: "secretKey")),
          ("Warnings", TemplateValue(.array(json["warnings"]?.arrayValue ?? []))),
          ("Auth", record("*dependency.SecretAuth", auth, of: json["auth"])),
          ("WrapInfo", record("*dependency.SecretWrapInfo", wrapping, of: json["wrap_info"])),
        ]))
  }

  private static func record(_ type: String, _ fields: KeyValuePairs<ByteString, String>, of json: JSONValue?)
    -> TemplateValue
  {
    guard let object = json?.objectValue else { return .nil }
    return .object(TemplateRecord(type, fields.map { ($0.key, TemplateValue(object[$0.value] ?? .null)) }))
  }
}

/// What `pkiCert` returns. Each PEM text ends in a line break.
private final class IssuedCertificate: TemplateObject {
  let typeName: String = "dependency.PemEncoded"
  let fields: [(name: ByteString, value: TemplateValue)]

  init(_ data: JSONObject) {
    func pem(_ value: JSONValue?) -> ByteString {
      let text = value?.stringValue ?? ""
      return ByteString(text.isEmpty || text.hasSuffix("\n") ? text : text + "\n")
    }
    fields = [
      ("Cert", .string(pem(data["certificate"]))), ("Key", .string(pem(data["private_key"]))),
      ("CA", .string(pem(data["issuing_ca"]))), ("CAChain", .strings((data["ca_chain"]?.arrayValue ?? []).map(pem))),
    ]
  }

  func member(_ name: ByteString) -> TemplateMember? {
    // `.Data.Cert` is the older spelling of `.Cert`.
    name == "Data" ? .field(.object(self)) : fields.first { $0.name == name }.map { .field($0.value) }
  }
}
