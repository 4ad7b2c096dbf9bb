import Images
import Linux
import Testing

/// The image store against Debian's registry and the images that umoci, skopeo and buildah make.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry), .timeLimit(.minutes(10))) struct RealRegistryTests {
  private func store(_ scratch: Scratch, _ name: String, _ settings: ImageStoreSettings = .init()) -> ImageStore {
    ImageStore(directory: "\(scratch.folder)/\(name)", settings: settings)
  }

  /// Every file's kind, mode, owner, content, link target and attributes, and the times and links of files.
  private static let describe: String = #"""
    import hashlib, os, stat
    for top, folders, files in sorted(os.walk(b".")):
        for name in sorted(folders + files):
            path = os.path.join(top, name)
            s = os.lstat(path)
            line = [path, oct(s.st_mode), s.st_uid, s.st_gid, s.st_rdev]
            line += sorted((n, os.getxattr(path, n, follow_symlinks=False)) for n in os.listxattr(path, follow_symlinks=False))
            if stat.S_ISLNK(s.st_mode): line += [os.readlink(path), s.st_mtime_ns]
            if stat.S_ISREG(s.st_mode): line += [hashlib.sha256(open(path, "rb").read()).hexdigest(), s.st_nlink, s.st_mtime_ns]
            if stat.S_ISDIR(s.st_mode) and name != b"made": line += [s.st_mtime_ns]
            print(line)
    """#

  /// The tree that overlayfs shows for an image.
  private func tree(of image: Image, _ scratch: Scratch) async throws -> [Substring] {
    let script = try scratch.write("describe.py", Self.describe)
    return try await scratch.shell(
      """
      mkdir -p mounted empty
      unshare -m sh -ec 'mount -t overlay -o ro,nodev,lowerdir=\(image.layers.reversed().joined(separator: ":")):empty none mounted
        cd mounted; python3 \(script)'
      """
    ).split(separator: "\n")
  }

  private func awkwardImage(_ scratch: Scratch) async throws -> TestImage {
    let image = try await TestImage.busybox(scratch, config: "--config.user=app", "--config.volume=/data")
    try await image.addLayer(
      #"""
      mkdir -p usr/lib gone/deep replaced/old opaque/old dev && ln -s usr/lib linked && ln -s /usr/lib absolute
      echo 1 >gone/deep/file; echo 2 >replaced/old/file; echo 3 >opaque/old/file; echo 4 >becomes-directory
      echo 5 >original; ln original hard-link; echo 6 >setuid; chown 12:34 setuid; chmod 6755 setuid
      echo 7 >capable; setcap cap_net_raw+ep capable; mkfifo fifo; mknod dev/null c 1 3; echo 8 >removed
      python3 -c 'import os; os.setxattr("original", "user.note", b"\0x"); os.setxattr("usr", "user.a", b"b")'
      touch "$(printf 'e\314\201')" "$(printf '\303\251-composed')" "$(printf 'long%0200d' 1)"; truncate -s 3M sparse
      chmod 2750 usr/lib; chown 7:8 usr/lib; ln -s /nowhere dangling; chown -h 5:6 dangling
      """#)
    try await image.addLayer(
      "rm -r gone replaced becomes-directory; echo file >replaced; mkdir becomes-directory; echo x >becomes-directory/x"
    )
    // These archives have no padding at their end and do not list the parents of what they hold.
    try await scratch.shell(
      """
      mkdir new && echo new >new/file
      umoci insert --image \(image.name) --opaque new /opaque
      umoci insert --image \(image.name) --whiteout /removed
      umoci insert --image \(image.name) --whiteout /bin/vi
      for path in /tmp/a /home/app/b /linked/c /absolute/d /made/e; do umoci insert --image \(image.name) new/file $path; done
      """)
    return image
  }

  @Test func everyFormatUnpacksToTheTreeOfUmoci() async throws {
    try await Scratch.with { scratch in
      let registry = try await Registry(scratch)
      let image = try await awkwardImage(scratch)
      let script = try scratch.write("describe.py", Self.describe)
      let expected = try await scratch.shell("umoci unpack --image \(image.name) b; cd b/rootfs; python3 \(script)")
        .split(separator: "\n")
      #expect(expected.count > 250)
      let zstd = try await TestImage(scratch)
      try await scratch.shell(
        "skopeo --insecure-policy copy -q --dest-compress --dest-compress-format zstd oci:\(image.name) oci:\(zstd.name)"
      )
      var images: [String: Image] = [:]
      for (name, source, options) in [
        ("zstd", zstd, "--preserve-digests"), ("oci", image, "--preserve-digests"), ("docker", image, "--format v2s2"),
      ] {
        let reference = try ImageReference(parsing: try await registry.push(source, as: "\(name):v1", options: options))
        images[name] = try await store(scratch, name).pull(PullRequest(reference), holder: "test")
      }
      for transport in ["docker-archive", "oci-archive"] {
        let path = try await image.archive(transport)
        if transport == "docker-archive" { try await scratch.shell("gzip -1 <\(path) >packed; mv packed \(path)") }
        await #expect(throws: ImageError.self) {
          try await store(scratch, transport).load(
            OpenFile(try FileDescriptor.open(path)), name: "other:v2", holder: "test")
        }
        images[transport] = try await store(scratch, transport)
          .load(OpenFile(try FileDescriptor.open(path)), name: "test:v1", holder: "test")
      }
      for (name, pulled) in images {
        let found = try await tree(of: pulled, scratch)
        #expect(Set(found).symmetricDifference(expected).sorted() == [], "\(name)")
        #expect(pulled.configuration.user == "app" && pulled.configuration.volumes == ["/data"], "\(name)")
      }
    }
  }

  @Test(.enabled(if: Files.exists("/usr/bin/buildah")))
  func aPrivateIndexNeedsCredentialsAndAPrivateAuthority() async throws {
    try await Scratch.with { scratch in
      try await scratch.shell(
        """
        openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=registry -days 2 \
          -addext subjectAltName=DNS:registry.localhost
        """)
      let registry = try await Registry(
        scratch, http: "tls: {certificate: \(scratch.folder)/tls.crt, key: \(scratch.folder)/tls.key}")
      let name = "\(registry.address)/private/multi:v1"
      try await scratch.shell(
        """
        b() { buildah --root "$PWD/buildah" --runroot "$PWD/buildah-run" --storage-driver vfs "$@"; }
        mkdir context; printf 'FROM scratch\\nCOPY platform /\\n' >context/Containerfile
        b manifest create list
        for platform in arm64 amd64; do
          echo $platform >context/platform
          b bud -q --pull-never --isolation chroot --arch $platform --manifest list context
        done
        b manifest push -q --all --tls-verify=false --creds '\(Registry.user):\(Registry.password)' list docker://\(name)
        """)
      // libcurl takes this name for 127.0.0.1, but it is not one of those that may have any certificate.
      let address = registry.address.replacing("127.0.0.1", with: "registry.localhost")
      var request = PullRequest(try ImageReference(parsing: name.replacing(registry.address, with: address)))
      var usual = ImageStoreSettings()
      // The token service speaks plain HTTP.
      usual.registries.insecure = ["127.0.0.1"]
      let untrusted = await #expect(throws: ImageError.self) {
        try await store(scratch, "a").pull(request, holder: "t")
      }
      #expect(untrusted?.message.contains("ca_file") == true, "\(String(describing: untrusted))")

      var settings = usual
      settings.registries.caFile = "\(scratch.folder)/tls.crt"
      let trusting = store(scratch, "b", settings)
      for credentials in [nil, RegistryCredentials(username: Registry.user, password: "wrong")] {
        request.credentials = credentials
        let refusal = await #expect(throws: ImageError.self) { try await trusting.pull(request, holder: "t") }
        #expect(refusal?.kind == .denied, "\(String(describing: refusal))")
      }
      request.credentials = RegistryCredentials(username: Registry.user, password: Registry.password)
      let image = try await trusting.pull(request, holder: "t")
      #expect(try Files.readText(image.layers[0] + "/platform") == "amd64\n")

      settings = usual
      settings.registries.certificateDirectory = "\(scratch.folder)/certs.d"
      try await scratch.shell("mkdir -p certs.d/\(address); cp tls.crt certs.d/\(address)/ca.crt")
      #expect(try await store(scratch, "c", settings).pull(request, holder: "t").id == image.id)
      settings = usual
      settings.registries.insecure.append(address)
      #expect(try await store(scratch, "d", settings).pull(request, holder: "t").id == image.id)

      // What came over an unverified connection is not for those who verify.
      let shared = store(scratch, "e", usual)
      request.verifiesTLS = false
      #expect(try await shared.pull(request, holder: "t").id == image.id)
      request.verifiesTLS = true
      await #expect(throws: ImageError.self) { try await shared.pull(request, holder: "u") }
    }
  }
}
