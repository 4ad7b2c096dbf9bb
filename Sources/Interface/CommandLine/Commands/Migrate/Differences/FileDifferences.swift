internal import Codec
internal import Model

/// The differences of what a task is given: templates, artifacts, identities and secrets.
extension JobDifference {
  static let ofTemplates: [JobDifference] = {
    let (templates, missing) = (Section("Templates"), Section("What is missing"))
    return [
      missing.template(
        "templates and secrets", say: "a template calls a function that Serai lacks, and will fail",
        calling: "plugin", "connect", "caLeaf", "caRoots", "peerings", "exportedServices"),
      missing.task(
        "templates and secrets", say: "a template's text is not in the job, so its functions were not checked"
      ) {
        $0.templates.contains { $0.sourcePath?.isEmpty == false }
      },
      templates.template(
        "reads only the variables of namespaces",
        say: "without ACLs, only variables of namespaces with allocations on the node can be read",
        calling: "nomadVar", "nomadVarList", "nomadVarListSafe", "nomadVarExists"),
      templates.task("Env files may also have", say: "env files accept more forms of names, values and backslashes") {
        $0.templates.contains { $0.envvars == true }
      },
      templates.template(
        "never fails because Consul or Vault",
        say: "while Consul or Vault is away, the template keeps its file and retries without end",
        calling: "key", "keyOrDefault", "keyExists", "ls", "safeLs", "tree", "safeTree", "service", "services", "node",
        "nodes", "datacenters", "secret", "secrets", "pkiCert"),
      templates.template(
        "`use_client_consul_token`", say: "use_client_consul_token is on by default", calling: "key", "keyOrDefault",
        "keyExists", "ls", "safeLs", "tree", "safeTree", "service", "services"),
      templates.task("names a region other", say: "a template that names another region fails at once") { task in
        task.templateActions.contains {
          $0.contains("nomad")
            && $0.split(separator: "@").dropFirst().contains { $0.prefix { $0 != "\"" }.contains(".") }
        }
      },
      templates.template(
        "`writeToFile` writes", say: "writeToFile writes only in the task's directories, for its user",
        calling: "writeToFile"),
      templates.template(
        "`executeTemplate` is not",
        say: "executeTemplate is allowed, spew_dump and spew_printf print nothing, and lists are taken more freely",
        calling: "executeTemplate", "spew_dump", "spew_printf", "parseYAML", "containsAll", "containsAny",
        "containsNone",
        "containsNotAll"),
      templates.task("of a variable's time", say: "printf \"%d\" of a variable's time prints something else") { task in
        task.templateActions.contains { $0.contains("%d") && ($0.contains("CreateTime") || $0.contains("ModifyTime")) }
      },
      templates.template(
        "For invalid input", say: "the error text for invalid input has other words", calling: "sprig_b64dec",
        "sprig_b32dec"),
      templates.template(
        "In address templates", say: "the flag `down` and `sort \"-private\"` act", calling: "sockaddr"),
      templates.template(
        "more than 72 bytes", say: "a password of more than 72 bytes fails the rendering", calling: "sprig_bcrypt",
        "sprig_htpasswd"),
      templates.template(
        "padding is invalid", say: "sprig_decryptAES fails on invalid padding", calling: "sprig_decryptAES"),
      templates.template(
        "Generated certificates", say: "generated certificates are valid from a minute earlier", calling: "sprig_genCA",
        "sprig_genCAWithKey", "sprig_genSelfSignedCert", "sprig_genSelfSignedCertWithKey", "sprig_genSignedCert",
        "sprig_genSignedCertWithKey"),
      templates.template(
        "a bare `*`", say: "a bare * after an operator stands for every version", calling: "sprig_semverCompare"),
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
        "`hg::`", say: "Mercurial, and checksum lists that are not on HTTP, cannot be fetched"
      ) {
        $0.hasPrefix("hg::") || $0.contains("checksum=file:") && !$0.contains("checksum=file:http")
      },
      artifacts.artifact(
        "Google's metadata service", say: "Google's metadata service and service-account files give no credentials",
        if: isGoogle),
      artifacts.artifact(
        "refuses the instance's role", say: "a bucket that refuses the instance's role is asked anonymously", if: isS3),
      artifacts.artifact("Unknown options of git", say: "unknown options of the source are refused") {
        (isS3($0) || isGoogle($0) || isGit($0)) && $0.contains("=")
      },
      artifacts.artifact("An S3 prefix may end", say: "objects get mode 644, not 666") { isS3($0) || isGoogle($0) },
      artifacts.artifact(
        "normalised to NFC", say: "names in the archive that are marked as UTF-8 are normalised to NFC"
      ) { source in
        [".zip", ".tar", ".tgz", ".tbz2", ".txz", ".tzst", "archive="].contains { source.contains($0) }
          && !source.contains("archive=false")
      },
      artifacts.artifact("may name a file", say: "what follows // may be a file") {
        // The slashes after a scheme follow a colon.
        $0.prefix { $0 != "?" && $0 != "&" }.split(separator: "//").dropLast().contains { !$0.hasSuffix(":") }
      },
    ]
  }()

  static let ofIdentities: [JobDifference] = {
    let identity = Section("Workload identity and Vault")
    return [
      identity.task("accepts only identities whose", say: "the API refuses an identity whose aud lacks nomadproject.io")
      { task in
        (task.identities ?? []).contains { ($0.env || $0.file) && !$0.audience.contains("nomadproject.io") }
      },
      identity.task("always expires", say: "an identity without a ttl lasts an hour, and needs a ttl if it is in env") {
        $0.allIdentities.contains { $0.isExposed && $0.lacksTTL }
      },
      identity.task("Token files are readable", say: "token files are readable only by the task's user") { task in
        !task.isContainer && (task.identity?.file == true || (task.identities ?? []).contains(where: \.file))
      },
      identity.task(
        "Identities are signed when", "Signing keys rotate only",
        say: "identities are signed when needed, with keys that only an operator rotates"
      ) {
        $0.identities?.isEmpty == false
      },
      identity.task(
        "cannot log in to Vault", say: "a task that cannot log in to Vault or read a secret waits instead of failing"
      ) { $0.vault != nil },
      identity.task(
        "cannot be renewed is replaced", "is revoked when its allocation ends",
        say: "the Vault token is replaced before it expires, and revoked with its leases when the allocation ends"
      ) { $0.vault != nil },
      identity.task("Without `default_identity`", say: "it is placed by vault.configured, so also while Vault is away")
      { $0.vault != nil },
      identity.template("A secret's numbers", say: "a secret's numbers also work as numbers", calling: "secret"),
      identity.task("issue a new certificate", say: "each restart has pkiCert issue a new certificate") {
        $0.restartPolicy?.renderTemplates == true && $0.templatesCall(["pkiCert"])
      },
      identity.task("that stands for nothing", say: "a ${secret.…} that stands for nothing fails the task, also in env")
      { !$0.secrets.isEmpty },
    ]
  }()
}
