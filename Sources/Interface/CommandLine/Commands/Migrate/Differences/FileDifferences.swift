internal import Codec
internal import Model

/// The differences of what a task is given: templates, artifacts, identities and secrets.
extension JobDifference {
  static let ofTemplates: [JobDifference] = {
    let (templates, missing) = (Section("Templates"), Section("What is missing"))
    return [
      missing.template(
        say: "a template calls a function that Serai lacks, and will fail",
        calling: "plugin", "connect", "caLeaf", "caRoots", "peerings", "exportedServices"),
      missing.task(
        say: "a template's text is not in the job, so its functions were not checked"
      ) {
        $0.templates.contains { $0.sourcePath?.isEmpty == false }
      },
      templates.template(
        say: "without ACLs, only variables of namespaces with allocations on the node can be read",
        calling: "nomadVar", "nomadVarList", "nomadVarListSafe", "nomadVarExists"),
      templates.task(say: "env files accept more forms of names, values and backslashes") {
        $0.templates.contains { $0.envvars == true }
      },
      templates.template(
        say: "while Consul or Vault is away, the template keeps its file and retries without end",
        calling: "key", "keyOrDefault", "keyExists", "ls", "safeLs", "tree", "safeTree", "service", "services", "node",
        "nodes", "datacenters", "secret", "secrets", "pkiCert"),
      templates.template(
        say: "use_client_consul_token is on by default", calling: "key", "keyOrDefault",
        "keyExists", "ls", "safeLs", "tree", "safeTree", "service", "services"),
      templates.task(say: "a template that names another region fails at once") { task in
        task.templateActions.contains {
          $0.contains("nomad")
            && $0.split(separator: "@").dropFirst().contains { $0.prefix { $0 != "\"" }.contains(".") }
        }
      },
      templates.template(
        say: "writeToFile writes only in the task's directories, for its user",
        calling: "writeToFile"),
      templates.template(
        say: "executeTemplate is allowed, spew_dump and spew_printf print nothing, and lists are taken more freely",
        calling: "executeTemplate", "spew_dump", "spew_printf", "parseYAML", "containsAll", "containsAny",
        "containsNone",
        "containsNotAll"),
      templates.task(say: "printf \"%d\" of a variable's time prints something else") { task in
        task.templateActions.contains { $0.contains("%d") && ($0.contains("CreateTime") || $0.contains("ModifyTime")) }
      },
      templates.template(
        say: "the error text for invalid input has other words", calling: "sprig_b64dec",
        "sprig_b32dec"),
      templates.template(say: "the flag `down` and `sort \"-private\"` act", calling: "sockaddr"),
      templates.template(
        say: "a password of more than 72 bytes fails the rendering", calling: "sprig_bcrypt",
        "sprig_htpasswd"),
      templates.template(say: "sprig_decryptAES fails on invalid padding", calling: "sprig_decryptAES"),
      templates.template(
        say: "generated certificates are valid from a minute earlier", calling: "sprig_genCA",
        "sprig_genCAWithKey", "sprig_genSelfSignedCert", "sprig_genSelfSignedCertWithKey", "sprig_genSignedCert",
        "sprig_genSignedCertWithKey"),
      templates.template(say: "a bare * after an operator stands for every version", calling: "sprig_semverCompare"),
    ]
  }()

  static let ofArtifacts: [JobDifference] = {
    let artifacts = Section("Artifacts")
    @Sendable func isS3(_ source: String) -> Bool { source.hasPrefix("s3:") || source.contains("amazonaws.com/") }
    @Sendable func isGoogle(_ source: String) -> Bool {
      source.hasPrefix("gcs:") || source.hasPrefix("gs:") || source.contains("googleapis.com/storage")
    }
    @Sendable func isGit(_ source: String) -> Bool {
      ["git:", "git@", "github.com/", "gitlab.com/", "bitbucket.org/"].contains(where: source.hasPrefix)
    }
    return [
      Section("What is missing").artifact(
        say: "Mercurial, and checksum lists that are not on HTTP, cannot be fetched"
      ) {
        $0.hasPrefix("hg::") || $0.contains("checksum=file:") && !$0.contains("checksum=file:http")
      },
      artifacts.artifact(
        say: "Google's metadata service and service-account files give no credentials",
        if: isGoogle),
      artifacts.artifact(say: "a bucket that refuses the instance's role is asked anonymously", if: isS3),
      artifacts.artifact(say: "unknown options of the source are refused") {
        (isS3($0) || isGoogle($0) || isGit($0)) && $0.contains("=")
      },
      artifacts.artifact(say: "objects get mode 644, not 666") { isS3($0) || isGoogle($0) },
      artifacts.artifact(
        say: "names in the archive that are marked as UTF-8 are normalised to NFC"
      ) { source in
        [".zip", ".tar", ".tgz", ".tbz2", ".txz", ".tzst", "archive="].contains { source.contains($0) }
          && !source.contains("archive=false")
      },
      artifacts.artifact(say: "what follows // may be a file") {
        // The slashes after a scheme follow a colon.
        $0.prefix { $0 != "?" && $0 != "&" }.split(separator: "//").dropLast().contains { !$0.hasSuffix(":") }
      },
    ]
  }()

  static let ofIdentities: [JobDifference] = {
    let identity = Section("Workload identity and Vault")
    return [
      identity.task(say: "the API refuses an identity whose aud lacks nomadproject.io") { task in
        (task.identities ?? []).contains { ($0.env || $0.file) && !$0.audience.contains("nomadproject.io") }
      },
      identity.task(say: "an identity without a ttl lasts an hour, and needs a ttl if it is in env") {
        $0.allIdentities.contains { $0.isExposed && $0.lacksTTL }
      },
      identity.task(say: "token files are readable only by the task's user") { task in
        !task.isContainer && (task.identity?.file == true || (task.identities ?? []).contains(where: \.file))
      },
      identity.task(
        say: "identities are signed when needed, with keys that only an operator rotates"
      ) {
        $0.identities?.isEmpty == false
      },
      identity.task(
        say: "a task that cannot log in to Vault or read a secret waits instead of failing"
      ) { $0.vault != nil },
      identity.task(
        say: "the Vault token is replaced before it expires, and revoked with its leases when the allocation ends"
      ) { $0.vault != nil },
      identity.task(say: "it is placed by vault.configured, so also while Vault is away") { $0.vault != nil },
      identity.template(say: "a secret's numbers also work as numbers", calling: "secret"),
      identity.task(say: "each restart has pkiCert issue a new certificate") {
        $0.restartPolicy?.renderTemplates == true && $0.templatesCall(["pkiCert"])
      },
      identity.task(say: "a ${secret.…} that stands for nothing fails the task, also in env") { !$0.secrets.isEmpty },
    ]
  }()
}
