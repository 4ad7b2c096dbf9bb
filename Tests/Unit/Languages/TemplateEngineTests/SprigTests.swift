import TemplateEngine
import TestOracles
import Testing

/// The sprig functions for versions, URLs, passwords, keys and times.
@Suite struct SprigTests {
  private struct Host: TemplateHost {
    func environmentVariable(_ name: ByteString) -> ByteString? { nil }
    var now: TemplateTime { TemplateTime(seconds: 1_700_000_000) }
    func randomBytes(_ count: Int) -> [UInt8] { (0..<count).map { _ in .random(in: 0...255) } }
    func value(of dependency: TemplateDependency) -> TemplateValue? { Optional.none }
  }

  private static func render(_ source: String, limits: TemplateLimits = TemplateLimits()) throws -> String {
    var template = Template("t")
    template.functions = FunctionSets.sprig
    try template.parse(ByteString(source))
    return try template.render(.nil, host: Host(), limits: limits).description
  }

  @Test(arguments: [
    (
      "{{$v := sprig_semver `v1.2-a.1+b`}}{{$v}} {{$v.Minor}} {{$v.Prerelease}} {{$v.IncMinor}}",
      "1.2.0-a.1+b 2 a.1 1.3.0"
    ),
    ("{{sprig_semver `1.0.0-2` | (sprig_semver `1.0.0-10`).Compare}}", "1"),
    ("{{sprig_semverCompare `>= 1.2, < 2 || ^3` `3.9.0`}} {{sprig_semverCompare `~1.2` `1.3.0`}}", "true false"),
    ("{{with sprig_urlParse `pg://u:p%40@[::1]:5432/a%20b?q`}}{{.hostname}} {{.path}}{{end}}", "::1 /a b"),
    ("{{sprig_urlParse `https://u:p@h:1/a%20b?q=1#f` | sprig_urlJoin}}", "https://u:p@h:1/a%20b?q=1#f"),
    ("{{sprig_decryptAES `k` `RjJvN7NXlwCBTKc37PKtkOyDmn4AM3elllzwaszgR7A=`}}", "hello"),
    ("{{sprig_encryptAES `k` `sixteen bytes...` | sprig_decryptAES `k`}}", "sixteen bytes..."),
    ("{{sprig_derivePassword 1 `long` `password` `user` `example.com`}}", "ZedaFaxcZaso9*"),
    ("{{sprig_htpasswd `me` `pw` | sprig_regexMatch `^me:\\$2a\\$10\\$.{53}$`}}", "true"),
    // A debug build aborts if an inner map is freed under the lock of the outer map.
    ("{{$m := sprig_dict}}{{$_ := sprig_set $m `a` (sprig_dict)}}{{$_ = 0}}{{sprig_set $m `a` 1}}", "map[a:1]"),
    ("{{$m := sprig_dict `a` (sprig_dict)}}{{sprig_unset $m `a`}}", "map[]"),
    ("{{sprig_sha512sum `abc` | sprig_trunc 16}}", "ddaf35a193617aba"),
    ("{{sprig_shuffle `déjà` | sprig_splitList `` | sprig_sortAlpha | sprig_join ``}}", "djàé"),
    ("{{$s := sprig_seq 40}}{{eq $s (sprig_shuffle $s)}}", "false"),
    ("{{sprig_snakecase `HTTP20xOK`}} {{sprig_kebabcase `Bld4Floor3rd`}}", "http_20x_ok bld4-floor-3rd"),
    ("{{sprig_toDate `2006 002 3pm` `2024 061 1pm` | sprig_date `Mon Jan _2 15h, __2`}}", "Fri Mar  1 13h,  61"),
  ])
  func results(_ source: String, _ expected: String) throws {
    #expect(try Self.render(source) == expected)
  }

  @Test(arguments: [
    ("{{sprig_semver `1.2.3-01`}}", "not a semantic version"), ("{{sprig_semverCompare `<>1` `1`}}", "not an operator"),
    ("{{sprig_urlParse `http://h:x/`}}", "port is not a number"), ("{{sprig_decryptAES `k` `AAAA`}}", "invalid length"),
    ("{{sprig_decryptAES `wrong` `RjJvN7NXlwCBTKc37PKtkOyDmn4AM3elllzwaszgR7A=`}}", "padding is invalid"),
    ("{{sprig_bcrypt (sprig_repeat 73 `x`)}}", "at most 72 bytes"), ("{{sprig_genCA `a` 9223372036854775807}}", "days"),
    ("{{sprig_genSelfSignedCert `a` (sprig_list `1.2.3`) nil 1}}", "not an IP address"),
    ("{{sprig_genCAWithKey `a` 1 `no key`}}", "PEM"), ("{{sprig_buildCustomCert `AAAA` `AAAA`}}", "certificate"),
    ("{{sprig_chunk 9223372036854775807 (sprig_list 1) | sprig_first | sprig_first | sprig_first}}", "expected a list"),
  ])
  func failures(_ source: String, _ expected: String) {
    let error = #expect(throws: TemplateError.self) { try Self.render(source) }
    #expect(error?.description.contains(expected) == true, "\(String(describing: error))")
  }

  @Test(arguments: ["bcrypt `x`", "genPrivateKey `rsa`", "genCA `a` 1", "derivePassword 1 `pin` `p` `u` `s`"])
  func slowFunctionsAreCharged(_ call: String) {
    let error = #expect(throws: TemplateError.self) {
      try Self.render("{{sprig_\(call)}}", limits: TemplateLimits(steps: 10_000))
    }
    #expect(error?.description.contains("budget") == true)
  }

  @Test(arguments: [("dsa", "DSA PRIVATE KEY"), ("ecdsa", "EC PRIVATE KEY"), ("ed25519", "PRIVATE KEY")])
  func keysAreInTheUsualFormats(_ algorithm: String, _ label: String) throws {
    let key = try Self.render("{{sprig_genPrivateKey `\(algorithm)`}}")
    #expect(key.hasPrefix("-----BEGIN \(label)-----\n"))
    #expect(try !Oracle.output(of: "openssl pkey -pubout <<KEY\n\(key)KEY").isEmpty)
  }

  /// OpenSSL verifies the chain, the names and the purpose of what the functions made.
  @Test(arguments: [
    "sprig_genCA `ca` 2", "sprig_genCAWithKey `ca` 2 (sprig_genPrivateKey `ed25519`)",
    "sprig_genCAWithKey `ca` 2 (sprig_genPrivateKey `ecdsa`)",
  ])
  func certificatesVerify(_ authority: String) throws {
    let script = try Self.render(
      """
      {{$made := \(authority)}}{{$ca := sprig_buildCustomCert (sprig_b64enc $made.Cert) (sprig_b64enc $made.Key) -}}
      {{$key := sprig_genPrivateKey `ecdsa` -}}
      {{$leaf := sprig_genSignedCertWithKey `web` (sprig_list `10.0.0.1` `::1`) (sprig_list `web.test`) 1 $ca $key -}}
      openssl verify -attime 1700000100 -purpose sslserver -verify_hostname web.test -verify_ip 10.0.0.1 \
      -CAfile /dev/fd/3 3<<CA <<LEAF
      {{$ca.Cert}}CA
      {{$leaf.Cert}}LEAF
      """)
    #expect(String(decoding: try Oracle.output(of: script), as: UTF8.self) == "stdin: OK\n")
  }
}
