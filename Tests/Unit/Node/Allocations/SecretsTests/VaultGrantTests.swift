import Codec
import TemplateEngine
import Testing
import VaultAPI

@testable import Lifecycle
@testable import Secrets
@testable import Templates
@testable import Workload

@Suite struct VaultGrantTests {
  private let now = Moment(wall: Timestamp(nanoseconds: 1_000_000_000_000), steady: Timestamp(nanoseconds: 1))

  private func grant(_ json: JSONObject, isStatic: Bool = false, defaultLease: Nanoseconds? = nil) -> VaultGrant {
    var response = VaultResponse()
    response.json = json
    return VaultGrant(response, isStatic: isStatic, defaultLease: defaultLease, generation: 1, at: now)
  }

  private func due(_ grant: VaultGrant?) -> Double { grant.map { ($0.lease.renewal - now.steady).seconds } ?? -1 }

  @Test func onlyAStaticSecretIsHeldBack() {
    #expect(grant(["data": ["key": "v"]], isStatic: true).held != nil)
    #expect(grant(["lease_id": "a", "lease_duration": 100]).held == nil)
    #expect(grant(["data": ["certificate": "c", "expiration": 1100]]).held == nil)
  }

  @Test func nestedValuesAndTokensAreRedactedFromNames() {
    let answer = grant(["data": ["data": ["word": "hunter2", "pins": [4711]]], "auth": ["client_token": "s.abcd"]])
    let redacted = SecretRedactor(secrets: answer.secrets, publicTexts: [])
    #expect(redacted("word/hunter2/4711/s.abcd") == "word/[redacted]/[redacted]/[redacted]")
  }

  @Test func eachKindOfSecretIsDueBeforeItExpires() {
    #expect((50...60).contains(due(grant(["lease_id": "a", "lease_duration": 100, "renewable": true]))))
    #expect((80...90).contains(due(grant(["lease_id": "a", "lease_duration": 100]))))
    #expect((50...60).contains(due(grant(["auth": ["client_token": "t", "lease_duration": 100, "renewable": true]]))))
    #expect((80...90).contains(due(grant(["data": ["certificate": "c", "expiration": 1100]]))))
    #expect(due(grant(["data": ["last_vault_rotation": "x", "ttl": 9]])) == 10)
    #expect((8...9).contains(due(grant(["data": ["secret_id": "s", "secret_id_ttl": 10]]))))
    #expect((240...270).contains(due(grant(["data": ["secret_id": "s", "secret_id_ttl": 0]]))))
    #expect((48...54).contains(due(grant(["lease_duration": 2_764_800], isStatic: true))))
    #expect((240...270).contains(due(grant(["data": ["ciphertext": "c"]]))))
    #expect(!grant(["auth": ["client_token": "root", "lease_duration": 0]]).lease.expires)
  }

  @Test func aWriteWithoutAnAnswerIsNil() {
    let call = TemplateDependency("secret", ["kv/a", "b=c"])
    #expect(grant([:]).value(of: call)?.isTrue == false)
    #expect(grant(["data": ["a": "b"]]).value(of: call)?.isTrue == true)
  }

  @Test func theNodesDefaultLeaseIsForSecretsThatStateNone() {
    let long = Nanoseconds.seconds(1000)
    #expect((800...900).contains(due(grant([:], isStatic: true, defaultLease: long))))
    #expect((800...900).contains(due(grant(["lease_duration": 2_764_800], isStatic: true, defaultLease: long))))
    #expect((800...900).contains(due(grant(["data": ["ciphertext": "c"]], defaultLease: long))))
    #expect((8...9).contains(due(grant(["lease_duration": 10], isStatic: true, defaultLease: long))))
    #expect((8...9).contains(due(grant(["lease_id": "a", "lease_duration": 10], defaultLease: long))))
    #expect((48...54).contains(due(grant([:], isStatic: true, defaultLease: .zero))))
  }

  @Test func aLeaseNearItsMaximumIsReplaced() {
    let lease = grant(["lease_id": "a", "lease_duration": 90, "renewable": true])
    #expect((20...24).contains(due(lease.renewed(for: .seconds(40), at: now))))
    #expect(lease.renewed(for: .seconds(40), at: now)?.content == lease.content)
    #expect(lease.renewed(for: .seconds(30), at: now) == nil)
  }

  @Test(arguments: [Int64.min, -1, 0, .max]) func noNumberOfVaultsTrapsOrMakesItSpin(number: Int64) {
    let value = JSONValue.int(number)
    for data: JSONValue in [
      ["certificate": "c", "expiration": value], ["last_vault_rotation": "x", "ttl": value], [:],
      ["secret_id": "s", "secret_id_ttl": value],
    ] {
      #expect(due(grant(["data": data, "lease_duration": value])) >= 0.8)
    }
  }

  @Test func argumentsOfAWriteStayOutOfMessages() throws {
    let write = TemplateDependency("secret", ["transit/encrypt/k", "plaintext=hunter2=", ""])
    #expect(try VaultTemplateSource.request(write).operation == .write(["plaintext": "hunter2="]))
    #expect(!write.withoutSecrets.description.contains("hunter2"))
    let error = #expect(throws: ClientError.self) {
      try VaultTemplateSource.request(TemplateDependency("secret", ["a", "hunter2"]))
    }
    #expect(error?.message == "secret \"a\": argument 2 is not \"name=value\"")
  }
}
