internal import Isolation
internal import Linux

/// A task's user, as far as it decides what the task can do with the host's files.
struct RootUser {
  /// The host's account whose read rights the task has; nil if it may read everything.
  let reader: Account?
  /// Whether the task is exactly `reader`, and can neither become another user nor override permissions.
  let isFixed: Bool

  /// Blocks.
  init(of sandbox: Sandbox, root: Root) {
    let name = sandbox.user ?? "root"
    let account = sandbox.directoryAccount ?? Accounts.ofHost.account(name)
    let reader = Account.reader(name, known: sandbox.directoryAccount, among: sandbox.userNamespace)

    let isReader = account?.uid == reader.uid && account?.gid == reader.gid && reader.uid != 0
    isFixed = isReader && sandbox.gainsNoPrivileges && !Self.hasOwnAccounts(sandbox, root)

    // With the host's ids, nothing but the task's own credentials limits what it reads.
    self.reader = isFixed || sandbox.userNamespace != nil ? reader : nil
  }

  var bindIDs: BindIDs? {
    reader.map { BindIDs(onlyOwner: isFixed ? nil : $0.uid, groups: Set([$0.gid] + $0.groups).sorted()) }
  }

  /// The ids that a fixed user must never get, because its binds would open their files to it.
  var otherUserIDs: [ClosedRange<UInt32>] {
    guard isFixed, let uid = reader?.uid else { return [] }

    assert(uid > 0 && uid < .max, "a fixed user is not root, and the largest number is no id")
    return [0...(uid - 1), (uid + 1)...UInt32.max]
  }

  /// Whether the job or the node gives the task account files in which its user may have other ids.
  private static func hasOwnAccounts(_ sandbox: Sandbox, _ root: Root) -> Bool {
    let replaced = sandbox.mounts.map(\.target) + root.entries.filter { $0.source != $0.target }.map(\.target)
    return [Accounts.passwdPath, "/etc/group"].contains { path in
      replaced.contains(where: path.isWithin)
        || (try? FileStatus.of(root.taskDirectory + path, followLink: false)).map { $0.size > 0 } == true
    }
  }
}
