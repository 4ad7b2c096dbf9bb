internal import BaseEncoding
internal import Digests
internal import TLS

// Password hashes, derived passwords and AES.
extension FunctionSets {
  /// Steps that the slow functions cost, so that one rendering cannot run them without bound.
  enum Cost {
    static let bcrypt: Int = 50_000
    static let derivedPassword: Int = 200_000
    static let certificate: Int = 200_000
    static let privateKey: Int = 1_000_000
  }

  static func addSprigSecrets(_ table: inout FunctionTable) {
    table.add("bcrypt", [.string], result: .string) { .string(try bcrypt($0.text(0), $0.rendering)) }
    table.add("htpasswd", [.string, .string], result: .string) { call in
      let user = ByteString(bytes: call.text(0))
      if user.bytes.contains(UInt8(ascii: ":")) { return .string("invalid username: " + user) }
      return .string(user + ":" + (try bcrypt(call.text(1), call.rendering)))
    }
    table.add("derivePassword", [.sized(.uint32), .string, .string, .string, .string], result: .string) { call in
      let kind = ByteString(bytes: call.text(1))
      guard let patterns = DerivedPassword.patterns[kind] else {
        return .string("cannot find password template " + kind)
      }
      try call.rendering.charge(Cost.derivedPassword)
      let password = try DerivedPassword.make(
        patterns, master: call.text(2), user: call.text(3), site: call.text(4),
        counter: UInt32(clamping: Conversions.int64(call.value(0))))
      return .string(ByteString(bytes: password))
    }
    // The result is the initialization vector and the ciphertext, in base 64.
    table.add("encryptAES", [.string, .string], result: .string) { call in
      if call.text(1).isEmpty { return .text("") }
      let vector = call.rendering.host.randomBytes(BlockCipher.blockBytes)
      let encrypted = try BlockCipher.encrypt(call.text(1), key: cipherKey(call.text(0)), vector: vector)
      return .string(ByteString(bytes: Base64.encode(vector + encrypted)))
    }
    table.text("decryptAES", 2) { text in
      if text[1].isEmpty { return [] }
      let message = try base64Decoded(text[1])
      return try BlockCipher.decrypt(
        Array(message.dropFirst(BlockCipher.blockBytes)), key: cipherKey(text[0]),
        vector: Array(message.prefix(BlockCipher.blockBytes)))
    }
  }

  static func base64Decoded(_ text: [UInt8]) throws(FunctionFailure) -> [UInt8] {
    do { return try Base64.decode(text) } catch { throw FunctionFailure(error, "base64") }
  }

  /// The password itself, cut or filled with zeros to the length of a key.
  private static func cipherKey(_ password: [UInt8]) -> [UInt8] {
    Array((password + repeatElement(0, count: BlockCipher.keyBytes)).prefix(BlockCipher.keyBytes))
  }

  private static func bcrypt(_ password: [UInt8], _ rendering: Rendering) throws -> ByteString {
    guard password.count <= Bcrypt.maximumPasswordBytes, !password.contains(0) else {
      throw FunctionFailure("bcrypt takes a password of at most \(Bcrypt.maximumPasswordBytes) bytes, without NUL")
    }
    try rendering.charge(Cost.bcrypt)
    return ByteString(try Bcrypt.hash(password, salt: rendering.host.randomBytes(16), cost: 10))
  }
}
