internal import Digests

/// The Master Password algorithm: a site's password is computed from a master password, so nothing is stored.
///
/// The constants are those of its specification.
enum DerivedPassword {
  /// For each kind of password, the patterns to choose from. A pattern names one character class per position.
  static let patterns: [ByteString: String] = [
    "maximum": "anoxxxxxxxxxxxxxxxxx axxxxxxxxxxxxxxxxxno",
    "long": """
    CvcvnoCvcvCvcv CvcvCvcvnoCvcv CvcvCvcvCvcvno CvccnoCvcvCvcv CvccCvcvnoCvcv CvccCvcvCvcvno CvcvnoCvccCvcv \
    CvcvCvccnoCvcv CvcvCvccCvcvno CvcvnoCvcvCvcc CvcvCvcvnoCvcc CvcvCvcvCvccno CvccnoCvccCvcv CvccCvccnoCvcv \
    CvccCvccCvcvno CvcvnoCvccCvcc CvcvCvccnoCvcc CvcvCvccCvccno CvccnoCvcvCvcc CvccCvcvnoCvcc CvccCvcvCvccno
    """,
    "medium": "CvcnoCvc CvcCvcno", "short": "Cvcn", "basic": "aaanaaan aannaaan aaannaaa", "pin": "nnnn",
  ]

  private static let letters: String = "AEIOUaeiouBCDFGHJKLMNPQRSTVWXYZbcdfghjklmnpqrstvwxyz"
  private static let classes: [Character: String] = [
    "C": "BCDFGHJKLMNPQRSTVWXYZ", "c": "bcdfghjklmnpqrstvwxyz", "v": "aeiou", "n": "0123456789", "a": letters,
    "o": "@&%?,=[]_:-+*$#!'^~;()/.", "x": letters + "0123456789!@#$%^&*()",
  ]

  static func make(_ patterns: String, master: [UInt8], user: [UInt8], site: [UInt8], counter: UInt32) throws -> [UInt8]
  {
    func bigEndian(_ number: UInt32) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { Array($0) } }
    func scoped(_ name: [UInt8]) -> [UInt8] {
      Array("com.lyndir.masterpassword".utf8) + bigEndian(UInt32(clamping: name.count)) + name
    }
    let key = try Scrypt.key(master, salt: scoped(user), cost: 32_768, blockSize: 8, parallelism: 2, count: 64)
    let seed = try Digest.hmac(scoped(site) + bigEndian(counter), key: key, .sha256).map(Int.init)
    let choices = patterns.split(separator: " ")
    return zip(choices[seed[0] % choices.count], seed.dropFirst()).compactMap { name, pick in
      classes[name].map { Array($0.utf8)[pick % $0.utf8.count] }
    }
  }
}
