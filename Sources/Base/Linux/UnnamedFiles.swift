internal import CLinux

extension FileDescriptor {
  /// A new file without a name in this directory (O_TMPFILE), open for writing. Nobody can open it before `link`.
  ///
  /// - Throws: EOPNOTSUPP where the file system has no such files.
  public borrowing func makeUnnamedFile() throws(SystemError) -> FileDescriptor {
    FileDescriptor(adopting: try check(serai_open_unnamed(number), "open O_TMPFILE", "fd \(number)"))
  }

  /// linkat(2): gives a file from `makeUnnamedFile` a name in this directory.
  ///
  /// - Throws: EEXIST when the name is taken.
  public borrowing func link(_ file: borrowing FileDescriptor, as name: String) throws(SystemError) {
    try check(serai_link_unnamed(file.number, number, name), "link", name)
  }
}
