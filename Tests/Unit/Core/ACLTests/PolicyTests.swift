import Model
import Testing

@testable import ACL

@Suite struct PolicyTests {
  @Test func hclAndJSONMeanTheSame() throws {
    let hcl = """
      # A comment.
      namespace "a*" {
        policy       = "read"
        capabilities = ["read-logs"]
        variables {
          path "x/*" { capabilities = ["read"] }
        }
      }
      node_pool "gpu" { policy = "write" }
      host_volume "data" { capabilities = ["mount-readonly"] }
      node { policy = "read" }
      agent { policy = "deny" }
      operator { capabilities = ["snapshot-save"] }
      plugin { policy = "list" }
      quota { policy = "read" }
      """
    let json = """
      {"namespace": {"a*": {"policy": "read", "capabilities": ["read-logs"],
                            "variables": {"path": {"x/*": {"capabilities": ["read"]}}}}},
       "node_pool": {"gpu": {"policy": "write"}}, "host_volume": [{"data": {"capabilities": ["mount-readonly"]}}],
       "node": {"policy": "read"}, "agent": {"policy": "deny"}, "operator": {"capabilities": ["snapshot-save"]},
       "plugin": {"policy": "list"}, "quota": {"policy": "read"}}
      """
    let policy = try Policy(parsing: hcl)
    #expect(try Policy(parsing: json) == policy)
    #expect(policy.rules.map(\.scope) == Capability.Scope.allCases)
    #expect(try Policy(parsing: "").rules == [])
    #expect(policy.rules[1].capabilities == [.variableRead, .variableList])
  }

  @Test(arguments: [
    ("# nothing", "no rules"), ("node {", "rules:1"), (#"nod { policy = "read" }"#, "node"),
    (#"namespace "a" { polcy = "deny" }"#, "polcy"),
    (#"namespace "a" { policy = "list" }"#, "read, write, scale or deny"),
    (#"namespace "a" { capabilities = ["read-jobs"] }"#, "read-job\""), (#"namespace { policy = "read" }"#, "label"),
    (#"namespace "a" { capabilities = ["management"] }"#, "not a capability"), (#"namespace "a b" {}"#, "letters"),
    (#"namespace "a" { capabilities = "deny" }"#, "list"), (#"namespace "a" { variables {} }"#, "no path"),
    (#"namespace "a" { variables { path "/x" {} } }"#, "slash"), ("agent {}", "must be read, write or deny"),
    (#"node { policy = "deny" } node { policy = "write" }"#, "only one node"),
    (#"operator { capabilities = ["write"] }"#, "not a capability"), (#"{"node": 3}"#, "node"),
    (String(repeating: " ", count: 300_000), "limit"),
  ])
  func aMalformedPolicyIsRefusedWithTheCause(text: String, cause: String) {
    let error = #expect(throws: PolicyError.self) { try Policy(parsing: text) }
    #expect(error?.description.contains(cause) == true, "\(error?.description ?? "")")
  }

  /// Every pattern and text of up to four characters, against the definition.
  @Test func globsMatchAsDefined() {
    func matches(_ pattern: Substring, _ text: Substring) -> Bool {
      guard let first = pattern.first else { return text.isEmpty }
      if first == "*" {
        return matches(pattern.dropFirst(), text) || !text.isEmpty && matches(pattern, text.dropFirst())
      }
      return first == text.first && matches(pattern.dropFirst(), text.dropFirst())
    }
    func words(of letters: String) -> [String] {
      (0..<4).reduce([""]) { shorter, _ in [""] + shorter.flatMap { word in letters.map { word + String($0) } } }
    }
    for pattern in words(of: "ab*") {
      let wrong = words(of: "ab").filter { Glob(pattern).matches($0) != matches(pattern[...], $0[...]) }
      #expect(wrong == [], "\(pattern)")
    }
  }
}
