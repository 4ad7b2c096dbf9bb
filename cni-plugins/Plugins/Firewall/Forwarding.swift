package import Net

/// Rules that let containers' packets through a FORWARD chain that drops by default.
package enum Forwarding {
  package static let chain: Chain = Chain(.filter, "CNI-FORWARD")

  /// Hooks `chain` into FORWARD. Packets first go through `adminChain`, which is left to the operator.
  package static func rules(adminChain: String) -> RuleSet {
    RuleSet(
      sharedChains: [chain, Chain(.filter, adminChain)],
      sharedRules: [
        chain.inserting(Rule.comment("CNI firewall plugin admin overrides") + ["-j", adminChain]),
        Chain(.filter, "FORWARD").inserting(Rule.comment("CNI firewall plugin rules") + ["-j", chain.name]),
      ])
  }
}

/// firewalld, whose own nftables table rejects forwarded packets whatever the iptables rules accept.
package struct Firewalld {
  private let program: String
  private let zone: String

  /// nil unless it is installed and running.
  package init?(programs: ProgramPath, zone: String = "trusted") {
    guard let program = programs.find("firewall-cmd"),
      (try? ChildProcess(path: program, arguments: [program, "--state"]).run())?.succeeded == true
    else { return nil }
    self.program = program
    self.zone = zone
  }

  /// Puts `source` into the zone until firewalld is reloaded.
  package func add(_ source: IPNetwork) throws { try run("--add-source=\(source)") }

  func remove(_ source: IPNetwork) throws { try run("--remove-source=\(source)") }

  func check(_ source: IPNetwork) throws { try run("--query-source=\(source)") }

  private func run(_ option: String) throws {
    let outcome = try ChildProcess(path: program, arguments: [program, "--zone=\(zone)", option]).run()
    guard outcome.succeeded else {
      let message = excerpt(outcome.errors + outcome.output)
      throw CNIError(.inputOutput, "firewall-cmd --zone=\(zone) \(option) \(outcome.ending): \(message)")
    }
  }
}
