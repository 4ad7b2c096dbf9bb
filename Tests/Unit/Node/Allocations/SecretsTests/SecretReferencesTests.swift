import Codec
import Model
import Testing

@testable import Secrets

@Suite struct SecretReferencesTests {
  private func problem(_ change: (inout JobTask) -> Void) -> String? {
    var (task, secret) = (JobTask(), TaskSecret())
    secret.name = "db"
    task.secrets = [secret]
    change(&task)
    return SecretReferences.problem(of: task, values: ["secret.db.user": "u", "secret.db.password": "hunter2"])
  }

  @Test func aNameThatStandsForNothingIsFoundWhereverItIsInterpolated() {
    let expected = #"${secret.db.typo} names no key of secret "db", which has password, user"#
    #expect(problem { $0.env = ["A": "${secret.db.user}:${secret.db.typo}"] } == expected)
    #expect(problem { $0.config = ["args": ["-c", "${secret.db.typo}"]] } == expected)
    var artifact = TaskArtifact()
    artifact.getterOptions = ["token": "${secret.db.typo}"]
    #expect(problem { $0.artifacts = [artifact] } == expected)
    #expect(
      problem { $0.user = "${secret.bd.user}" } == "${secret.bd.user} names no secret block of the task, which has db")
  }

  @Test func knownNamesAndOtherTextsPass() {
    var template = Template()
    template.embeddedTmpl = "${secret.of.another.program}"
    #expect(problem { ($0.env, $0.templates) = (["A": "${secret.db.user} ${secret} ${i} $"], [template]) } == nil)
  }
}
