import Codec
import Model
import Testing

@testable import Login

@Suite struct BindingTests {
  private let claims: JSONObject = [
    "sub": "Kate", "groups": ["ops", 7], "team": "web", "level": 3, "a/b": ["c": [["d": true]]], "http://x/y": "z",
  ]

  private func identity() throws -> Identity {
    var config = AuthMethodConfig()
    config.claimMappings = [
      "sub": "user", "level": "level", "/a~1b/c/0/d": "deep", "http://x/y": "url", "none": "none",
    ]
    config.listClaimMappings = ["groups": "groups", "team": "teams"]
    return try Identity(claims: claims, config: config)
  }

  private func rule(_ selector: String, _ type: String = "policy", _ name: String = "p") -> BindingRule {
    var rule = BindingRule()
    (rule.authMethod, rule.selector, rule.bindType, rule.bindName) = ("m", selector, type, name)
    return rule
  }

  @Test func claimsAreMappedByNameOrPointer() throws {
    #expect(try identity().values == ["user": "Kate", "level": "3", "deep": "true", "url": "z"])
    #expect(try identity().lists == ["groups": ["ops", "7"], "teams": ["web"]])
    var config = AuthMethodConfig()
    config.claimMappings = ["a/b": "object"]
    #expect(throws: LoginError.self) { try Identity(claims: claims, config: config) }
  }

  @Test(arguments: [
    ("", true), ("ops in list.groups", true), ("\"op\" in list.groups", false), ("value.user == Kate", true),
    ("value.user == \"\u{212A}ate\"", false), ("value.user matches \"^K\" and value.level == 3", true),
    ("value.none != a", true), ("a not in list.none", true), ("list.groups is empty", false), ("user != a", false),
  ])
  func selectors(selector: String, matches: Bool) throws {
    #expect(Bindings([rule(selector)], for: try identity()).policies == (matches ? ["p"] : []))
  }

  @Test func everyMatchingRuleCountsOnce() throws {
    let rules = [
      rule("", "role", "team-${value.user}"), rule(""), rule(""), rule("", "policy", "admin${value.none}"),
      rule("value.user == x", "management", ""),
    ]
    let bindings = Bindings(rules, for: try identity())
    #expect(bindings.roles == ["team-Kate"] && bindings.policies == ["p"] && !bindings.isManagement)
    #expect(bindings.problems.count == 1)
    #expect(Bindings([rule("", "management", "")], for: Identity()).isManagement)
  }

  @Test func tokenNamesAreFilledOnceAndCut() throws {
    var method = AuthMethod()
    (method.name, method.type) = ("m", "JWT")
    method.tokenNameFormat = "${auth_method_type}-${auth_method_name} ${ value.user }${value.none} $${x}"
    var identity = Identity()
    identity.values["user"] = "${value.user}"
    #expect(try method.tokenName(for: identity) == "JWT-m ${value.user} ${x}")
    identity.values["user"] = String(repeating: "é", count: 300)
    #expect(try method.tokenName(for: identity).utf8.count == 256)
  }

  @Test(arguments: [
    ("a ==", "policy", "p", "selector"), ("", "group", "p", "bind type"), ("", "role", "", "bind name"),
    ("", "management", "p", "no bind name"), ("", "role", "${list.groups}", "value.NAME"),
    ("", "role", "${", "closing"),
  ])
  func badRulesAreRefusedWithTheCause(selector: String, type: String, name: String, cause: String) {
    let error = #expect(throws: LoginError.self) { try rule(selector, type, name).validated(replacing: nil) }
    #expect(error?.description.contains(cause) == true)
  }

  @Test(arguments: [
    ("http://localhost:1234/cb", true), ("http://localhost/cb", true), ("http://localhost:1@evil.test/cb", false),
    ("http://localhost:4649/cb/x", false), ("https://ui.test/x", true), ("https://ui.test:8/x", false),
  ])
  func redirectURIs(uri: String, isAllowed: Bool) {
    #expect(RedirectURI.isAllowed(uri, by: ["http://localhost:4649/cb", "https://ui.test/x"]) == isAllowed)
  }
}
