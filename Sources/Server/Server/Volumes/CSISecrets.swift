internal import Codec
internal import Model
internal import State

/// What is encrypted of a CSI volume. The specification counts mount flags as sensitive, too.
private struct SealedCSISecrets: Record {
  var secrets: [String: String] = [:]
  var mountFlags: [String] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Secrets", &secrets)
    v.field(2, "MountFlags", &mountFlags)
  }
}

extension StoredCSIVolume {
  /// What its secrets are authenticated with: they decrypt as no other volume's, and as no variable.
  fileprivate var sealingContext: [UInt8] { Array("\0csi\0\(volume.namespace)\0\(volume.id)".utf8) }
}

/// The secrets of CSI volumes, which are encrypted with the keys of variables.
extension CSIEndpoints {
  /// Puts `volume` into `stored`, with its secrets encrypted.
  func seal(_ volume: CSIVolume, into stored: inout StoredCSIVolume) async throws {
    let hidden = SealedCSISecrets(secrets: volume.secrets, mountFlags: volume.mountOptions?.mountFlags ?? [])
    stored.volume = volume
    stored.volume.secrets = [:]
    stored.volume.mountOptions?.mountFlags = []
    (stored.sealed, stored.hasMountFlags) = (nil, !hidden.mountFlags.isEmpty)
    if hidden == SealedCSISecrets() { return }
    stored.sealed = Blob(try await keyring.variableCipher().seal(Binary.encode(hidden), stored.sealingContext))
  }

  /// The volume with its secrets and mount flags.
  func unsealed(_ stored: StoredCSIVolume) async throws -> CSIVolume {
    guard let sealed = stored.sealed else { return stored.volume }
    func opened() throws -> [UInt8]? {
      for cipher in keyring.openingCiphers {
        if let bytes = try cipher.open(sealed.bytes, stored.sealingContext) { return bytes }
      }
      return nil
    }
    if try opened() == nil { await keyring.fetchKeys() }
    guard let bytes = try opened() else {
      throw ServerError(
        .unavailable,
        "the secrets of volume \"\(stored.volume.id)\" were encrypted with a key that no server has: register the "
          + "volume again")
    }
    let hidden: SealedCSISecrets = try Binary.decode(SealedCSISecrets.self, from: bytes)
    var volume: CSIVolume = stored.volume
    volume.secrets = hidden.secrets
    volume.mountOptions?.mountFlags = hidden.mountFlags
    return volume
  }

  /// Refuses the removal of a key that the secrets of a volume are encrypted with.
  func requireNoCSISecrets(in state: StateReader, encryptedWith cipher: VariableCipher) throws {
    for (key, row) in state.csiVolumes {
      guard let sealed = row.value.sealed, try cipher.open(sealed.bytes, row.value.sealingContext) != nil else {
        continue
      }
      throw ServerError(
        .conflict,
        "the secrets of volume \"\(key.id)\" in namespace \"\(key.namespace)\" are encrypted with this key: "
          + "`serai operator root keyring rotate -full` encrypts all with a new one")
    }
  }

  /// Encrypts the secrets of all volumes with the active key.
  func encryptCSISecretsAnew() async throws {
    for (_, row) in reader.csiVolumes where row.value.sealed != nil {
      var stored: StoredCSIVolume = row.value
      try await seal(try await unsealed(row.value), into: &stored)
      _ = try await core.propose(.csiVolumeUpsert(CSIVolumeUpsert(stored)))
    }
  }
}
