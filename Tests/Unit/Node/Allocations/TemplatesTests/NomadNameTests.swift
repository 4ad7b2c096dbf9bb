import TemplateEngine
import Testing

@testable import Templates

@Suite struct NomadNameTests {
  @Test(arguments: [
    (["key", "a/b"], "kv.block(a/b)"), (["keyExists", "e"], "kv.get(e)"), (["ls", "d"], "kv.list(d)"),
    (["service", "w"], "health.service(w|passing)"), (["services"], "catalog.services"),
    (["nomadVar", "x"], "nomad.var.block(x@shop.eu)"), (["nomadVar", "x@other"], "nomad.var.block(x@other.eu)"),
    (["secret", "kv/a"], "vault.read(kv/a)"), (["secret", "pki/a", "key=hidden"], "vault.write(pki/a)"),
    (["pkiCert", "pki/a", "key=hidden"], #"pkiCert("pki/a", "key=…")"#),
  ]) func aMissingValueIsNamedAsOnNomad(_ call: [String], _ name: String) {
    let dependency = TemplateDependency(ByteString(call[0]), call.dropFirst().map { ByteString($0) })
    #expect(dependency.nomadName(namespace: "shop", region: "eu") == name)
  }
}
