import Codec
import Model
import TemplateEngine
import Testing

@testable import Templates

/// What `nomadVar` and its like are in a template.
@Suite struct VariableValuesTests {
  private struct Host: TemplateHost {
    var response = NodeVariablesResponse()
    let now = TemplateTime(seconds: 0)

    func environmentVariable(_ name: ByteString) -> ByteString? { nil }
    func randomBytes(_ count: Int) -> [UInt8] { [UInt8](repeating: 0, count: count) }
    func value(of dependency: TemplateDependency) -> TemplateValue? {
      ServerAnswer.variables(response).value(of: dependency)
    }
  }

  private func render(_ text: String, _ host: Host, missingKey: TemplateEngine.Template.MissingKey = .zero) throws
    -> TemplateResult
  {
    var template = TemplateEngine.Template("t")
    template.functions = FunctionSets.ofTasks
    template.missingKey = missingKey
    try template.parse(ByteString(text))
    return template.renderTracking(host: host)
  }

  private static let variable: Variable = {
    var variable = Variable()
    (variable.namespace, variable.path) = ("default", "app/db")
    variable.items = ["user": "me", "password": "a\"b"]
    (variable.createIndex, variable.modifyIndex) = (7, 9)
    variable.createTime = 1_500_000_000
    return variable
  }()

  @Test(arguments: [
    ("{{.user}} {{.password.Value}} {{.user.Key}}", "me a\"b user"),
    ("{{range $key, $value := .}}{{$key}}={{$value}};{{end}}", "password=a\"b;user=me;"),
    ("{{range .Tuples}}{{.K}}={{.V | toJSON}};{{end}}", "password=\"a\\\"b\";user=\"me\";"),
    ("{{.Keys | join `,`}} {{.Values | join `,`}} {{index . `user`}}", "password,user a\"b,me me"),
    ("{{.password | toJSON}} {{.Parent.Items | toJSON}}", "\"a\\\"b\" {\"password\":\"a\\\"b\",\"user\":\"me\"}"),
    (
      "{{.Metadata}} {{.Metadata.Namespace}} {{.user.Metadata.ModifyIndex}} {{.Parent.Path}}", "app/db default 9 app/db"
    ),
    ("{{.Metadata.CreateTime}} {{.Metadata.CreateTime.Time.Unix}}", "1970-01-01 00:00:01.5 +0000 UTC 1"),
    ("{{.user | toYAML}}", "key: user\nvalue: me"),
    (
      "{{. | toTOML}}",
      "[password]\n  Key = \"password\"\n  Value = \"a\\\"b\"\n\n[user]\n  Key = \"user\"\n  Value = \"me\""
    ),
    (
      "{{.Metadata | toJSON}}",
      #"{"Namespace":"default","Path":"app/db","CreateIndex":7,"ModifyIndex":9,"CreateTime":1500000000,"ModifyTime":0}"#
    ),
    ("{{.Metadata.CreateTime.Time | toJSON}}", "\"1970-01-01T00:00:01.5Z\""),
    ("{{.other}}{{if .other}}x{{end}}{{if .other.Value}}y{{end}} {{.ItemsMap}}", "x map[password:a\"b user:me]"),
    ("[{{.other.Value}}][{{index . `other`}}]{{.other | toJSON}}", "[][]\"\""),
  ])
  func aVariableHasItsItemsAndTheDocumentedMethods(_ body: String, _ expected: String) throws {
    var host = Host()
    host.response.variable = Self.variable
    let result = try render("{{with nomadVar `app/db`}}\(body){{end}}", host)
    #expect(result.output.description == expected && result.missing.isEmpty)
  }

  private func renderAwaitingKeys(_ body: String) throws -> TemplateResult {
    var host = Host()
    host.response.variable = Self.variable
    return try render("{{with nomadVar `app/db`}}\(body){{end}}", host, missingKey: .awaited)
  }

  @Test(arguments: [
    "{{.other}}", "{{.other.Value}}", "{{index . `other`}}", "{{.other | toJSON}}", "{{printf `%s:%s` .user .other}}",
    "{{$x := .other}}{{$x}}", "{{.ItemsMap.other}}", "{{.Parent.Items.other}}", "{{or .other .other}}",
    "{{with printf `a%s` .other}}{{.}}{{end}}", "{{.other.Value | parseJSON | toJSON}}",
    "{{.first | sprig_default .other}}", "{{sprig_coalesce .first .other}}", "{{sprig_ternary .other .first true}}",
  ])
  func aMissingKeyThatIsPrintedIsWaitedFor(_ body: String) throws {
    #expect(try renderAwaitingKeys(body).missing.map(\.description) == [#"variableKey("other")"#])
  }

  @Test(arguments: [
    ("{{if .other}}x{{else}}y{{end}}{{if .user}}z{{end}}", "yz"), ("{{with .other}}{{.}}{{end}}", ""),
    ("{{if .other.Value}}x{{end}}{{if not .other}}y{{end}}", "y"), ("{{or .other `d`}}", "d"),
    ("{{.other.Value | sprig_default `d`}}", "d"), ("{{if eq .other.Value `on`}}x{{end}}", ""),
    ("{{if .other.Value | trimSpace}}x{{end}}", ""), ("{{if index . `other`}}x{{end}}{{index . `user`}}", "me"),
    ("{{(sprig_dict).other}}", "<no value>"), ("{{.other | sprig_default ``}}", ""),
    ("{{.user.Value | sprig_default .other}}", "me"), ("{{sprig_coalesce .other .user.Value}}", "me"),
    ("{{sprig_ternary .other `d` false}}", "d"),
  ])
  func aMissingKeyCanBeOptional(_ body: String, _ expected: String) throws {
    let result = try renderAwaitingKeys(body)
    #expect(result.output.description == expected && result.missing.isEmpty && result.error == nil)
  }

  @Test func theKeysOfASecretAreAwaitedAtEveryDepth() throws {
    let secret = try TemplateValue(json: Array(#"{"data":{"user":"me"}}"#.utf8)).awaitingKeys(as: "secretKey")
    var template = TemplateEngine.Template("t")
    template.missingKey = .awaited
    try template.parse("{{.data.user}}{{if .data.optional}}x{{end}}{{.data.password}}")
    #expect(template.renderTracking(secret).missing.map(\.description) == [#"secretKey("password")"#])
  }

  @Test func whatIsNotThereIsWaitedForOrFalse() throws {
    let text =
      "{{with nomadVar `a`}}x{{end}}{{nomadVarExists `a`}}{{range nomadVarList}}x{{end}}{{nomadVarListSafe `b`}}"
    let result = try render(text, Host())
    #expect(result.missing.map(\.description).sorted() == [#"nomadVar("a")"#, #"nomadVarListSafe("b")"#])
    #expect(result.output.description == "false[]")
  }

  @Test func listsShowPaths() throws {
    var host = Host()
    host.response.list = ["a", "a/b"].map { path in
      var metadata = VariableMetadata()
      metadata.path = path
      return metadata
    }
    let result = try render("{{range nomadVarListSafe `a`}}{{.}} {{.Path}};{{end}}", host)
    #expect(result.output.description == "a a;a/b a/b;" && result.missing.isEmpty)
  }

  @Test func anInstanceWithALastingFaultIsListedOnlyOnRequestOrIfNonePasses() {
    var response = NodeServicesResponse()
    response.registrations = [ServiceRegistration(), ServiceRegistration()]
    response.registrations[0].tags = ["primary"]
    response.registrations[0].hasFault = true
    response.registrations[0].hasLastingFault = true
    func count(_ selector: ByteString) -> Int? {
      guard case .list(let found) = response.value(of: TemplateDependency("nomadService", [selector])) else {
        return nil
      }
      return found.count
    }
    #expect(count("db") == 1 && count("db|any") == 2 && count("primary.db") == 1)
    response.registrations[1].hasFault = true
    #expect(count("db") == 2)
  }

  @Test func questionsAreSharedAndNameTheirNamespace() {
    func query(_ function: ByteString, _ arguments: ByteString...) -> ServerQuery? {
      ServerQuery(TemplateDependency(function, arguments), namespace: "own", region: "eu")
    }
    #expect(query("nomadVar", "a/b") == .variable("a/b", namespace: "own"))
    #expect(query("nomadVarExists", "a/b@team") == .variable("a/b", namespace: "team"))
    #expect(query("nomadVarList") == .variables(prefix: "", namespace: "own"))
    #expect(query("nomadVarListSafe", "@team") == .variables(prefix: "", namespace: "team"))
    #expect(query("nomadService", "2", "key", "web") == query("nomadService", "web"))
    #expect(query("nomadVar", "") == nil && query("nomadService", "x", "key", "web") == nil && query("key", "a") == nil)
    #expect(query("nomadVar", "/a/b/@team.eu") == .variable("a/b", namespace: "team"))
    #expect(query("nomadVarList", "/a/") == .variables(prefix: "a/", namespace: "own"))
    #expect(query("nomadService", "a.b.web@eu") == .service("web", namespace: "own"))
    #expect(query("nomadServices", "@eu") == query("nomadServices") && query("nomadServices", "@us") == nil)
    for name: ByteString in ["", "web@us", ".web", "tag.", "web|passing"] {
      #expect(query("nomadService", name) == nil)
    }
    for place: ByteString in ["a@", "a@team.region"] { #expect(query("nomadVarList", place) == nil) }
    #expect(query("nomadVarList", "a@*") == .variables(prefix: "a", namespace: "*") && query("nomadVar", "a@*") == nil)
  }

  @Test func whatAVariableHoldsIsHidden() throws {
    var response = NodeVariablesResponse()
    #expect(ServerAnswer.variables(response).redacted == nil)
    response.variable = Self.variable
    guard case .variables(let hidden)? = ServerAnswer.variables(response).redacted else {
      Issue.record("nothing is hidden")
      return
    }
    #expect(hidden.variable?.items == ["user": "[redacted]", "password": "[redacted]"])
  }
}
