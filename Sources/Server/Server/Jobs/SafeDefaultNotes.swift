// What `job validate` says of the changelog's safe defaults, where they change what a job does without refusing it.
//
// A note needs a sign in the file. It ends when the file decides the matter, or the job runs with these defaults already. Three
// defaults concern almost every batch job, prestart task or image, so they are named only for a job of an earlier release.

internal import Codec
internal import Model

extension Job {
  /// One sentence for each safe default that this canonical job shows a sign of.
  /// - Parameter stored: the job's current version in the cluster, if one is known.
  func safeDefaultNotes(after stored: Job?) -> [String] {
    if stored?.hasSafeDefaults == true { return diskWaitNotes }
    var notes = ProblemList(diskWaitNotes + missingKeyNotes)

    for group in taskGroups {
      notes += group.routingNotes.map { "group \"\(group.name)\" > \($0)" }
      let localTasks: Set<String> = group.tasksOnLoopback
      let ownServices = Set(group.allServices.filter { !$0.isConsul }.map(\.name))

      for task in group.tasks where !task.isBuiltInProxy {
        let texts: [String] = task.settingTexts
        var found: [String?] = [
          task.tokenNote(texts), task.hiddenHostNote(texts, among: localTasks), task.peerListNote(ownServices),
          task.readOnlyNote, task.runtimeNote, task.hiddenFileNote(texts),
        ]
        if stored != nil { found += [task.outOfMemoryNote(in: self), task.prestartNote, task.tagNote] }
        notes += found.compactMap { $0 }.map { "group \"\(group.name)\" > task \"\(task.name)\": \($0)" }
      }
    }
    return notes.all
  }
}

extension TaskGroup {
  /// The names of the tasks that resolve to 127.0.0.1.
  fileprivate var tasksOnLoopback: Set<String> {
    guard networks.first?.hasOwnNamespace == true else { return [] }

    let addresses: [String: String] = localNames
    return Set(tasks.map { $0.name.lowercased() }.filter { addresses[$0] == "127.0.0.1" })
  }

  /// Names the services that are listed at an address on the bridge.
  fileprivate var routingNotes: [String] {
    let bridged: [Service] =
      networks.first?.mode == "bridge" ? allServices : tasks.filter(\.hasOwnBridgeAddress).flatMap(\.services)

    return bridged.filter { !$0.isPrivate && $0.address.isEmpty }
      .filter { ["alloc", "alloc_ipv6", "driver"].contains($0.addressMode) }
      .map { service in
        "service \"\(service.name)\": with address_mode \"\(service.addressMode)\", other machines reach it only if "
          + "its node has bridge_network_allow_routing = true"
      }
  }
}

extension JobTask {
  private static let hiddenPaths: [String] = ["/etc/serai.d", "/etc/nomad.d", "/etc/systemd/system"]
  private static let hostDirectories: Set<Substring> = ["bin", "etc", "lib", "lib64", "sbin", "usr"]

  private var seesHostDirectories: Bool { ["exec", "java"].contains(driver) }

  /// Outside a group's network, a container is on the bridge unless it chooses another mode.
  fileprivate var hasOwnBridgeAddress: Bool {
    ContainerOptions.drivers.contains(driver) && config["network_mode"]?.stringValue ?? "bridge" == "bridge"
  }

  /// What it is told in `config`, `env` and inline templates. The image is left out, because `redis:7` looks like an address.
  fileprivate var settingTexts: [String] {
    let values: [JSONValue] = config.members.filter { $0.0 != "image" }.flatMap { $0.1.arrayValue ?? [$0.1] }
    return values.compactMap(\.stringValue) + env.map { "\($0.key)=\($0.value)" } + templates.compactMap(\.embeddedTmpl)
  }

  /// For Traefik's provider, and whatever names the API's usual port. The Task API's socket needs no token.
  fileprivate func tokenNote(_ texts: [String]) -> String? {
    let settings: [String] = texts.map { $0.lowercased().replacing("_", with: ".") }
    let isTraefik: Bool = settings.contains { $0.contains("providers.nomad") }
    guard isTraefik || settings.contains(where: { $0.contains(":4646") }),
      !settings.contains(where: { $0.contains("token") || $0.contains("api.sock") })
    else { return nil }

    return "the API needs a token, unless the agents have acl { enabled = false }. Add identity { env = true } and "
      + (isTraefik ? "--providers.nomad.endpoint.token=${NOMAD_TOKEN}" : "send ${NOMAD_TOKEN} with each request")
  }

  fileprivate func hiddenHostNote(_ texts: [String], among localTasks: Set<String>) -> String? {
    guard !localTasks.isEmpty, let host = texts.flatMap(Self.hosts).filter(localTasks.contains).min() else {
      return nil
    }
    return "\"\(host)\" is a task of the group, so that name resolves to 127.0.0.1. If you mean another host, write "
      + "its full name or rename the task"
  }

  /// The words of a text that stand where a host does: in `//db`, `@db`, `db:5432` and `DB_HOST=db`.
  private static func hosts(in text: String) -> [String] {
    let bytes = [UInt8](text.lowercased().utf8)
    let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
    let letters = UInt8(ascii: "a")...UInt8(ascii: "z")
    let words = bytes.split { !letters.contains($0) && !digits.contains($0) && !"-_.".utf8.contains($0) }

    return words.filter { word in
      let before = bytes[..<word.startIndex]
      let after = bytes[word.endIndex...]
      let hasPort: Bool = after.first == UInt8(ascii: ":") && after.dropFirst().first.map(digits.contains) == true
      // In `//db:password@host` the word is a user.
      if after.first == UInt8(ascii: ":") { return hasPort }
      return ["//", "@", "host="].contains { before.suffix($0.utf8.count).elementsEqual($0.utf8) }
    }.map { String(decoding: $0, as: UTF8.self) }
  }

  fileprivate func peerListNote(_ ownServices: Set<String>) -> String? {
    let listing: [String] = templates.compactMap(\.embeddedTmpl).filter { $0.contains("nomadService ") }
    let arguments: [String] = listing.flatMap { $0.split(separator: "nomadService ").dropFirst() }
      .map { String($0.dropFirst().prefix { $0 != "\"" && $0 != "`" }) }
    guard let name = arguments.first(where: ownServices.contains) else { return nil }

    return "nomadService \"\(name)\" leaves out an instance that fails while another passes. If its instances must "
      + "find each other before they pass, write \"\(name)|any\""
  }

  /// Only root, and a task beside its own template or artifact, could write in the host's directories.
  fileprivate var readOnlyNote: String? {
    guard seesHostDirectories, config["writable_dirs"] == nil, config["readonly_root"] != true else { return nil }

    let destinations: [String] = templates.compactMap(\.destPath) + artifacts.compactMap(\.relativeDest)
    let hasFileThere: Bool = destinations.contains {
      $0.split(separator: "/").first.map(Self.hostDirectories.contains) == true
    }
    guard hasFileThere || ["root", "0"].contains(user) else { return nil }
    return "the host's directories, such as /etc, are read-only for every user, also beside a template. If the task "
      + "writes in one, name it in writable_dirs; an empty list confirms that it does not"
  }

  fileprivate var runtimeNote: String? {
    guard driver == "exec", config["command"]?.stringValue?.split(separator: "/").last == "java" else { return nil }
    return "a JVM under exec sees an upgrade of the host's runtime, and may then need a restart. The java driver keeps "
      + "the runtime of its start"
  }

  fileprivate func hiddenFileNote(_ texts: [String]) -> String? {
    guard seesHostDirectories || driver == "qemu",
      let path = Self.hiddenPaths.first(where: { path in texts.contains { $0.contains(path) } })
    else { return nil }
    return "the task sees \(path) empty. Move what it reads there, such as a CA certificate, to another directory"
  }

  fileprivate func outOfMemoryNote(in job: Job) -> String? {
    let runsOnce: Bool =
      if let lifecycle, !lifecycle.hook.isEmpty { !lifecycle.sidecar } else { !job.isLongRunning }
    guard runsOnce, !survivesOOMKills else { return nil }
    return
      "an out-of-memory kill of any of its processes fails it. If it copes with that, set survives_oom_kills = true"
  }

  fileprivate var prestartNote: String? {
    guard lifecycle?.hook == "prestart", lifecycle?.sidecar == false else { return nil }
    return "it runs again after a reboot of its node, so make it safe to repeat"
  }

  fileprivate var tagNote: String? {
    guard ContainerOptions.drivers.contains(driver), config["force_pull"] != true,
      let image = config["image"]?.stringValue, !image.contains("@"), config["load"] == nil
    else { return nil }
    return
      "a new version asks the registry for \"\(image)\", and waits for the answer. To keep an image, name its digest"
  }
}
