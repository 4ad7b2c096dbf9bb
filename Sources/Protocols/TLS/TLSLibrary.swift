internal import CGnuTLS

/// GnuTLS, which is not linked but loaded.
public enum TLSLibrary {
  /// Loads it now, which its first use does otherwise. Where it is missing the program ends, naming the package.
  public static func load() { serai_gnutls_load() }
}
