import Linux
import Testing

@testable import Artifact

/// Artifacts from moto, a mock of S3, on loopback.
@Suite(.enabled(if: Scratch.has("moto_server", "curl")), .timeLimit(.minutes(10))) struct ArtifactObjectStoreTests {
  @Test func objectsAndPrefixesAreFetched() async throws {
    try await Scratch.with([:]) { scratch in
      let server = "MOTO_S3_DEFAULT_MAX_KEYS=2 exec moto_server -H 127.0.0.1 -p 0"
      try await scratch.serving(server) { url in
        try Files.replace(scratch.folder + "/a.tar", with: Tar().file("d/f", "packed").bytes)
        try await scratch.shell(
          """
          put() { curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u id:secret -X PUT -H 'Content-Type: a/b' "$@"; }
          put \(url)/bucket; put --data-binary @a.tar \(url)/bucket/a.tar
          for key in dir/a dir/b%26c%20%C3%A9 dir/sub/d dir/sub/e dir/sub/f directory; do put -d $key \(url)/bucket/$key; done
          put -d public -H 'x-amz-acl: public-read' \(url)/bucket/public
          """)
        let key = ["aws_access_key_id": "id", "aws_access_key_secret": "se/cr+et"]
        let bucket = "s3::\(url)/bucket"
        try await scratch.fetch(source: bucket + "/a.tar//d", options: key)
        try await scratch.fetch(source: bucket + "/dir/b&c é", options: key)
        try await scratch.fetch(source: bucket + "/public")
        #expect(
          try scratch.entries("local").sorted() == ["b&c é", "f", "public"] && scratch.text("local/f") == "packed")
        try await scratch.fetch(source: bucket + "/dir", to: "all", options: key)
        #expect(
          try scratch.entries("all").sorted() == ["a", "b&c é", "sub"] && scratch.text("all/sub/f") == "dir/sub/f")
        try await scratch.fetch(source: "gcs::\(url)/storage/v1/bucket/dir//s*", to: "part", options: key)
        #expect(try scratch.entries("part").sorted() == ["d", "e", "f"])
        await expectFailure("NoSuchKey") { try await scratch.fetch(source: bucket + "/none", options: key) }
        await expectFailure("anonymous") { try await scratch.fetch(source: bucket + "/a.tar") }

        var limits = ArtifactLimits()
        limits.environment = ["AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"]
        try await scratch.fetch(source: bucket + "/dir/a", to: "by/variables", mode: .file, limits: limits)
        try await scratch.shell("printf '[web]\\naws_access_key_id = id\\naws_secret_access_key = s\\n' > credentials")
        limits.environment = ["AWS_SHARED_CREDENTIALS_FILE": scratch.folder + "/credentials"]
        try await scratch.fetch(
          source: bucket + "/dir/a?aws_profile=web", to: "by/profile", mode: .file, limits: limits)
        #expect(try scratch.text("by/variables") == "dir/a" && scratch.text("by/profile") == "dir/a")
      }
    }
  }
}
