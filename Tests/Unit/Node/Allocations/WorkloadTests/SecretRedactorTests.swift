import Testing
import Workload

@Suite struct SecretRedactorTests {
  private let redacted = SecretRedactor(
    secrets: ["hunter2", "Zq81xKw0/pL93mmVt7", "postgres", "postgres-Xk29", "abc", "true"].map { Array($0.utf8) },
    publicTexts: ["postgres:16"])

  @Test(arguments: [
    ("hunter2", "[redacted]"),
    ("run \"a hunter2\": hunter2é", "run \"a [redacted]\": [redacted]é"),
    ("open /Zq81xKw0/pL93mmVt7: ENOENT", "open /[redacted]: ENOENT"),
    ("no host zq81xkw0", "no host [redacted]"),
    ("?key=Zq81xKw0%2FpL93mmVt7", "?key=[redacted]%2F[redacted]"),
    ("Zq81xKw0/pL…", "[redacted]…"),
    ("postgres-Xk29", "p[redacted]"),
  ])
  func secretsAndTheirFragmentsAreRemoved(_ text: String, _ expected: String) {
    #expect(redacted(text) == expected)
  }

  @Test(arguments: ["", "hunter", "pulling postgres:16", "abc", "true"])
  func otherTextStays(_ text: String) {
    #expect(redacted(text) == text)
  }
}
