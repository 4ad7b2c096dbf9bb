/// The user a task runs as: ids of the host (there is no user namespace yet) and what the environment says about them.
public struct Account: Sendable, Equatable {
  /// Login name; the number as text when /etc/passwd has no line for it.
  public var name: String
  /// User id.
  public var uid: UInt32
  /// Primary group id.
  public var gid: UInt32
  /// Supplementary groups, the primary one left out.
  public var groups: [UInt32]
  /// Home directory.
  public var home: String

  /// An account.
  public init(name: String, uid: UInt32, gid: UInt32, groups: [UInt32], home: String) {
    self.name = name
    self.uid = uid
    self.gid = gid
    self.groups = groups
    self.home = home
  }
}

/// Looks users up in the text of passwd(5) and group(5) files. Pure: a static program has no NSS, and the files are
/// those of the task's root. Nothing is read ahead: a task is started for one user, and its host may have thousands.
public struct Accounts: Sendable {
  private struct User {
    var name: String
    var uid: UInt32
    var gid: UInt32
    var home: String
  }
  private let passwd: [UInt8]
  private let group: [UInt8]

  /// Both files' bytes; lines that break their format are skipped, as NSS does.
  public init(passwd: [UInt8], group: [UInt8]) {
    self.passwd = passwd
    self.group = group
  }

  /// Both files' text.
  public init(passwd: String, group: String) { self.init(passwd: Array(passwd.utf8), group: Array(group.utf8)) }

  /// The account of a name or a decimal id; nil when neither fits. "nobody" is always known (65534, nogroup): it is
  /// the default user, and a minimal root may have no passwd file.
  public func account(_ user: String) -> Account? {
    // No name has a colon: what is behind it would be looked for in the next field.
    if !user.utf8.contains(UInt8(ascii: ":")), let found = find(startingWith: Array("\(user):".utf8)) {
      return account(of: found)
    }
    if let uid = Self.id(Array(user.utf8)[...]) { return account(uid) }
    if user == "nobody" { return Account(name: user, uid: Self.nogroup, gid: Self.nogroup, groups: [], home: "/") }
    return nil
  }

  /// Whether a name or a decimal id has a line of its own.
  func defines(_ user: String) -> Bool {
    guard let uid = account(user)?.uid else { return false }
    return find(where: { $0 == uid }) != nil
  }

  /// The account of a container's `user[:group]`, each a name or a decimal id; nil when a name is unknown. An id without
  /// a line is in group 0. Naming a group replaces all groups that the files give the user.
  public func account(inImage text: String) -> Account? {
    let parts = text.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
    let name: [UInt8] = parts.first.flatMap { $0.isEmpty ? nil : Array($0) } ?? [UInt8(ascii: "0")]
    var result: Account
    if let uid = Self.id(name[...]) {
      result =
        find(where: { $0 == uid }).map(account(of:)) ?? Account(name: "\(uid)", uid: uid, gid: 0, groups: [], home: "/")
    } else if let found = find(startingWith: name + [UInt8(ascii: ":")]) {
      result = account(of: found)
    } else if name.elementsEqual("root".utf8) {
      result = Account(name: "root", uid: 0, gid: 0, groups: [], home: "/")
    } else {
      return nil
    }
    guard parts.count == 2, !parts[1].isEmpty else { return result }
    guard let gid = groupID(String(decoding: parts[1], as: UTF8.self)) else { return nil }
    (result.gid, result.groups) = (gid, [])
    return result
  }

  /// The id of a group's name or decimal id; nil for an unknown name.
  public func groupID(_ name: String) -> UInt32? {
    if let gid = Self.id(Array(name.utf8)[...]) { return gid }
    for line in Self.lines(of: group) {
      let fields = line.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
      if fields.count >= 3, fields[0].elementsEqual(name.utf8), let gid = Self.id(fields[2]) { return gid }
    }
    return name == "root" ? 0 : nil
  }

  /// What of an account is true on the host, whose own files these are: the account is from files that the job may have
  /// written. It keeps the groups that the host gives to this user id, and those that the host does not have.
  public func confirmed(_ account: Account) -> Account {
    if account.uid == 0 { return account }
    let known = self.account(account.uid)
    let own = [known.gid, Self.nogroup] + known.groups
    let others = Set(
      Self.lines(of: group).compactMap { line in
        let fields = line.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        return fields.count >= 3 ? Self.id(fields[2]) : nil
      }
    ).subtracting(own)
    var confirmed = account
    if others.contains(account.gid) { confirmed.gid = known.gid }
    confirmed.groups = account.groups.filter { !others.contains($0) && $0 != confirmed.gid }
    return confirmed
  }

  /// The account of a user id; in no group where there is no line for it.
  private func account(_ uid: UInt32) -> Account {
    if let found = find(where: { $0 == uid }) { return account(of: found) }
    return Account(name: "\(uid)", uid: uid, gid: Self.nogroup, groups: [], home: "/")
  }

  /// The first well-formed line with this beginning whose user id `matches`.
  private func find(startingWith beginning: [UInt8] = [], where matches: (UInt32) -> Bool = { _ in true }) -> User? {
    for line in Self.lines(of: passwd) where line.starts(with: beginning) {
      let fields = line.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
      guard fields.count >= 7, !fields[0].isEmpty, let uid = Self.id(fields[2]), let gid = Self.id(fields[3]),
        matches(uid)
      else { continue }
      return User(name: Self.text(fields[0]), uid: uid, gid: gid, home: Self.text(fields[5]))
    }
    return nil
  }

  private func account(of user: User) -> Account {
    let name = Array(user.name.utf8)
    var groups: [UInt32] = []
    // Most groups have no members: nothing is behind their last colon.
    for line in Self.lines(of: group) where line.last != UInt8(ascii: ":") {
      let fields = line.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
      guard fields.count >= 4, !fields[3].isEmpty, let gid = Self.id(fields[2]), gid != user.gid,
        fields[3].split(separator: UInt8(ascii: ",")).contains(where: { $0.elementsEqual(name) })
      else { continue }
      groups.append(gid)
    }
    return Account(
      name: user.name, uid: user.uid, gid: user.gid, groups: groups, home: user.home.isEmpty ? "/" : user.home)
  }

  static let nogroup: UInt32 = 65534

  private static func lines(of bytes: [UInt8]) -> some Sequence<ArraySlice<UInt8>> {
    bytes.split(separator: UInt8(ascii: "\n"))
  }

  private static func text(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }

  /// A decimal id of ASCII digits, below 2^32 - 1 (which means "no change" to the kernel).
  private static func id(_ text: ArraySlice<UInt8>) -> UInt32? {
    guard !text.isEmpty, text.count <= 10, text.allSatisfy({ $0 >= 48 && $0 <= 57 }),
      text.count == 1 || text.first != 48
    else { return nil }
    let value = text.reduce(UInt64(0)) { $0 * 10 + UInt64($1 - 48) }
    return value < UInt64(UInt32.max) ? UInt32(value) : nil
  }
}
